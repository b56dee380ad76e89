package delivery

import (
	"fmt"
	"slices"
	"testing"
)

// violations compares the messages at a destination with those that were published. Messages are numbered from 1 to sent,
// and each is published once. It returns a line for each kind of error.
func violations(sent int, acknowledged, received []int, exactlyOnce bool) (lines []string) {
	times := map[int]int{}
	var lost, repeated, invented []int
	for _, n := range received {
		if times[n]++; times[n] == 2 && exactlyOnce {
			repeated = append(repeated, n)
		}
		if n < 1 || n > sent {
			invented = append(invented, n)
		}
	}
	for _, n := range acknowledged {
		if times[n] == 0 {
			lost = append(lost, n)
		}
	}
	for kind, list := range map[string][]int{"lost": lost, "repeated": repeated, "invented": invented} {
		if slices.Sort(list); len(list) > 0 {
			lines = append(lines, fmt.Sprintf("%d %s: %v", len(list), kind, list[:min(len(list), 10)]))
		}
	}
	slices.Sort(lines)
	return lines
}

func TestViolations(t *testing.T) {
	for _, tt := range []struct {
		received    []int
		exactlyOnce bool
		want        []string
	}{
		{[]int{2, 1}, true, nil},
		{[]int{1, 2, 3}, true, nil}, // its acknowledgement was lost
		{[]int{1, 2, 2}, false, nil},
		{[]int{1, 2, 2}, true, []string{"1 repeated: [2]"}},
		{[]int{1, 3, 4}, false, []string{"1 invented: [4]", "1 lost: [2]"}},
	} {
		if got := violations(3, []int{1, 2}, tt.received, tt.exactlyOnce); !slices.Equal(got, tt.want) {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
