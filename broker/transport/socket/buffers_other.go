//go:build !linux

package socket

// LimitUnsent does nothing on this system.
func LimitUnsent(fd, bytes int) {}

// Output returns 0 on this system.
func Output(fd int) int { return 0 }

// ResetOnClose does nothing on this system.
func ResetOnClose(fd int) {}

// Input returns 0 on this system.
func Input(fd int) int { return 0 }

// Shutdown does nothing on this system.
func Shutdown(fd int) {}

func connected(fd int) bool { return true }
