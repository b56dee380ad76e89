//go:build !linux

package pressure

import (
	"errors"
	"time"
)

// machineMemory is not known on this system: a share of it sets no limit.
func machineMemory() int64 { return 0 }

// resident is not known on this system.
func resident() int64 { return 0 }

// SameDisk is not known on this system.
func SameDisk(_, _ string) bool { return false }

// diskSpace is not known on this system.
func diskSpace(string) (free, size int64, err error) {
	return 0, 0, errors.New("pressure: free disk space cannot be determined on this system")
}

func outsideRuntime() int64 { return 0 }

// SocketMemory is not known on this system.
func SocketMemory() (bytes int64, known bool) { return 0, false }

// SafeSocketMemory is not known on this system.
func SafeSocketMemory() int64 { return 0 }

func processorTime() time.Duration { return 0 }
