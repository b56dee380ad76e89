#!/usr/bin/env bash
# Mosquitto 2.0.11 (Debian 12) does not deliver the queue of a resumed session if the ACL now forbids its first message and
# max_inflight_messages is 1.
#
# Expected: the forbidden message is dropped, and the next one is delivered.
# Seen: that happens with a limit of 10, and nothing arrives with 1.
# LuneMQ delivers it, so the differential test leaves this combination out. Needs the packages mosquitto and mosquitto-clients.
set -euo pipefail
PATH=$PATH:/usr/sbin
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; rm -rf "$work"' EXIT
cd "$work"
printf 'user a\ntopic #\nuser b\ntopic y\n' >acl
for n in 1 10; do
	printf 'listener 0 %s/%s\nallow_anonymous true\nacl_file acl\nmax_inflight_messages %s\nuser %s\n' "$work" $n $n "$(id -un)" >conf
	mosquitto -c conf 2>log &
	for _ in $(seq 100); do [ -S $n ] || sleep 0.1; done
	mosquitto_sub --unix $n -u a -i c -c -q 1 -t '#' -E
	for topic in x y; do mosquitto_pub --unix $n -u a -q 1 -t $topic -m $topic; done
	echo "$n: $(mosquitto_sub --unix $n -u b -i c -c -t other -C 1 -W 2 2>&1)" >>output
	kill $!
	wait
done
printf '1: Timed out\n10: y\n' | diff -u - output
cat output
