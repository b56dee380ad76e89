#!/usr/bin/env bash
# Debian 12's graphite-web 1.1.8-2 cannot open any saved dashboard in a browser.
#
# Expected: /dashboard/NAME shows a dashboard that /dashboard/save/NAME has accepted.
# Seen: the page stays empty and "untitled". Its dashboard.js calls a function htmlEncode, which none of the page's scripts defines.
# Saving, /dashboard/load and /render work, so a test of the HTTP API does not notice. With that function defined, the page works.
# docs/guides/monitoring.md has the command that adds it.
#
# It needs Debian's chromium, and the Python packages that graphite-web depends on.
set -euo pipefail
work=$(mktemp -d)
trap 'kill ${server:-} 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq graphite-web=1.1.8-2 2>/dev/null
dpkg -x graphite-web_*.deb .
static=$work/usr/share/graphite-web/static at=127.0.0.1:$((20000 + RANDOM % 10000))
cat >own.py <<END
SECRET_KEY = "finding"
CONF_DIR = STORAGE_DIR = LOG_DIR = WHISPER_DIR = "$work"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "$work/db"}}
END
printf 'from graphite.settings import *\nSTATICFILES_DIRS = ["%s"]\n' "$static" >served.py
export PYTHONPATH=$work:$work/usr/lib/python3/dist-packages GRAPHITE_SETTINGS_MODULE=own DJANGO_SETTINGS_MODULE=served
usr/bin/graphite-manage migrate --run-syncdb >log 2>&1
usr/bin/graphite-manage runserver --noreload --insecure $at >>log 2>&1 &
server=$!

curl -fs --retry 30 --retry-delay 1 --retry-connrefused -w '\n' http://$at/dashboard/save/one --data-urlencode 'state={"name": "one",
  "timeConfig": {"type": "relative", "relativeStartQuantity": "1", "relativeStartUnits": "hours", "relativeUntilUnits": "now"},
  "refreshConfig": {"enabled": false, "interval": 60000}, "graphSize": {"width": 400, "height": 200},
  "graphs": [["target=constantLine(1)", {"target": ["constantLine(1)"]}, ""]]}' >output
open() {
	chromium --headless --no-sandbox --disable-gpu --user-data-dir="$work/$1" --enable-logging=stderr --virtual-time-budget=5000 \
		--dump-dom http://$at/dashboard/one >page 2>console
	echo "$1: $(grep -c '<img class="graph-img' page) graphs;" $(grep -o 'Uncaught [^"]*' console)
}
open packaged >>output
echo 'function htmlEncode(text) { return Ext.util.Format.htmlEncode(text); }' >>"$static/js/dashboard.js"
open completed >>output
diff -u - output <<'END'
{"success": true}
packaged: 0 graphs; Uncaught ReferenceError: htmlEncode is not defined
completed: 1 graphs;
END
cat output
