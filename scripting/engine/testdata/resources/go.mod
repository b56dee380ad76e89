module example.org/resources

go 1.27.0

require github.com/lunemq/lunemq/scripts/wasm v0.0.0

replace github.com/lunemq/lunemq/scripts/wasm => ../../../../scripts/wasm
