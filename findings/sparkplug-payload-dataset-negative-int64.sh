#!/usr/bin/env bash
# sparkplug-payload 1.0.3 (npm) loses the sign of an Int64 in a DataSet.
#
# Expected: -1 is -1 after encoding and decoding, wherever it is.
# Seen: that is so for a metric and for a template parameter. A cell of a DataSet comes back as 18446744073709551615,
# without an error.
# LuneMQ reads a cell by the type of its column, so a script or sink and a Node.js host application may disagree.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --ignore-scripts --prefix . sparkplug-payload@1.0.3

cat >main.js <<'END'
const codec = require("sparkplug-payload").get("spBv1.0");
const roundTrip = (type, value) =>
  codec.decodePayload(codec.encodePayload({ metrics: [{ name: "m", type, value }] })).metrics[0].value;

console.log("metric", String(roundTrip("Int64", -1)));
console.log("parameter", String(roundTrip("Template", { parameters: [{ name: "p", type: "Int64", value: -1 }] }).parameters[0].value));
console.log("cell", String(roundTrip("DataSet", { numOfColumns: 1, columns: ["c"], types: ["Int64"], rows: [[-1]] }).rows[0][0]));
END

node main.js >output
diff -u - output <<'END'
metric -1
parameter -1
cell 18446744073709551615
END
cat output
