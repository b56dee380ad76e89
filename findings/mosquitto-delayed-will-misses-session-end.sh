#!/usr/bin/env bash
# Mosquitto 2.0.20 publishes a delayed will at the end of its session only if that expires after a non-zero interval.
#
# Expected: the will is published when its delay has passed or its session ends, whichever is first (MQTT 5.0 §3.1.3.2.2).
# Seen: with a session expiry of 0 it waits for the whole delay, and after a clean start it is never published.
# LuneMQ publishes both at once, so subscribers can see more wills, or earlier ones, after a move from Mosquitto.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
micromamba create -q -y -p "$work/env" -c conda-forge mosquitto=2.0.20 >/dev/null
PATH=$work/env/bin:$work/env/sbin:$PATH

printf 'listener 0 %s/socket\nallow_anonymous true\nuser %s\n' "$work" "$(id -un)" >mosquitto.conf
mosquitto -c mosquitto.conf 2>log &
broker=$!
trap 'kill "$broker"; wait; rm -rf "$work"' EXIT
for _ in $(seq 100); do [ -S socket ] || sleep 0.1; done

# vanish ID EXPIRY connects a client whose will has a delay of 15 seconds, and kills it.
vanish() {
	timeout --foreground -s KILL 1 mosquitto_sub --unix socket -V 5 -i "$1" -c -x "$2" -t unused \
		--will-topic wills --will-payload "$1" --will-qos 1 -D will will-delay-interval 15 || true
}
# wills LABEL SECONDS prints the wills that arrive until that time has passed.
wills() {
	mosquitto_sub --unix socket -i observer -c -q 1 -t wills -F "$1: %p" -W "$2" 2>/dev/null || true
}

wills none 1 >output
vanish expiry-1 1
vanish expiry-0 0
vanish clean-start 100
mosquitto_pub --unix socket -V 5 -i clean-start -t unused -n
wills 'before the delay' 6 >>output
wills 'after the delay' 15 >>output
diff -u - output <<'END'
before the delay: expiry-1
after the delay: expiry-0
END
cat output
