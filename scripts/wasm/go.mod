module github.com/lunemq/lunemq/scripts/wasm

go 1.27.0
