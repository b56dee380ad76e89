#!/usr/bin/env bash
# Paho's JavaScript client 1.1.0 discards the QoS 1 and 2 messages of its offline buffer, and sends those of QoS 0.
#
# Expected: with disconnectedPublishing, messages that send() accepts during an outage go out after the reconnect, and a higher
# QoS is at least as safe as a lower one.
# Seen: with a clean session, which is the default, only the QoS 0 message reaches the server. send() raises no error.
# With cleanSession: false all three arrive. A broker cannot notice the loss.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . paho-mqtt@1.1.0 ws@8.18.0 mqtt-packet@9.0.2

cat >main.js <<'END'
global.WebSocket = require('ws')
const codec = require('mqtt-packet'), Paho = require('paho-mqtt')
const cleanSession = process.argv[2] === 'true', received = []
let connections = 0

const server = new WebSocket.Server({ host: '127.0.0.1', port: 0 }, () => {
  const client = new Paho.Client('127.0.0.1', server.address().port, '/mqtt', 'sensor')
  client.disconnectedPublishing = true
  client.onConnectionLost = () => setImmediate(() => [0, 1, 2].forEach(qos => client.send('t', 'x', qos)))
  client.connect({ cleanSession, reconnect: true, mqttVersion: 4, keepAliveInterval: 2 })
}).on('connection', peer => {
  const parser = codec.parser(), again = connections++ > 0
  peer.on('message', data => parser.parse(data))
  parser.on('packet', ({ cmd, qos }) => {
    if (cmd === 'connect') peer.send(codec.generate({ cmd: 'connack', returnCode: 0, sessionPresent: again && !cleanSession }))
    if (cmd === 'publish') received.push(qos)
    if (cmd !== 'pingreq') return // The first PINGREQ shows that the client is idle.
    if (!again) return peer.close()
    console.log(`cleanSession ${cleanSession}: QoS ${received.join(' ')}`)
    process.exit()
  })
})
END

for clean in true false; do
	timeout 60 node main.js $clean
done >output
diff -u - output <<'END'
cleanSession true: QoS 0
cleanSession false: QoS 0 1 2
END
cat output
