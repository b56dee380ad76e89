#!/usr/bin/env bash
# sparkplug-payload 1.0.3 (npm) encodes a DataSet with an Int32 column, but cannot decode it.
#
# Expected: the cell is 7 with each column type. Sparkplug B allows all of them in a DataSet.
# Seen: UInt32, Int64 and Double work. With Int16, Int32 or UInt64 the decoder reports the cell as
# invalid, and returns none of the payload.
# LuneMQ's own decoder reads all of these types, and subscribers get the payload unchanged.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
npm install --silent --ignore-scripts --prefix . sparkplug-payload@1.0.3

cat >main.js <<'END'
const codec = require("sparkplug-payload").get("spBv1.0");
const roundTrip = (type, value) =>
  codec.decodePayload(codec.encodePayload({ metrics: [{ name: "m", type, value }] })).metrics[0].value;

for (const type of ["UInt32", "Int64", "Double", "Int16", "Int32", "UInt64"]) {
  try {
    const table = roundTrip("DataSet", { numOfColumns: 1, columns: ["c"], types: [type], rows: [[7]] });
    console.log(type, String(table.rows[0][0]));
  } catch (error) {
    console.log(type, error.message);
  }
}
END

node main.js >output
diff -u - output <<'END'
UInt32 7
Int64 7
Double 7
Int16 Invalid DataSetValue: {"intValue":7}
Int32 Invalid DataSetValue: {"intValue":7}
UInt64 Invalid DataSetValue: {"longValue":"7"}
END
cat output
