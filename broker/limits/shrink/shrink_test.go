package shrink

import (
	"runtime"
	"testing"
	"weak"
)

// TestPop: a list keeps neither its removed elements nor, with one left, its array.
func TestPop(t *testing.T) {
	list, peak := make([]*[32]int, 1000), 0
	for i := range list {
		list[i] = &[32]int{i}
	}
	array, first := weak.Make(&list[0]), weak.Make(list[0])
	Pop(&list, &peak)
	runtime.GC()
	if first.Value() != nil {
		t.Error("the first element is kept")
	}
	for i := 1; len(list) > 1; i++ {
		if got := Pop(&list, &peak)[0]; got != i {
			t.Fatalf("got %d, want %d", got, i)
		}
	}
	runtime.GC()
	if array.Value() != nil || list[0][0] != 999 {
		t.Errorf("element %d keeps the array", list[0][0])
	}
}
