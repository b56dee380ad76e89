#!/usr/bin/env bash
# Aedes 1.2.0 does not forward a retained QoS 0 or 2 message, if one without RETAIN follows it in the same TCP write.
#
# Expected: a connected subscriber gets both (MQTT 3.1.1 §3.3.5), at least when the broker has acknowledged them (§4.3.3).
# Seen: it gets only the second, though at QoS 2 the publisher gets PUBCOMP for both. At QoS 1 both arrive.
# Judging by the source, the second overtakes the first while that is stored, and the first then counts as a duplicate.
# LuneMQ does not use Aedes and has no workaround.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . aedes@1.2.0 aedes-persistence@11.0.0 mqemitter@7.1.0 mqtt-packet@9.0.2

cat >main.mjs <<'END'
import net from 'node:net'
import codec from 'mqtt-packet'
import { Aedes } from 'aedes'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

const broker = await Aedes.createBroker()
const server = net.createServer(broker.handle).listen(0, '127.0.0.1')
await once(server, 'listening')

async function connect (clientId) {
  const socket = net.connect(server.address().port, '127.0.0.1'), parser = codec.parser()
  const send = (...packets) => socket.write(Buffer.concat(packets.map(p => codec.generate(p))))
  socket.on('data', data => parser.parse(data))
  parser.on('packet', packet => parser.emit(packet.cmd, packet))
  send({ cmd: 'connect', clientId })
  await once(parser, 'connack')
  return Object.assign(parser, { send })
}

const reader = await connect('reader'), writer = await connect('writer')
let received, acknowledged, id = 0
reader.on('publish', ({ topic, qos, messageId }) => {
  received.push(topic)
  if (qos) reader.send({ cmd: 'puback', messageId })
})
writer.on('puback', () => acknowledged++).on('pubcomp', () => acknowledged++)
writer.on('pubrec', ({ messageId }) => writer.send({ cmd: 'pubrel', messageId }))
reader.send({ cmd: 'subscribe', messageId: 1, subscriptions: ['first', 'second'].map(topic => ({ topic, qos: 1 })) })
await once(reader, 'suback')

for (const qos of [0, 1, 2]) {
  for (const retain of [false, true]) {
    received = []
    acknowledged = 0
    const message = topic => ({ cmd: 'publish', topic, payload: '1', qos, messageId: ++id })
    writer.send({ ...message('first'), retain }, message('second'))
    await sleep(1000)
    console.log(`QoS ${qos}, retain ${retain}: ${acknowledged} acknowledged, received`, ...received)
  }
}
process.exit()
END

timeout 60 node main.mjs | tee output
diff -u - output <<'END'
QoS 0, retain false: 0 acknowledged, received first second
QoS 0, retain true: 0 acknowledged, received second
QoS 1, retain false: 2 acknowledged, received first second
QoS 1, retain true: 2 acknowledged, received first second
QoS 2, retain false: 2 acknowledged, received first second
QoS 2, retain true: 2 acknowledged, received second
END
