package brokertest

import (
	"bytes"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// Output is a log that tests read while it is written. The zero value is empty.
type Output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

// Write implements io.Writer.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

// String is what has been written.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// Eventually fails the test unless f returns true within Patience.
func Eventually(t testing.TB, f func() bool) {
	t.Helper()
	if !timetest.Until(Patience, f) {
		t.Fatal("it did not come true in time")
	}
}
