#!/usr/bin/env bash
# In whisper 1.1.4 (Debian 12), update_many accepts a point from the future, and erases a stored point with it.
#
# Expected: the point is refused, as by update. Carbon writes with update_many, so one device with a wrong clock is enough.
# Seen: no error, and the point that is one length of the archive older is gone.
# LuneMQ's Graphite sink refuses times beyond max_ahead, one hour by default. That leaves only the oldest hour of an archive exposed.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq python3-whisper=1.1.4-2.2 python3-six 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" .; done

PYTHONPATH=usr/lib/python3/dist-packages python3 - >output <<'END'
import whisper

now = 1800000000
future = now + 86400 - 60
whisper.create("m.wsp", [(60, 1440)])  # 1m:1d
whisper.update_many("m.wsp", [(now - 120, 20), (now - 60, 21), (now, 22)], now=now)
try:
    whisper.update("m.wsp", 99, future, now=now)
except whisper.TimestampNotCovered:
    print("update refuses:", whisper.fetch("m.wsp", now - 180, now, now=now)[1])
whisper.update_many("m.wsp", [(future, 99)], now=now)
print("update_many accepts:", whisper.fetch("m.wsp", now - 180, now, now=now)[1])
END
diff -u - output <<'END'
update refuses: [20.0, 21.0, 22.0]
update_many accepts: [20.0, None, 22.0]
END
cat output
