#!/usr/bin/env bash
# With max_queued_messages 0, Mosquitto 2.0.11 (Debian 12) disconnects a client whose message it refuses.
#
# Expected: 0 means no limit, and has no effect on publishers.
# Seen: after a payload above message_size_limit, the connection is closed with 0, and stays open with 1000.
# LuneMQ keeps it open, so the differential test uses 0 only for bursts. Needs the package mosquitto.
set -euo pipefail
PATH=$PATH:/usr/sbin
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
for n in 0 1000; do
	printf 'listener 0 %s/%s\nallow_anonymous true\nmessage_size_limit 1\nmax_queued_messages %s\nuser %s\n' "$work" $n $n "$(id -un)" >conf
	mosquitto -c conf 2>log &
	for _ in $(seq 100); do [ -S $n ] || sleep 0.1; done
	python3 - $n >>output <<'END' || true
import socket, sys

s = socket.socket(socket.AF_UNIX)
s.settimeout(2)
s.connect(sys.argv[1])
s.sendall(b"\x10\x0d\0\4MQTT\4\2\0\x3c\0\1c" + b"\x32\7\0\1t\0\1xx")
try:
    while s.recv(100):
        pass
    print(sys.argv[1], "closed")
except TimeoutError:
    print(sys.argv[1], "open")
END
	kill $!
	wait
done
printf '0 closed\n1000 open\n' | diff -u - output
cat output
