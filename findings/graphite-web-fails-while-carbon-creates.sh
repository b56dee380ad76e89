#!/usr/bin/env bash
# Debian 12's graphite-web 1.1.8-2 fails a whole query with a wildcard while whisper 1.1.4 creates a file that it matches.
#
# Expected: a new series is either absent from the answer or empty.
# Seen: whisper.create, which carbon calls, writes the file under its final name, and the reader takes no lock. Until the header and the first
# point are there, the query gets status 500, also for the complete series beside it. With a busy carbon-cache that happened to about one
# of a thousand queries for new series. This script sends the query before each line of whisper.create. The Graphite tests wait for it.
#
# It needs the Python packages that graphite-web depends on.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq graphite-web=1.1.8-2 python3-whisper=1.1.4-2.2 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" .; done
mkdir series
cat >own.py <<END
SECRET_KEY, ALLOWED_HOSTS = "test", ["*"]
CONF_DIR = STORAGE_DIR = LOG_DIR = "$work"
WHISPER_DIR, STANDARD_DIRS, CARBONLINK_HOSTS = "$work/series", ["$work/series"], []
END
export PYTHONPATH=$work:$work/usr/lib/python3/dist-packages PYTHONWARNINGS=ignore DJANGO_SETTINGS_MODULE=graphite.settings GRAPHITE_SETTINGS_MODULE=own
/usr/bin/python3 - >output 2>errors <<'END'
import itertools, sys, django, whisper
django.setup()
from django.test import Client

whisper.create("series/old.wsp", [(60, 60)])
client, seen = Client(raise_request_exception=False), []

def query(frame, event, arg):
    if frame.f_code is whisper.create.__code__:
        answer = client.get("/render", {"target": "*", "from": "-5min", "format": "json", "noCache": "1"})
        seen.append([s["target"] for s in answer.json()] if answer.status_code == 200 else answer.status_code)
        return query

sys.settrace(query)
whisper.create("series/new.wsp", [(60, 60)])
sys.settrace(None)
for answer, _ in itertools.groupby(seen):
    print(answer)
END
diff -u - output <<'END'
['old']
500
['new', 'old']
END
cat output
