package lualib

import (
	"strings"
	"testing"
)

func TestSparkplug_Decode(t *testing.T) {
	codecPasses(t, `local m = { topic = "spBv1.0/g/NDATA/n", payload = input }
		local data = assert(sparkplug.decode(m))
		assert(data.seq == 3 and data.values.t == -1 and data.metrics[1].type == "Int8" and data.metrics[2].alias == 9 and not data.metrics[2].name)
		assert(sparkplug.decode(m, { exact = true }).metrics[2].value == json.null)
		rejects("the topic is not", sparkplug.decode({ topic = "spBv1.0/STATE/host", payload = "{}" }))
		rejects("not Sparkplug B", sparkplug.decode({ topic = m.topic, payload = "{}" }))`,
		"\x18\x03\x12\x08\x0a\x01t\x20\x01\x50\xff\x01\x12\x02\x10\x09")
	codecFails(t, "", `sparkplug.decode({ topic = "a" }) -- topic and payload`)
	codecExceeds(t, `sparkplug.decode({ topic = "spBv1.0/g/NDATA/n", payload = input })`, strings.Repeat("\x12\x00", 500_000))
}
