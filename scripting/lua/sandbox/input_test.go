package sandbox

import (
	"errors"
	"io"
	"testing"
)

func TestInput_CountsInSharedMemory(t *testing.T) {
	shared := NewMemory(1 << 20)
	limits := Limits{Memory: 2 << 20, Shared: shared}
	first, second := &Input{limits: limits}, &Input{limits: limits}
	if err := first.Grow(2 << 20); err != nil {
		t.Fatal(err)
	}
	var exceeded *LimitError
	if err := second.Grow(3 << 19); !errors.As(err, &exceeded) || exceeded.Breach != SharedBreach || second.Cause(io.EOF) != err {
		t.Errorf("beyond the shared memory: %v", err)
	}
	if err := first.Grow(1); !errors.As(err, &exceeded) || exceeded.Breach != MemoryBreach {
		t.Errorf("beyond the limit of the call: %v", err)
	}
	first.Close()
	second.Close()
	if err := first.Grow(3 << 19); err != nil || shared.Used() != 0 {
		t.Errorf("after Close: %v, and %d bytes are in use", err, shared.Used())
	}
}
