// Writes vectors.json: data from encoders that are not ours.
//
//   npm install cbor-x@1.6.9 msgpackr@2.1.3 protobufjs@7.6.6 && node vectors.js > vectors.json
const cbor = require('cbor-x'), msgpack = require('msgpackr'), protobuf = require('protobufjs'), crypto = require('crypto')

const value = {
  text: 'é', yes: true, small: 100, negative: -129, large: 2 ** 32, fraction: 21.5, none: null, missing: undefined, empty: [],
  exact: 2n ** 63n + 1n, bytes: new Uint8Array([0, 255]), map: new Map([[1, 'one']]), date: new Date(1700000000123),
  rows: [{ id: 64, name: 'a' }, { id: 2, name: 'b' }],
}
const data = {
  'cbor-x': cbor.encode(value), 'cbor-x records': new cbor.Encoder().encode(value),
  'msgpackr': msgpack.pack(value), 'msgpackr records': new msgpack.Packr().pack(value),
}
const Reading = protobuf.loadSync(__dirname + '/plant.proto').lookupType('plant.Reading')
data.protobufjs = Reading.encode(Reading.fromObject({
  device: 'd1', temp: 21.5, load: 0.25, offset: -1, drift: '-9007199254740993', serial: '18446744073709551615', crc: 4294967295, on: true,
  raw: [0, 255], state: 'FAULT', samples: [-1, 300], counters: { a: 5 }, site: { id: 's' }, radio: 0, time: { seconds: 1700000000 }, parts: [{}],
})).finish()
for (const name in data) data[name] = Buffer.from(data[name]).toString('base64')

const rsa = crypto.generateKeyPairSync('rsa', { modulusLength: 2048 }), pss = crypto.constants.RSA_PKCS1_PSS_PADDING
const signatures = []
function sign(alg, hash, pair, options) {
  signatures.push({
    alg, pem: pair.publicKey.export({ type: options.pkcs1 ? 'pkcs1' : 'spki', format: 'pem' }), jwk: pair.publicKey.export({ format: 'jwk' }),
    signature: crypto.sign(hash, Buffer.from('signed data'), { key: pair.privateKey, ...options }).toString('base64'),
  })
}
for (const [bits, namedCurve] of [[256, 'P-256'], [384, 'P-384'], [512, 'P-521']]) {
  const ec = crypto.generateKeyPairSync('ec', { namedCurve })
  sign('RS' + bits, 'sha' + bits, rsa, { pkcs1: bits == 384 })
  sign('PS' + bits, 'sha' + bits, rsa, bits == 384 ? { padding: pss } : { padding: pss, saltLength: bits / 8 })
  sign('ES' + bits, 'sha' + bits, ec, { dsaEncoding: 'ieee-p1363' })
  sign('ES' + bits, 'sha' + bits, ec, { dsaEncoding: 'der' })
}
sign('EdDSA', null, crypto.generateKeyPairSync('ed25519'), {})
const weak = crypto.generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey.export({ type: 'spki', format: 'pem' })
console.log(JSON.stringify({ data, signatures, weak }, null, 1))
