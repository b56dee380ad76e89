#!/usr/bin/env bash
# paho-mqtt 1.6.1 (Debian 12) and 2.1.0 (conda-forge) publish a QoS 2 message again after its PUBREL, if one attempt to reconnect fails.
#
# Expected: a client that has sent PUBREL repeats only the PUBREL (MQTT 5.0 §4.3.3, MQTT-4.3.3-6).
# Seen: it does so if the first reconnect succeeds. After a failed one it sends the PUBLISH, without DUP. A broker that had received the
# PUBREL must take that for a new message, so subscribers get it twice. A restart of the broker is enough.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cat >main.py <<'END'
import socket
import paho.mqtt.client as mqtt


def read(peer):
    first, length = peer.recv(2, socket.MSG_WAITALL)
    peer.recv(length, socket.MSG_WAITALL)
    return {0x10: "CONNECT", 0x34: "PUBLISH", 0x3C: "PUBLISH with DUP", 0x62: "PUBREL"}[first]


def answer(peer, packet):
    peer.sendall(bytes(packet))
    for _ in range(3):
        client.loop(0.1)


def accept(present):
    peer, _ = server.accept()
    peer.settimeout(10)
    read(peer)
    answer(peer, [0x20, 2, present, 0])
    return peer


for failures in 0, 1:
    server = socket.create_server(("127.0.0.1", 0))
    api = [mqtt.CallbackAPIVersion.VERSION2] if hasattr(mqtt, "CallbackAPIVersion") else []
    client = mqtt.Client(*api, client_id="sensor", clean_session=False)
    client.connect(*server.getsockname())
    peer = accept(0)
    client.publish("meter", "1", 2)
    seen = [read(peer)]
    answer(peer, [0x50, 2, 0, 1])
    seen.append(read(peer))
    peer.close()
    for _ in range(failures):
        client.reconnect()
        server.accept()[0].close()
    client.reconnect()
    print(*seen, f"({failures} failed)", read(accept(1)))
END

apt-get download -qq 'python3-paho-mqtt=1.6.1-*' 2>/dev/null
dpkg -x ./*.deb old
micromamba create -q -y -p "$work/new" -c conda-forge python=3.11 paho-mqtt=2.1.0 >/dev/null
for packages in old/usr/lib/python3/dist-packages new/lib/python3.11/site-packages; do
	PYTHONPATH=$packages new/bin/python main.py >output
	diff -u - output <<'END'
PUBLISH PUBREL (0 failed) PUBREL
PUBLISH PUBREL (1 failed) PUBLISH
END
done
cat output
