package engine

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// BenchmarkHooks has the hooks of the peer benchmark without the rest of the broker, for profiles.
func BenchmarkHooks(b *testing.B) {
	const payload = `{"stamp":"0000000000000000000000000000000000000000","temp":21.5,"unit":"C","ok":true,"site":{"id":"plant-7/hall2"}}`
	for _, h := range [][2]string{
		{"topic", `return m.topic:sub(1, 1) == "b"`},
		{"decode", `local d = json.decode(m.payload) return d.temp < 100 and d.site.id == "plant-7/hall2"`},
		{"encode", `local d = json.decode(m.payload) d.temp, d.unit = d.temp * 1.8 + 32, "F" return true, { payload = json.encode(d) }`},
		{"checksum", `local p, sum = m.payload, 0 for i = 1, 64 do sum = (sum * 31 + p:byte(i)) % 65521 end return sum >= 0`},
		{"get", `return json.get(m.payload, "temp") < 100 and json.get(m.payload, "site.id") == "plant-7/hall2"`},
	} {
		b.Run(h[0], func(b *testing.B) {
			dir := b.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "a.lua"), []byte(hooked(h[1])), 0o644); err != nil {
				b.Fatal(err)
			}
			benchmarkPublish(b, dir, &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "bench/1", Payload: []byte(payload)}}, hook.OK)
		})
	}
}
