//go:build !linux

package goroutine

import "github.com/lunemq/lunemq/broker/transport/engine"

// socketHungUp returns false. On this system a close is noticed only after all input is read.
func socketHungUp(engine.NetConn) bool { return false }
