#!/usr/bin/env bash
# MQTT.js 5.16.0 passes a QoS 2 message to the application with an empty topic, if the broker sent a topic alias instead of the name.
#
# Expected: the client replaces the alias with its topic name at every QoS level (MQTT 5.0 §3.3.2.3.4).
# Seen: it does so at QoS 0 and 1 only, and reports no error at QoS 2.
# LuneMQ sends no aliases by default (topic_alias_max_broker = 0); docs/reference/clients.md has a warning.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . mqtt@5.16.0 mqtt-packet@9.0.2

cat >main.js <<'END'
const net = require('net'), codec = require('mqtt-packet'), mqtt = require('mqtt')
const v5 = { protocolVersion: 5 }

const server = net.createServer(peer => {
  const parser = codec.parser(v5), send = packet => peer.write(codec.generate(packet, v5))
  peer.on('data', data => parser.parse(data))
  parser.on('packet', ({ cmd, messageId }) => {
    if (cmd === 'connect') send({ cmd: 'connack', reasonCode: 0 })
    if (cmd === 'pubrec') send({ cmd: 'pubrel', messageId, reasonCode: 0 })
    if (cmd === 'pubcomp') process.exit()
    if (cmd !== 'subscribe') return
    send({ cmd: 'suback', messageId, granted: [2] })
    const message = { cmd: 'publish', payload: '1', properties: { topicAlias: 1 } }
    send({ ...message, topic: 'meter', qos: 0 })
    for (const qos of [0, 1, 2]) send({ ...message, topic: '', qos, messageId: qos })
  })
}).listen(0, '127.0.0.1', () => {
  mqtt.connect({ host: '127.0.0.1', port: server.address().port, ...v5, properties: { topicAliasMaximum: 1 } })
    .on('message', (topic, _, { qos }) => console.log(`QoS ${qos}: "${topic}"`))
    .subscribe('meter', { qos: 2 })
})
END

timeout 60 node main.js | tee output
diff -u - output <<'END'
QoS 0: "meter"
QoS 0: "meter"
QoS 1: "meter"
QoS 2: ""
END
