// Logs in with SCRAM-SHA-256 and MQTT.js: node mqttjs-scram.js URL USER PASSWORD. It connects, reconnects with the same
// first message, and re-authenticates. Prints "done", or the reason code of a refusal.
'use strict'
const assert = require('node:assert')
const crypto = require('node:crypto')
const { once } = require('node:events')
const mqtt = require('mqtt')

const [url, user, password] = process.argv.slice(2)
const authenticationMethod = 'SCRAM-SHA-256'
const first = `n=${user},r=${crypto.randomBytes(18).toString('base64')}`
const hmac = (key, text) => crypto.createHmac('sha256', key).update(text).digest()
let expected // the broker's proof

function answer(challenge) {
  const { r, s, i } = Object.fromEntries(challenge.split(',').map((f) => [f[0], f.slice(2)]))
  const salted = crypto.pbkdf2Sync(password, Buffer.from(s, 'base64'), Number(i), 32, 'sha256')
  const key = hmac(salted, 'Client Key')
  const signed = `${first},${challenge},c=biws,r=${r}`
  const signature = hmac(crypto.createHash('sha256').update(key).digest(), signed)
  expected = 'v=' + hmac(hmac(salted, 'Server Key'), signed).toString('base64')
  return `c=biws,r=${r},p=${Buffer.from(key.map((b, n) => b ^ signature[n])).toString('base64')}`
}

const auth = (reasonCode, data) => ({ cmd: 'auth', reasonCode, properties: { authenticationMethod, authenticationData: Buffer.from(data) } })

async function main() {
  const client = mqtt.connect(url, { protocolVersion: 5, reconnectPeriod: 50, properties: auth(0, 'n,,' + first).properties })
  client.handleAuth = (packet, done) => {
    const data = packet.properties.authenticationData.toString()
    if (packet.reasonCode === 0x18) return done(undefined, auth(0x18, answer(data)))
    client.emit('reauthenticated', data)
  }
  for (const drop of [true, false]) {
    const [connack] = await once(client, 'connect')
    assert.equal(connack.properties.authenticationData.toString(), expected)
    await client.publishAsync(`devices/${user}`, 'x', { qos: 1 })
    if (drop) client.stream.destroy()
  }
  client._sendPacket(auth(0x19, 'n,,' + first)) // MQTT.js has no call for this
  const [proof] = await once(client, 'reauthenticated')
  assert.equal(proof, expected)
  await client.publishAsync(`devices/${user}`, 'x', { qos: 1 })
}

main().then(() => console.log('done'), (err) => console.log(err.code || err)).finally(() => process.exit())
