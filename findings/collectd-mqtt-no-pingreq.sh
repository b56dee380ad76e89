#!/usr/bin/env bash
# The MQTT publisher of collectd 5.12 announces a keep alive of 60 s, and sends no PINGREQ. This script takes 100 s.
#
# Expected: a packet at least every 60 s (MQTT 3.1.1 section 3.1.2.10).
# Seen: with Interval 100 it is silent for more than 90 s, so a broker must disconnect it. docs/guides/small-devices.md says so.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'collectd-core=5.12.0-*' libmosquitto1 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" .; done
LD_LIBRARY_PATH=$(echo "$work"/usr/lib/*-linux-*)
export LD_LIBRARY_PATH

timeout 120 python3 - >output <<'END'
import os, socket, subprocess, time

broker, here = socket.create_server(("127.0.0.1", 0)), os.getcwd()
with open("conf", "w") as f:
    f.write(f'Hostname "h"\nBaseDir "{here}"\nPluginDir "{here}/usr/lib/collectd"\nTypesDB "{here}/usr/share/collectd/types.db"\nInterval 100\n'
            f'LoadPlugin uptime\nLoadPlugin mqtt\n<Plugin mqtt>\n<Publish "x">\nHost "127.0.0.1"\nPort "{broker.getsockname()[1]}"\n</Publish>\n</Plugin>\n')
p = subprocess.Popen(["usr/sbin/collectd", "-f", "-C", "conf"], stderr=subprocess.DEVNULL)
c = broker.accept()[0]
c.sendall(b"\x20\2\0\0")
time.sleep(95)
data = c.recv(4096)
p.kill()
while data:
    print({0x10: f"CONNECT with keep alive {data[11:12].hex()} (hex)", 0x30: "PUBLISH"}.get(data[0], hex(data[0])))
    data = data[2 + data[1]:]
END
diff -u - output <<'END'
CONNECT with keep alive 3c (hex)
PUBLISH
END
cat output
