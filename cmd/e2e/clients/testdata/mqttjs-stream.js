// Replays a stream with MQTT.js and a persistent MQTT 5.0 session: node mqttjs-stream.js FILTER HOST:PORT... It uses the
// next server when it loses one. Prints "connected" for each connection, and the payload and ID of each message.
'use strict'
const mqtt = require('mqtt')

const [filter, ...addresses] = process.argv.slice(2)
const servers = addresses.map((a) => ({ host: a.split(':')[0], port: Number(a.split(':')[1]), protocol: 'mqtt' }))
const client = mqtt.connect({
  servers, protocolVersion: 5, clientId: 'mqttjs', clean: false, reconnectPeriod: 100, reconnectOnConnackError: true,
  resubscribe: false, properties: { sessionExpiryInterval: 600 },
})
client.once('connect', () => client.subscribe(filter, { qos: 1, properties: { userProperties: { 'stream-offset': 'earliest' } } }))
client.on('connect', () => console.log('connected'))
client.on('message', (topic, payload, packet) => console.log(`${payload} ${packet.properties.userProperties.id}`))
client.on('error', () => {})
