#!/usr/bin/env bash
# MQTT.js 5.16.0 does not renew a granted subscription after a reconnect, if another filter of the same SUBSCRIBE was refused.
#
# Expected: SUBACK has one result for each filter (MQTT 5.0 §3.9.3), so the client renews those that were granted.
# Seen: with MQTT 3.1.1 and 5.0 it renews no filter of that packet. Under a narrow ACL, messages stop after the first reconnect.
# docs/reference/clients.md recommends one call for each filter.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . mqtt@5.16.0 mqtt-packet@9.0.2

cat >main.js <<'END'
const net = require('net'), codec = require('mqtt-packet'), mqtt = require('mqtt')
const version = { protocolVersion: Number(process.argv[2]) }
let connections = 0

const server = net.createServer(peer => {
  const parser = codec.parser(version), send = packet => peer.write(codec.generate(packet, version))
  const number = ++connections, active = []
  peer.on('data', data => parser.parse(data))
  parser.on('packet', ({ cmd, messageId, subscriptions }) => {
    if (cmd === 'connect') send({ cmd: 'connack', returnCode: 0, reasonCode: 0 })
    if (cmd === 'subscribe') {
      const filters = subscriptions.map(s => s.topic)
      active.push(...filters.filter(f => f !== 'denied'))
      send({ cmd: 'suback', messageId, granted: filters.map(f => f === 'denied' ? 0x80 : 0) })
    }
    if (cmd !== 'pingreq') return // The first PINGREQ shows that the client is idle.
    console.log(`connection ${number}:`, ...active)
    if (number === 2) process.exit()
    peer.end()
  })
}).listen(0, '127.0.0.1', () => {
  const client = mqtt.connect({ host: '127.0.0.1', port: server.address().port, ...version, keepalive: 2 })
  client.once('connect', () => client.subscribe(['together', 'denied']).subscribe('alone'))
})
END

for version in 4 5; do
	timeout 60 node main.js $version >output
	diff -u - output <<'END'
connection 1: together alone
connection 2: alone
END
done
cat output
