#!/usr/bin/env bash
# In whisper 1.1.4 (Debian 12), a late point that just fits the first archive can replace a correct aggregate with a wrong one.
#
# Expected: writing a point again, with the same time and value, changes nothing.
# Seen: the ten-minute sum falls from 10 to 4. Whisper computes it again from the first archive, where newer points
# have already replaced six of the ten. An xFilesFactor of 0.5 prevents that only when less than half of them are left.
# LuneMQ's Graphite sink can send such a point, if a message is about as old as the first archive is long. It does not prevent that.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq python3-whisper=1.1.4-2.2 python3-six 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" .; done

PYTHONPATH=usr/lib/python3/dist-packages python3 - >output <<'END'
import whisper

start = 1800000000
for factor, minutes in (0, 66), (0.5, 66), (0.5, 64):
    name, now = f"{factor}-{minutes}.wsp", start + 60 * (minutes - 1)
    whisper.create(name, [(60, 60), (600, 144)], xFilesFactor=factor, aggregationMethod="sum")  # 1m:1h,10m:1d
    for at in range(start, now + 1, 60):
        whisper.update_many(name, [(at, 1)], now=at)
    before = whisper.fetch(name, start - 1, now, now=now)[1][0]
    whisper.update_many(name, [(start + 8 * 60, 1)], now=now)
    print(f"xFilesFactor {factor}, after {minutes} minutes: {before} becomes", whisper.fetch(name, start - 1, now, now=now)[1][0])
END
diff -u - output <<'END'
xFilesFactor 0, after 66 minutes: 10.0 becomes 4.0
xFilesFactor 0.5, after 66 minutes: 10.0 becomes 10.0
xFilesFactor 0.5, after 64 minutes: 10.0 becomes 6.0
END
cat output
