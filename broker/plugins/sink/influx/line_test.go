package influx

import (
	"testing"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
)

func TestRowsInOneMillisecond(t *testing.T) {
	settings := []string{"url=http://127.0.0.1:1/write", "rows=payload", "time=row as time(s)"}
	e, err := newEncoder(targettest.Config(t, settings...))
	if err != nil {
		t.Fatal(err)
	}
	for victoria, want := range map[bool]int{false: 2, true: 0} {
		e.victoria = victoria
		rows := targettest.Open(t, Driver(), settings...).Rows("t", "[1700000000.0001, 1700000000.0009]")
		if got, valid := target.Encode(nil, rows, e.append); valid != want {
			t.Errorf("VictoriaMetrics = %v: got %q, want %d lines", victoria, got, want)
		}
	}
}

func TestRowsAreCharged(t *testing.T) {
	targettest.ExpectCharged(t, "http://127.0.0.1:1/write", func(c *target.Config) target.Encoder {
		e, err := newEncoder(c)
		if err != nil {
			t.Fatal(err)
		}
		return e.append
	})
}
