package bridge

import (
	"strconv"
	"testing"
	"time"
)

func TestEchoes_Limit(t *testing.T) {
	var e echoes
	now := time.Unix(1, 0)
	for i := range 5 * echoStep {
		e.sent(strconv.Itoa(i), nil, now, func() int { return 1 })
	}
	for i := range 5 * echoStep {
		if got := e.returned(strconv.Itoa(i), nil, now); got != (i >= 3*echoStep) {
			t.Fatalf("message %d is remembered: %v", i, got)
		}
	}
}
