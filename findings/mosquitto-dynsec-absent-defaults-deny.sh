#!/usr/bin/env bash
# Mosquitto 2.0.11 (Debian 12) delivers nothing if dynamic-security.json has no defaultACLAccess.
#
# Expected: the defaults that its documentation names, among which publishClientReceive is allowed.
# Seen: publishing and subscribing are permitted by rules, but the message arrives only if the file states that default.
# With compatibility = mosquitto, LuneMQ therefore reads an absent defaultACLAccess as "deny".
# Needs the packages mosquitto and mosquitto-clients.
set -euo pipefail
PATH=$PATH:/usr/sbin
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
printf 'listener 0 %s/socket\nallow_anonymous true\nuser %s\nplugin %s\nplugin_opt_config_file users.json\n' \
	"$work" "$(id -un)" /usr/lib/*/mosquitto_dynamic_security.so >mosquitto.conf

try() {
	cat >users.json <<END
{$2 "anonymousGroup": "g", "groups": [{"groupname": "g", "roles": [{"rolename": "r"}]}], "roles": [{"rolename": "r", "acls": [
 {"acltype": "publishClientSend", "topic": "t", "allow": true}, {"acltype": "subscribePattern", "topic": "t", "allow": true}]}]}
END
	mosquitto -c mosquitto.conf 2>log &
	for _ in $(seq 100); do [ -S socket ] || sleep 0.1; done
	mosquitto_pub --unix socket -t t -m arrives -r -q 1 || true
	echo "$1: $(mosquitto_sub --unix socket -t t -C 1 -W 2 2>&1)"
	kill $!
	wait
	rm -f socket
}
try absent '' >output
try stated '"defaultACLAccess": {"publishClientReceive": true},' >>output
diff -u - output <<'END'
absent: Timed out
stated: arrives
END
cat output
