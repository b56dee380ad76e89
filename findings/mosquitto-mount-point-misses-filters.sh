#!/usr/bin/env bash
# On a listener with mount_point, Mosquitto 2.0.20 neither ends subscriptions nor serves shared ones.
#
# Expected: the prefix is invisible, so clients behave as on a listener without it.
# Seen: a client still gets messages after its UNSUBSCRIBE, and the only member of a share group gets none.
# A mountpoint of LuneMQ is no prefix, so such clients get other messages after a migration.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
micromamba create -q -y -p "$work/env" -c conda-forge mosquitto=2.0.20 >/dev/null
PATH=$work/env/bin:$work/env/sbin:$PATH

printf 'allow_anonymous true\nuser %s\nlistener 0 %s/plain\nlistener 0 %s/mounted\nmount_point site/\n' "$(id -un)" "$work" "$work" >mosquitto.conf
mosquitto -c mosquitto.conf 2>log &
broker=$!
trap 'kill "$broker"; wait; rm -rf "$work"' EXIT
for _ in $(seq 100); do [ -S mounted ] || sleep 0.1; done

for listener in plain mounted; do
	# session prints the payloads that one persistent session receives within two seconds.
	session() { mosquitto_sub --unix $listener -i $listener -c -q 1 -W 2 "$@" 2>/dev/null || true; }
	session -t ordinary -t ended -t '$share/team/shared'
	session -t unused -U ended
	for topic in ordinary ended shared; do
		mosquitto_pub --unix $listener -q 1 -t $topic -m "$listener: $topic"
	done
	session -t unused
done >output
diff -u - output <<'END'
plain: ordinary
plain: shared
mounted: ordinary
mounted: ended
END
cat output
