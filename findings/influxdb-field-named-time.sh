#!/usr/bin/env bash
# InfluxDB 1.6.7 silently drops a field named "time", as many sensor payloads have one, if the line
# has another field.
#
# Expected: an error, as for a line in which it is the only field.
# Seen: the write succeeds with 204, and only the other field is stored.
# LuneMQ's sinks do not accept a field named time.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'influxdb=1.6.7~rc0-1+b13' 2>/dev/null
dpkg -x influxdb_*.deb root

free_port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }
address=127.0.0.1:$(free_port)
cat >influxdb.conf <<END
reporting-enabled = false
bind-address = "127.0.0.1:0"
[meta]
dir = "meta"
[data]
dir = "data"
wal-dir = "wal"
[http]
bind-address = "$address"
END
root/usr/bin/influxd -config influxdb.conf >log 2>&1 &
server=$!
trap 'kill "$server"; wait; rm -rf "$work"' EXIT
curl -s --retry 60 --retry-connrefused --retry-delay 1 "$address/ping"

query() { curl -s -H 'Accept: application/csv' "$address/query?db=plant&epoch=s" --data-urlencode "q=$1"; }
write() { curl -s -o /dev/null -w "$1: %{http_code}\n" "$address/write?db=plant&precision=s" --data-binary "$1 1700000000"; }

query 'create database plant' >/dev/null
{
	write 'pump time=42'
	write 'pump time=42,flow=7'
	query 'select * from pump'
} >output
diff -u - output <<'END'
pump time=42: 400
pump time=42,flow=7: 204
name,tags,time,flow
pump,,1700000000,7
END
cat output
