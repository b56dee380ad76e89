#!/usr/bin/env bash
# With mqtt-jsonl-store 0.3.1 (npm), MQTT.js 5.16.1 passes a stored QoS 2 message to the application without its Buffer.
#
# Expected: a message that waits for its PUBREL while the client restarts arrives like any other. That is what the store is for.
# Seen: its payload is the plain object that JSON makes of a Buffer, so toString() gives "[object Object]".
# LuneMQ does not use the package, and a broker cannot help. Buffer.from(payload) in the handler restores the bytes.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . mqtt-jsonl-store@0.3.1 mqtt@5.16.1 mqtt-packet@9.0.2
mkdir store

cat >main.js <<'END'
const net = require('net'), codec = require('mqtt-packet'), mqtt = require('mqtt'), { Manager } = require('mqtt-jsonl-store')
const resumed = process.argv[2] === 'resumed'
let client

const server = net.createServer(peer => {
  const parser = codec.parser(), send = packet => peer.write(codec.generate(packet))
  const publish = (topic, messageId) => send({ cmd: 'publish', topic, messageId, qos: 2, payload: '21.5' })
  peer.on('data', data => parser.parse(data))
  parser.on('packet', ({ cmd, messageId }) => {
    if (cmd === 'connect') {
      send({ cmd: 'connack', returnCode: 0, sessionPresent: resumed })
      if (resumed) send({ cmd: 'pubrel', messageId: 2 })
      else publish('before', 1)
    }
    if (cmd === 'pubrec' && messageId === 1) send({ cmd: 'pubrel', messageId })
    else if (cmd === 'pubcomp' && messageId === 1) publish('across', 2)
    else if (messageId === 2) client.end(true, () => process.exit()) // This also closes the store.
  })
}).listen(0, '127.0.0.1', async () => {
  const manager = new Manager('store')
  await manager.open()
  client = mqtt.connect({ host: '127.0.0.1', port: server.address().port, clientId: 'c', clean: false,
    incomingStore: manager.incoming, outgoingStore: manager.outgoing })
  client.on('message', (topic, payload) => console.log(`${topic} the restart:`, payload.toString(), String(Buffer.from(payload))))
})
END

for run in first resumed; do timeout 30 node main.js $run; done >output
diff -u - output <<'END'
before the restart: 21.5 21.5
across the restart: [object Object] 21.5
END
cat output
