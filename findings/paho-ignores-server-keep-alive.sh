#!/usr/bin/env bash
# Paho C 1.3.12 (Debian 12) and Paho Python 1.6.1 (Debian 12) and 2.1.0 (conda-forge) ignore the Server Keep Alive of MQTT 5.0.
#
# Expected: a client uses the keep alive in CONNACK instead of its own (MQTT 5.0 §3.2.2.3.14 [MQTT-3.2.2-21]).
# Seen: each sends PINGREQ when it has chosen 2 s itself. Told to use 2 s instead of 60 s, it is silent for 8 s, until the script ends.
# LuneMQ sends the property if a client asks for more than max_keepalive, which is off by default. It then disconnects
# these clients whenever they are idle, so their own keep alive must not exceed that setting.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq paho.mqtt.c-examples=1.3.12-1 libpaho-mqtt1.3=1.3.12-1 'python3-paho-mqtt=1.6.1-*' 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" old; done
micromamba create -q -y -p "$work/new" -c conda-forge python=3.11 paho-mqtt=2.1.0 >/dev/null

cat >client.py <<'END'
import sys
import paho.mqtt.client as mqtt

version = [mqtt.CallbackAPIVersion.VERSION2] if hasattr(mqtt, "CallbackAPIVersion") else []
client = mqtt.Client(*version, client_id="c", protocol=mqtt.MQTTv5)
client.on_connect = lambda *_: client.subscribe("t")
client.connect("127.0.0.1", int(sys.argv[2]), int(sys.argv[1]))
client.loop_forever()
END

timeout 120 python3 - >output <<'END'
import glob, select, socket, subprocess

c_options = " -V 5 -t t -h 127.0.0.1 -k {} -p {}"
c_library = {"LD_LIBRARY_PATH": glob.glob("old/usr/lib/*-linux-*")[0]}
for name, command, env in (
        ("C, MQTTAsync", "old/usr/bin/paho_c_sub" + c_options, c_library),
        ("C, MQTTClient", "old/usr/bin/paho_cs_sub" + c_options, c_library),
        ("Python 1.6.1", "new/bin/python client.py {} {}", {"PYTHONPATH": "old/usr/lib/python3/dist-packages"}),
        ("Python 2.1.0", "new/bin/python client.py {} {}", {})):
    seen = []
    for own, connack in (2, b"\x20\3\0\0\0"), (60, b"\x20\6\0\0\3\x13\0\2"):
        broker = socket.create_server(("127.0.0.1", 0))
        client = subprocess.Popen(command.format(own, broker.getsockname()[1]).split(), env=env)
        c = broker.accept()[0]
        c.recv(999)
        c.sendall(connack)
        c.sendall(b"\x90\4" + c.recv(999)[2:4] + b"\0\0")
        seen.append({b"\xc0\0": "PINGREQ"}.get(c.recv(999), "other") if select.select([c], [], [], 8)[0] else "silent")
        client.kill()
        client.wait()
    print(f"{name}: own {seen[0]}, server's {seen[1]}")
END
diff -u - output <<'END'
C, MQTTAsync: own PINGREQ, server's silent
C, MQTTClient: own PINGREQ, server's silent
Python 1.6.1: own PINGREQ, server's silent
Python 2.1.0: own PINGREQ, server's silent
END
cat output
