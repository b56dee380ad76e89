#!/usr/bin/env bash
# The MQTT 3.1.1 client of awscrt 0.31.2 (aws-c-mqtt 0.14.0) subscribes with QoS 2, but neither publishes nor deduplicates with it.
#
# Expected: QoS 2 works with a broker that has it, as the documentation of QoS.EXACTLY_ONCE says (MQTT 3.1.1 §4.3.3).
# Seen: publish returns normally, and only its future has an error, a ValueError without a text. A message that the broker repeats after a
# reconnect, before PUBREL, reaches the application twice. docs/reference/clients.md tells users to choose QoS 1.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cat >main.py <<'END'
import socket
from awscrt import mqtt


def read(peer):
    _, length = peer.recv(2, socket.MSG_WAITALL)
    return peer.recv(length, socket.MSG_WAITALL)


def accept(present):
    peer, _ = server.accept()
    read(peer)
    peer.sendall(bytes([0x20, 2, present, 0]))
    return peer


socket.setdefaulttimeout(20)
server = socket.create_server(("127.0.0.1", 0))
client = mqtt.Connection(mqtt.Client(), *server.getsockname(), "sensor", clean_session=False, reconnect_min_timeout_secs=1)
connected = client.connect()
peer = accept(0)
connected.result(20)
print("publish:", repr(client.publish("t", "1", mqtt.QoS.EXACTLY_ONCE)[0].exception(20)))

received = []
subscribed, _ = client.subscribe("t", mqtt.QoS.EXACTLY_ONCE, lambda topic, payload, **_: received.append(payload))
peer.sendall(b"\x90\3" + read(peer)[:2] + b"\2")
print("subscribe:", subscribed.result(20)["qos"].name)
message = b"\6\0\1t\0\7x"
peer.sendall(b"\x34" + message)
read(peer)  # a PUBREC that the network loses
peer.close()
peer = accept(1)
peer.sendall(b"\x3c" + message)
read(peer)
print("received:", received)
END

micromamba create -q -y -p "$work/env" -c conda-forge python=3.11 awscrt=0.31.2 aws-c-mqtt=0.14.0 >/dev/null
env/bin/python main.py >output
diff -u - output <<'END'
publish: ValueError()
subscribe: EXACTLY_ONCE
received: [b'x', b'x']
END
cat output
