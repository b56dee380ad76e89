#!/usr/bin/env bash
# sparkplug-client 3.2.4 (npm) registers the same NDEATH will on every connection.
#
# Expected: bdSeq grows by one with each CONNECT, and the will has QoS 1, as Sparkplug 3.0 requires. A host application
# needs bdSeq to tell the late death of an earlier connection from that of the present one.
# Seen: bdSeq stays 0, the will has QoS 0, and its timestamp stays the time at which the client was created.
# With sparkplug.enabled, LuneMQ sets the timestamp when it publishes the will. It changes neither bdSeq nor the QoS.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --ignore-scripts --prefix . sparkplug-client@3.2.4 sparkplug-payload@1.0.3 mqtt-packet@6.10.0

cat >main.js <<'END'
const codec = require("sparkplug-payload").get("spBv1.0"), mqtt = require("mqtt-packet");
const times = [];
const server = require("net").createServer(socket => {
  const parser = mqtt.parser();
  socket.on("data", data => parser.parse(data)).on("error", () => {});
  parser.on("packet", packet => {
    if (packet.cmd === "subscribe") socket.destroy();
    if (packet.cmd !== "connect") return;
    const death = codec.decodePayload(packet.will.payload);
    times.push(Number(death.timestamp));
    console.log(`bdSeq ${death.metrics[0].value}, QoS ${packet.will.qos}, ${times.at(-1) - times[0]} ms later`);
    if (times.length === 3) process.exit(0);
    socket.write(mqtt.generate({ cmd: "connack", returnCode: 0 }));
  });
}).listen(0, "127.0.0.1", () => require("sparkplug-client").newClient({
  serverUrl: `mqtt://127.0.0.1:${server.address().port}`, username: "u", password: "p", groupId: "g", edgeNode: "n", clientId: "c",
}));
END

timeout 60 node main.js >output
diff -u - output <<'END'
bdSeq 0, QoS 0, 0 ms later
bdSeq 0, QoS 0, 0 ms later
bdSeq 0, QoS 0, 0 ms later
END
cat output
