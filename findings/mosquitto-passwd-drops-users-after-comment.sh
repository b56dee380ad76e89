#!/usr/bin/env bash
# mosquitto_passwd 2.0.20 deletes all users below a comment when it adds one, and exits with 0.
#
# Expected: the comment is kept or refused. The broker of the same release reads such a file.
# Seen: an error about a corrupt file, status 0, and a file with only the users above the comment and the new one.
# LuneMQ's packages therefore install an empty password file, without a header.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
micromamba create -q -y -p "$work/env" -c conda-forge mosquitto=2.0.20 >/dev/null

umask 077
env/bin/mosquitto_passwd -c -b users above secret
echo '# second floor' >>users
env/bin/mosquitto_passwd -c -b more below secret
cat more >>users
{
	env/bin/mosquitto_passwd -b users added secret 2>&1 && echo "status 0"
	cut -d: -f1 users
} >output
diff -u - output <<'END'
Error: Corrupt password file at line 2.
status 0
above
added
END
cat output
