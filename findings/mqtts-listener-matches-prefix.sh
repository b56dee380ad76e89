#!/usr/bin/env bash
# A listener of mqtts 1.5.0 (npm) takes its topic as a prefix, and gets nothing if its filter has "#".
#
# Expected: of the three topics below, "lamp/1" matches one, "lamp/+" two and "lamp/#" all (MQTT 3.1.1 §4.7).
# Seen: the listener of "lamp/1" also gets the messages of lamp 10, that of "lamp/+" gets deeper topics, and that of "lamp/#" none.
# LuneMQ does not use the package. The client sorts messages that it has subscribed to, so a broker cannot help.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . mqtts@1.5.0 mqtt-packet@9.0.2

cat >main.js <<'END'
const net = require('net'), codec = require('mqtt-packet'), { MqttClient, TcpTransport } = require('mqtts')

const server = net.createServer(peer => {
  const parser = codec.parser(), send = packet => peer.write(codec.generate(packet))
  peer.on('data', data => parser.parse(data))
  parser.on('packet', ({ cmd, messageId }) => {
    if (cmd === 'connect') send({ cmd: 'connack', returnCode: 0 })
    if (cmd !== 'subscribe') return
    send({ cmd: 'suback', messageId, granted: [0] })
    for (const topic of ['lamp/1', 'lamp/10', 'lamp/1/colour']) send({ cmd: 'publish', topic, payload: 'x' })
  })
}).listen(0, '127.0.0.1', async () => {
  const client = new MqttClient({ transport: new TcpTransport({ host: '127.0.0.1', port: server.address().port }) })
  const seen = { 'lamp/1': [], 'lamp/+': [], 'lamp/#': [] }
  for (const filter in seen) client.listen(filter, message => seen[filter].push(message.topic))
  client.on('message', ({ topic }) => topic === 'lamp/1/colour' && setImmediate(() => {
    for (const filter in seen) console.log(`${filter}:`, ...seen[filter])
    process.exit()
  }))
  await client.connect({})
  await client.subscribe({ topic: 'lamp/#' })
})
END

timeout 30 node main.js >output
diff -u - output <<'END'
lamp/1: lamp/1 lamp/10 lamp/1/colour
lamp/+: lamp/1 lamp/10 lamp/1/colour
lamp/#:
END
cat output
