#!/usr/bin/env bash
# VictoriaMetrics 1.79.5 stores a wrong value at a wrong time for a line of the InfluxDB protocol
# with a double quote in a field name.
#
# Expected, as in InfluxDB 1.6.7: the fields 12 and 3, at the time in the line. The protocol needs
# no escape for a quote in a field name.
# Seen: the write succeeds with 204. The field with the quote is stored as 0 at the time of arrival,
# and the field after it is lost.
# LuneMQ's sinks do not accept a quote in the name of a field.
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
for line in 'plain size=12,flow=3' 'quoted size"=12,flow=3'; do
	curl -s -w '%{http_code}\n' "$address/write?precision=s" --data-binary "$line $at"
done >output
sleep 2
curl -s "$address/internal/force_flush"
sleep 2

curl -s "$address/api/v1/export" -d 'match[]={__name__!=""}' | python3 -c '
import json, sys
for series in map(json.loads, sys.stdin):
    late = series["timestamps"][0] // 1000 - int(sys.argv[1])
    print(series["metric"]["__name__"], series["values"], round(late / 3600), "h late")
' "$at" | LC_ALL=C sort >>output
diff -u - output <<'END'
204
204
plain_flow [3] 0 h late
plain_size [12] 0 h late
quoted_size" [0] 1 h late
END
cat output
