#!/usr/bin/env bash
# The agent of npm's net-snmp 3.29.3 takes GETBULK's max-repetitions as the limit for the whole response.
#
# Expected: that many successors for each repeated OID (RFC 3416 §4.2.3, and the package's README).
# An agent that has room in the message may stop early only after one complete repetition.
# Seen: the OIDs share the limit. With two OIDs and max-repetitions 1, the second gets no value and no error.
# LuneMQ does not use this package and has no workaround.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . net-snmp@3.29.3

cat >main.mjs <<'END'
import snmp from 'net-snmp'
import { once } from 'node:events'
import { promisify } from 'node:util'
import dgram from 'node:dgram'

const address = '127.0.0.1', base = '1.3.6.1.4.1.32473'
const spare = dgram.createSocket('udp4').bind(0, address)
await once(spare, 'listening')
const { port } = spare.address()
await once(spare.close(), 'close')

const agent = snmp.createAgent({ address, port }, () => {}), mib = agent.getMib()
agent.getAuthorizer().addCommunity('public')
for (let n = 1; n <= 30; n++) {
  mib.registerProvider({
    name: `n${n}`, oid: `${base}.${n}`, type: snmp.MibProviderType.Scalar,
    scalarType: snmp.ObjectType.Integer, maxAccess: snmp.MaxAccess['read-only']
  })
  mib.setScalarValue(`n${n}`, n)
}

const session = snmp.createSession(address, 'public', { port, sourceAddress: address, version: snmp.Version2c })
const getBulk = promisify(session.getBulk.bind(session))
for (const [starts, repetitions] of [[[1], 4], [[1, 11], 4], [[1, 11], 3], [[1, 11], 1]]) {
  const result = await getBulk(starts.map(n => `${base}.${n}`), 0, repetitions)
    .then(columns => JSON.stringify(columns.map(column => column.map(v => v.value))), error => error.message)
  console.log(`from ${starts}, max-repetitions ${repetitions}: ${result}`)
}
process.exit()
END

timeout 60 node main.mjs | tee output
diff -u - output <<'END'
from 1, max-repetitions 4: [[1,2,3,4]]
from 1,11, max-repetitions 4: [[1,2],[11,12]]
from 1,11, max-repetitions 3: [[1,2],[11]]
from 1,11, max-repetitions 1: [[1]]
END
