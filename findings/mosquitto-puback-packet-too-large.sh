#!/usr/bin/env bash
# Mosquitto 2.0.20 refuses a payload above message_size_limit with a reason code that PUBACK and PUBREC do not have.
#
# Expected: one of the codes of MQTT 5.0 §3.4.2.1 and §3.5.2.1, or DISCONNECT with 0x95 (Packet too large).
# Seen: PUBACK and PUBREC with 0x95. CONNACK has announced no Maximum Packet Size, so the client could not know.
# LuneMQ's bridge therefore accepts any error code in both packets.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
micromamba create -q -y -p "$work/env" -c conda-forge mosquitto=2.0.20 >/dev/null
PATH=$work/env/bin:$work/env/sbin:$PATH

printf 'listener 0 %s/socket\nallow_anonymous true\nmessage_size_limit 10\nuser %s\n' "$work" "$(id -un)" >mosquitto.conf
mosquitto -c mosquitto.conf 2>log &
broker=$!
trap 'kill "$broker"; wait; rm -rf "$work"' EXIT
for _ in $(seq 100); do [ -S socket ] || sleep 0.1; done

python3 - >output <<'END'
import socket

s = socket.socket(socket.AF_UNIX)
s.settimeout(5)
s.connect("socket")

def exchange(name, first, body):
    s.sendall(bytes([first, len(body)]) + body)
    print(name, s.recv(100).hex(" "))

exchange("CONNACK", 0x10, b"\0\4MQTT\5\2\0\x3c\0\0\1c")
exchange("PUBACK", 0x32, b"\0\1t\0\1\0" + b"x" * 11)
exchange("PUBREC", 0x34, b"\0\1t\0\2\0" + b"x" * 11)
END
diff -u - output <<'END'
CONNACK 20 09 00 00 06 22 00 0a 21 00 14
PUBACK 40 03 00 01 95
PUBREC 50 03 00 02 95
END
cat output
