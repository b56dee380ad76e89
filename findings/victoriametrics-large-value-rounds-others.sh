#!/usr/bin/env bash
# VictoriaMetrics 1.79.5 changes the other samples of a series when one sample is very large.
#
# Expected, as in InfluxDB 1.6.7: a reading of 21.5 stays 21.5 when the sensor next reports an error
# value, such as the largest 32-bit float or the largest 64-bit counter.
# Seen: the write succeeds with 204, and 21.5 is read back as 0 or as 20.
# LuneMQ's sinks move a message with a value from 1e16 to the dead letters instead of sending it to
# VictoriaMetrics.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq 'victoria-metrics=1.79.5+ds1-2+b5' 2>/dev/null
dpkg -x victoria-metrics_*.deb root

free_port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }
address=127.0.0.1:$(free_port)
root/usr/bin/victoria-metrics -storageDataPath data -httpListenAddr "$address" >log 2>&1 &
server=$!
trap 'kill "$server"; wait; rm -rf "$work"' EXIT
curl -s --retry 60 --retry-connrefused --retry-delay 1 "$address/ping"

at=$(($(date +%s) - 3600))
for next in 22.5 9999999999999998 18446744073709551615 3.4028235e38; do
	printf 'sensor,next=%s celsius=%s %s\n' "$next" 21.5 "$at" "$next" "$next" $((at + 1))
done | curl -s -w '%{http_code}\n' "$address/write?precision=s" --data-binary @- >output
sleep 2
curl -s "$address/internal/force_flush"
sleep 2

curl -s "$address/api/v1/export" -d 'match[]=sensor_celsius' | python3 -c '
import json, sys
for series in map(json.loads, sys.stdin):
    print("21.5 before", series["metric"]["next"], "is", series["values"][0])
' | LC_ALL=C sort >>output
diff -u - output <<'END'
204
21.5 before 18446744073709551615 is 20
21.5 before 22.5 is 21.5
21.5 before 3.4028235e38 is 0
21.5 before 9999999999999998 is 21.5
END
cat output
