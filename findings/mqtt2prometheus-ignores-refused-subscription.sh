#!/usr/bin/env bash
# mqtt2prometheus 0.1.7 (Debian's prometheus-mqtt-exporter) does not notice that its only subscription is refused.
#
# Expected: an error in its log, or another attempt, after a SUBACK with the return code 0x80 (MQTT 3.1.1 section 3.9.3).
# Seen: neither within three seconds, and its health metric is 1. docs/reference/clients.md says so.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq prometheus-mqtt-exporter=0.1.7-1+b4 2>/dev/null
dpkg -x ./*.deb .

timeout 60 python3 -u - >output <<'END'
import atexit, http.client, json, select, socket, subprocess

broker = socket.create_server(("127.0.0.1", 0))
with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]
with open("config.yaml", "w") as f:
    json.dump({"mqtt": {"server": "tcp://127.0.0.1:%d" % broker.getsockname()[1], "topic_path": "d/+"},
               "metrics": [{"prom_name": "t", "mqtt_name": "t", "help": "t", "type": "gauge"}]}, f)
atexit.register(subprocess.Popen(["usr/bin/prometheus-mqtt-exporter", "-config", "config.yaml", "-listen-address", "127.0.0.1",
                                  "-listen-port", str(port)], stderr=open("log", "w")).kill)
c = broker.accept()[0]
c.recv(999)
c.sendall(b"\x20\2\0\0")
c.sendall(b"\x90\3" + c.recv(999)[2:4] + b"\x80")
print("reacts:", bool(select.select([c, broker], [], [], 3)[0]))
print("log levels:", *sorted({line.split("\t")[1] for line in open("log")}))
web = http.client.HTTPConnection("127.0.0.1", port)
web.request("GET", "/metrics")
print(*[line for line in web.getresponse().read().decode().splitlines() if line.startswith("mqtt2prometheus_connected")])
END
diff -u - output <<'END'
reacts: False
log levels: info
mqtt2prometheus_connected 1
END
cat output
