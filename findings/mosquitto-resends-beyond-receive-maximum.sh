#!/usr/bin/env bash
# Mosquitto 2.0.20 exceeds the Receive Maximum of a client that resumes its session with a lower one.
#
# Expected: the limit of the new connection also applies to retransmissions (MQTT 5.0 §3.3.4 [MQTT-3.3.4-9], §4.9).
# Seen: all five unacknowledged messages come at once, although the client now accepts two. A bridge of LuneMQ does not rely on the
# limit that it announces: it bounds its input in bytes.
set -euo pipefail
work=$(mktemp -d)
trap 'kill "${broker-}" 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"

cat >main.py <<'END'
import socket


def send(peer, kind, body):
    peer.sendall(bytes([kind, len(body)]) + body)


def connect(name, maximum):
    peer = socket.create_connection(("127.0.0.1", 18877), 2)
    send(peer, 0x10, b"\0\4MQTT\5\0\0\0\x08\x11\0\0\1\0\x21\0" + bytes([maximum, 0, 1]) + name)
    return peer


def messages(peer):
    count = 0
    try:
        while True:
            kind, length = peer.recv(2, socket.MSG_WAITALL)
            peer.recv(length, socket.MSG_WAITALL)
            count += kind >> 4 == 3
    except TimeoutError:
        return count


subscriber, publisher = connect(b"s", 5), connect(b"p", 5)
send(subscriber, 0x82, b"\0\1\0\0\1t\1")
messages(subscriber)
for number in range(1, 11):
    send(publisher, 0x32, b"\0\1t\0" + bytes([number, 0]))
print("Receive Maximum 5:", messages(subscriber))
subscriber.close()
print("Receive Maximum 2:", messages(connect(b"s", 2)))
END

micromamba create -q -y -p "$work/env" -c conda-forge mosquitto=2.0.20 >/dev/null
printf 'listener 18877 127.0.0.1\nallow_anonymous true\n' >mosquitto.conf
env/sbin/mosquitto -c mosquitto.conf 2>/dev/null &
broker=$!
sleep 2
python3 main.py >output
diff -u - output <<'END'
Receive Maximum 5: 5
Receive Maximum 2: 5
END
cat output
