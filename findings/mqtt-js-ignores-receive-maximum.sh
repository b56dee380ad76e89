#!/usr/bin/env bash
# MQTT.js 5.16.1 does not observe the Receive Maximum of the broker.
#
# Expected: with a Receive Maximum of 2 in CONNACK, the third message waits for an acknowledgement (MQTT 5.0 §3.3.4 [MQTT-3.3.4-7]).
# Seen: all five are sent at once, with QoS 1 and with QoS 2.
# LuneMQ announces 65535 by default, but 20 with compatibility = mosquitto. Above receive_max_broker it slows down QoS 1, and
# closes the connection at a QoS 2 message, so such a publisher has to limit its own messages in flight.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . mqtt@5.16.1 mqtt-packet@9.0.2

cat >main.js <<'END'
const net = require('net'), codec = require('mqtt-packet'), mqtt = require('mqtt')
const version = { protocolVersion: 5 }, qos = Number(process.argv[2])
let received = 0

const server = net.createServer(peer => {
  const parser = codec.parser(version)
  peer.on('data', data => parser.parse(data))
  parser.on('packet', ({ cmd }) => {
    if (cmd === 'connect') peer.write(codec.generate({ cmd: 'connack', reasonCode: 0, properties: { receiveMaximum: 2 } }, version))
    if (cmd === 'publish') received++
    if (cmd !== 'pingreq') return // The first PINGREQ shows that the client is idle.
    console.log(`QoS ${qos}: ${received} unacknowledged`)
    process.exit()
  })
}).listen(0, '127.0.0.1', () => {
  const client = mqtt.connect({ host: '127.0.0.1', port: server.address().port, keepalive: 2, ...version })
  client.once('connect', () => {
    for (let i = 0; i < 5; i++) client.publish('t', 'x', { qos })
  })
})
END

for qos in 1 2; do timeout 30 node main.js $qos; done >output
diff -u - output <<'END'
QoS 1: 5 unacknowledged
QoS 2: 5 unacknowledged
END
cat output
