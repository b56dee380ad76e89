package bridge

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func TestWire_SlowReaderDoesNotProlongTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		go func() {
			for part := make([]byte, maxKeptBuffer); ; <-time.After(600 * time.Millisecond) {
				if _, err := io.ReadFull(there, part); err != nil {
					return
				}
			}
		}()
		w, began := newWire(here, mqtt.V5), time.Now()
		w.send(&packet.Publish{Topic: "t", Payload: make([]byte, 20*maxKeptBuffer)})
		w.hurry()
		if err := w.flush(); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		_ = here.Close()
		<-time.After(time.Second)
	})
}
