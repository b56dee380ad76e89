// The same plugin as c/plugin.c: it uses metrics, alarms and timers.
package main

import (
	"time"

	"github.com/lunemq/lunemq/scripts/wasm"
)

var (
	ticks = wasm.NewCounter("ticks", wasm.MetricOptions{})
	level = wasm.NewGauge("level", wasm.MetricOptions{Labels: []string{"topic"}, Expire: time.Minute})
	size  = wasm.NewHistogram("size", []float64{0.5, 2}, wasm.MetricOptions{})
	_     = wasm.Every(10*time.Second, func() { ticks.Inc() })

	watchdog wasm.Timer
)

//go:wasmexport on_start
func onStart() { level.Set(0, "") }

//go:wasmexport on_stop
func onStop() { println("say stopped") }

//go:wasmexport auth_on_publish
func authOnPublish(m *wasm.AuthOnPublish) wasm.Answer {
	if m.Topic.String() == "!" {
		level.Set(1)
	}
	level.Set(-1.5, m.Topic.String())
	size.Observe(0.75)
	wasm.ClearAlarm("silent")
	watchdog.Cancel()
	watchdog = wasm.After(5*time.Second, func() { wasm.RaiseAlarm("silent", "no message", wasm.Critical) })
	return wasm.Accept
}

func main() {}
