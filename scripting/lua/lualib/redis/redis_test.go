package redis

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

func TestReplyCost(t *testing.T) {
	for reply, want := range map[string]int64{
		"$1000\r\n":                 1000 + costElement, // known before the string arrives
		"*1000\r\n":                 1001 * costElement,
		"$-1\r\n*-1\r\n:1000\r\n":   0,
		"-ERR $1000\r\n":            0,
		"$7\r\n$1000\r\n\r\n$3\r\n": 10 + 2*costElement, // content is not parsed
	} {
		var whole, pieces replyCost
		got, sum := whole.of([]byte(reply)), int64(0)
		for i := range len(reply) {
			sum += pieces.of([]byte{reply[i]})
		}
		if got != sum || got < want || got > want+int64(len(reply)) {
			t.Errorf("%q costs %d, or %d in pieces; want %d and its headers", reply, got, sum, want)
		}
	}
}

func TestSplit(t *testing.T) {
	for _, tt := range []struct {
		command       string
		literal, more bool
		want          string
	}{
		{"get x", true, false, "[get x]"},
		{"  set  a b  ", true, false, "[set a b]"},
		{"get", false, true, "[get]"},
		{"get x", false, false, "[get x]"},
		{"get x y z", false, false, "[get x y z]"}, // one key with blanks
		{"get x ", false, false, "[get x ]"},
		{"set k", false, true, "[set k]"},
		{"set k v EX 1", false, false, "refused"},
		{"set k EX", false, true, "refused"},
		{"get x y", false, true, "refused"},
		{" get x", false, false, "refused"},
		{"", true, false, "refused"},
		{"  ", false, false, "refused"},
	} {
		args, err := split(tt.command, tt.literal, tt.more)
		got := fmt.Sprint(args)
		if err != nil {
			got = "refused"
		}
		// A command built at run time passes each argument as one, whatever characters it has.
		if got != tt.want || !tt.literal && len(args) > 2 {
			t.Errorf("%q %t %t: got %s, want %s", tt.command, tt.literal, tt.more, got, tt.want)
		}
	}
}

// TestFlatten: numbers are sent as tostring writes them.
func TestFlatten(t *testing.T) {
	s := sandbox.New(sandbox.Options{})
	defer s.Close()
	if got, want := fmt.Sprint(flatten(s.L, s, nil, 1700000000.5)), "[1700000000.5]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A dial that is skipped returns the same error value as the last real one.
func TestOpen_BacksOffAfterFailedDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, err := open(options{host: "127.0.0.1", port: 1, size: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer pool.Close()
		dialError := func() *net.OpError {
			_, err := pool.do(t.Context(), []any{"PING"})
			op, ok := errors.AsType[*net.OpError](err)
			if !ok {
				t.Fatalf("got %v, want a dial error", err)
			}
			return op
		}
		first := dialError()
		if dialError() != first {
			t.Error("the server was dialed again during the back-off")
		}
		<-time.After(time.Second)
		if dialError() == first {
			t.Error("the server was not dialed again after the back-off")
		}
	})
}
