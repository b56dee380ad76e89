//go:build !linux

package goroutine

// socketHungUp returns false. On this system a close is noticed only after all input is read.
func (*conn) socketHungUp() bool { return false }
