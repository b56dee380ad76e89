#!/usr/bin/env bash
# libmosquitto 2.0.20 closes the connection when a PUBLISH has two subscription identifiers.
#
# Expected: the message. A broker may send one copy with the identifiers of all matching subscriptions (MQTT 5.0 §3.3.4 [MQTT-3.3.4-4]).
# Seen: with one identifier, mosquitto_sub prints and acknowledges the message. With two it does neither, and disconnects.
# LuneMQ sends one copy for each identifier (broker/routing/router/publish.go).
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
micromamba create -q -y -p "$work/env" -c conda-forge mosquitto=2.0.20 >/dev/null

timeout 60 python3 - >output <<'END'
import socket, subprocess

def packet(first, body):
    return bytes([first, len(body)]) + body

# The properties of a PUBLISH, as for a session that has subscribed to "t" with identifier 1, and to "+" with 2.
for name, properties in ("one identifier", b"\x0b\1"), ("two identifiers", b"\x0b\1\x0b\2"):
    broker = socket.create_server(("127.0.0.1", 0))
    sub = subprocess.Popen(["env/bin/mosquitto_sub", "-V", "5", "-h", "127.0.0.1", "-p", str(broker.getsockname()[1]), "-c", "-i", "c",
                            "-t", "t", "-q", "1", "-D", "subscribe", "subscription-identifier", "1", "-C", "1", "-W", "5"],
                           stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    c = broker.accept()[0]
    c.recv(999)
    c.sendall(packet(0x20, b"\1\0\0"))
    c.sendall(packet(0x90, c.recv(999)[2:4] + b"\0\1"))
    c.sendall(packet(0x32, b"\0\1t\0\1" + bytes([len(properties)]) + properties + b"21.5"))
    c.settimeout(3)
    answer = c.recv(1)
    c.close()
    broker.close()
    print(f"{name}:", {b"\x40": "PUBACK", b"\xe0": "DISCONNECT", b"": "closed"}[answer], sub.communicate()[0].split())
END
diff -u - output <<'END'
one identifier: PUBACK ['21.5']
two identifiers: closed []
END
cat output
