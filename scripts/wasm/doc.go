// Package wasm is the kit for writing LuneMQ plugins in Go. They run inside the broker, in WebAssembly.
// The kit is a module of its own and depends on the standard library only.
//
// A hook is a function that is exported under the name of the hook:
//
//	//go:wasmexport auth_on_publish
//	func authOnPublish(m *wasm.AuthOnPublish) wasm.Answer {
//		if strings.HasPrefix(m.Topic.String(), "forbidden/") {
//			return wasm.Refuse
//		}
//		return wasm.Next
//	}
//
//	func main() {}
//
// This command builds the plugin:
//
//	GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared -o first.wasm .
//
// NewCounter, NewGauge and NewHistogram declare metrics, RaiseAlarm raises alarms, and Every and After start timers.
// Functions without parameters that are exported as on_start and on_stop are called when the plugin starts and stops.
//
// lunemq-wasm(7) describes hooks, limits and errors.
//
// Read first: answer.go, then hooks.go.
package wasm
