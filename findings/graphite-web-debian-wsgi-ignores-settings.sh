#!/usr/bin/env bash
# The WSGI entry point of Debian 12's graphite-web 1.1.8-2 does not read /etc/graphite/local_settings.py.
#
# Expected: graphite-manage and graphite.wsgi, which the package's Apache site loads, use the same settings.
# Seen: the first imports local_settings, the second graphite.local_settings, which the package does not have. It falls back to
# directories that do not exist, so Apache answers with status 500. GRAPHITE_SETTINGS_MODULE=local_settings repairs that, and
# docs/guides/monitoring.md sets it.
#
# It needs the Python packages that graphite-web depends on.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq graphite-web=1.1.8-2 2>/dev/null
dpkg -x graphite-web_*.deb .
sed -i "s,/etc/graphite,$work/etc/graphite," usr/lib/python3/dist-packages/graphite/settings.py # as if it were installed here
printf 'TIME_ZONE = "Europe/Oslo"\nLOG_DIR = "%s"\n' "$work" >>etc/graphite/local_settings.py
export PYTHONPATH=$work/usr/lib/python3/dist-packages PYTHONWARNINGS=ignore
show='from django.conf import settings; print("settings read:", settings.TIME_ZONE == "Europe/Oslo")'
wsgi="import contextlib, runpy
with contextlib.suppress(FileNotFoundError): runpy.run_path('usr/share/graphite-web/graphite.wsgi')
$show"
{
	usr/bin/graphite-manage shell -c "$show"
	/usr/bin/python3 -c "$wsgi"
	GRAPHITE_SETTINGS_MODULE=local_settings /usr/bin/python3 -c "$wsgi"
} >output 2>&1
diff -u - output <<'END'
settings read: True
Could not import graphite.local_settings, using defaults!
settings read: False
settings read: True
END
cat output
