#!/usr/bin/env bash
# libmosquitto 2.0.20 silently sends a retained message as an ordinary one, if the broker announces that it retains none.
#
# Expected: an error, as for a QoS above the broker's Maximum QoS. The client must not send either (MQTT 5.0 §3.2.2.3.4, §3.2.2.3.5).
# Seen: mosquitto_pub -r clears RETAIN, prints nothing and exits with 0.
# LuneMQ announces this with retain_available = off. It then gets a valid message, and has nothing to report.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
micromamba create -q -y -p "$work/env" -c conda-forge mosquitto=2.0.20 >/dev/null

timeout 60 python3 - >output <<'END'
import socket, subprocess

for name, announced in ("Retain Available 1", b"\x25\1"), ("Retain Available 0", b"\x25\0"), ("Maximum QoS 0", b"\x24\0"):
    broker = socket.create_server(("127.0.0.1", 0))
    pub = subprocess.Popen(["env/bin/mosquitto_pub", "-V", "5", "-h", "127.0.0.1", "-p", str(broker.getsockname()[1]),
                            "-t", "t", "-m", "x", "-q", "1", "-r"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    c = broker.accept()[0]
    c.recv(999)
    c.sendall(b"\x20\5\0\0\2" + announced)
    data, sent = c.recv(999), "no PUBLISH"
    if data and data[0] >> 4 == 3:
        sent = f"PUBLISH with RETAIN {data[0] & 1}"
        c.sendall(b"\x40\2" + data[5:7])
    print(f"{name}: {sent}, output {pub.communicate()[0].strip()!r}, status {pub.returncode}")
END
diff -u - output <<'END'
Retain Available 1: PUBLISH with RETAIN 1, output '', status 0
Retain Available 0: PUBLISH with RETAIN 0, output '', status 0
Maximum QoS 0: no PUBLISH, output 'Error: Message QoS not supported on broker, try a lower QoS.', status 0
END
cat output
