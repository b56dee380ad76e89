package broker

import (
	"os"
	"testing"

	"github.com/lunemq/lunemq/broker/core"
)

// TestLog_Stream: log.console.stream chooses between the two streams of the console.
func TestLog_Stream(t *testing.T) {
	p := Options{Stdout: os.Stdout, Stderr: os.Stderr}
	if p.console(core.LogConfig{Stream: "stdout"}) != os.Stdout || p.console(core.LogConfig{Stream: "stderr"}) != os.Stderr {
		t.Error("the log goes to the other stream")
	}
}
