#!/usr/bin/env bash
# sparkplug-payload 1.0.3 (npm) decodes a metric without a datatype as null, although it has a value.
#
# Expected: the value. Sparkplug 3.0 recommends leaving the datatype out of NDATA, DDATA, NCMD and DCMD
# (tck-id-payloads-metric-datatype-not-req), and a Boolean, a Double or a String is unambiguous without it.
# Seen: null, as for a metric with is_null, and no error.
# LuneMQ's own decoder takes the datatype from the birth message (broker/mqtt/sparkplug/json.go). Subscribers get the payload unchanged.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . sparkplug-payload@1.0.3

cat >main.js <<'END'
const codec = require('sparkplug-payload').get('spBv1.0')

// A payload with one metric named "m", and the given further fields in hexadecimal.
function decode(fields) {
  const metric = Buffer.from('0a016d' + fields, 'hex')
  return codec.decodePayload(Buffer.from([0x12, metric.length, ...metric])).metrics[0].value
}

for (const [name, datatype, value] of [['Boolean', '200b', '7001'], ['Double', '200a', '690000000000803540'], ['String', '200c', '7a026f6e']]) {
  console.log(`${name} with datatype: ${decode(datatype + value)}, without: ${decode(value)}`)
}
END

node main.js >output
diff -u - output <<'END'
Boolean with datatype: true, without: null
Double with datatype: 21.5, without: null
String with datatype: on, without: null
END
cat output
