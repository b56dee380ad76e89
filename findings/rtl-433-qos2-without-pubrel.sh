#!/usr/bin/env bash
# rtl_433 22.11 with qos=2 never sends PUBREL, and reuses its packet identifiers in a persistent session.
#
# Expected: PUBREL after each PUBREC (MQTT 3.1.1 section 4.3.3).
# Seen: none. After a restart it resumes its session and begins with identifier 1 again, so a broker must take its events for repeats.
# LuneMQ counts them in mqtt_publish_repeated, and names the client in its log.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq rtl-433=22.11-1 librtlsdr0 libsoapysdr0.8 libusb-1.0-0 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" .; done
LD_LIBRARY_PATH=$(echo "$work"/usr/lib/*-linux-*)
export LD_LIBRARY_PATH

timeout 60 python3 - >output <<'END'
import contextlib, socket, subprocess, threading, time

radio, broker = (socket.create_server(("127.0.0.1", 0)) for _ in range(2))
on, off = b"\xff\x80" * 125, b"\x80\x80" * 125

def transmit():
    with contextlib.suppress(OSError), radio.accept()[0] as c:
        c.sendall(b"RTL0" + bytes(8))
        while True:
            c.sendall(off * 1000 + (on + off * 2 + on * 2 + off) * 12)
            time.sleep(0.1)

for _ in range(2):
    threading.Thread(target=transmit, daemon=True).start()
    p = subprocess.Popen(["usr/bin/rtl_433", "-d", "rtl_tcp:%s:%d" % radio.getsockname(), "-R", "0", "-X", "n=bell,m=OOK_PWM,s=500,l=1000,r=5000",
                          "-F", "mqtt://%s:%d,qos=2,events=e" % broker.getsockname()], stderr=subprocess.DEVNULL)
    c, seen = broker.accept()[0], []
    read = c.makefile("rb").read
    while len(seen) < 4:
        kind, size = read(2)
        body = read(size if size < 128 else size - 128 + 128 * read(1)[0])
        if kind == 0x10:
            seen.append("CONNECT clean=%d" % (body[7] >> 1 & 1))
            c.sendall(b"\x20\2\0\0")
        elif kind == 0x34:
            seen.append("PUBLISH %d" % body[4])
            c.sendall(b"\x50\2" + body[3:5])
        else:
            seen.append(hex(kind))
    p.kill()
    print(", ".join(seen))
END
diff -u - output <<'END'
CONNECT clean=0, PUBLISH 1, PUBLISH 2, PUBLISH 3
CONNECT clean=0, PUBLISH 1, PUBLISH 2, PUBLISH 3
END
cat output
