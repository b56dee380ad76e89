package stream

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// visit resumes the session of a reader, checks that it gets the payloads, and returns those that it has not acknowledged.
func visit(t *testing.T, b *brokertest.Broker, payloads []string, acknowledges func(i int) bool) (left []string) {
	t.Helper()
	c, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "small"})
	if payloads == nil {
		subscribe(c, "$stream/s")
	}
	var acks []packet.Packet
	for i, want := range payloads {
		m := brokertest.Next[*packet.Publish](c)
		if got := strings.TrimSpace(string(m.Payload)); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
		if acknowledges(i) {
			acks = append(acks, &packet.Puback{PacketID: m.PacketID})
		} else {
			left = append(left, want)
		}
	}
	for _, a := range acks {
		c.Send(a)
	}
	timetest.Sleep(time.Second)
	c.Quiet()
	c.Close()
	synctest.Wait()
	return left
}

func TestOnlyUnacknowledgedMessagesAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, random := start(t, brokertest.Options{Network: brokertest.Pipes()}), rand.New(rand.NewPCG(1, 2))
		pub, due := connect(b, "pub"), visit(t, b, nil, nil)
		for round := range 30 {
			for i := range 20 {
				due = append(due, fmt.Sprint(round, "-", i))
				publish(t, pub, "a="+due[len(due)-1]+strings.Repeat(" ", 10_000)) // several pages
			}
			stop := random.IntN(2 * len(due))
			due = visit(t, b, due, func(i int) bool { return i > 0 && i < stop && random.IntN(4) > 0 })
		}
		if got := b.Admin("stream show"); !strings.Contains(got, `"small" is stuck`) || metricValue(b, "stream_gaps") != 0 {
			t.Error(got)
		}
		b.Admin("stream purge name=s")
		publish(t, pub, "a=new")
		visit(t, b, []string{"new"}, func(int) bool { return true })
		visit(t, b, []string{}, nil)
	})
}

func TestUnacknowledgedMessagesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"max_inflight_messages=0"}})
		pub, due := connect(b, "pub"), visit(t, b, nil, nil)
		for i := range maxUnacked + 2 {
			due = append(due, fmt.Sprint(i))
			publish(t, pub, "a="+due[i])
		}
		for range 3 {
			visit(t, b, due, func(i int) bool { return i == maxUnacked+1 })
		}
	})
}

func TestStuckPositionIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{Network: brokertest.Pipes()})
		good, small := connect(b, "good"), connect(b, "small")
		subscribe(good, "$stream/s")
		subscribe(small, "$stream/s")
		publish(t, connect(b, "pub"), "a/big=12345")
		expect(t, good, "a/big=12345")
		brokertest.Next[*packet.Publish](small)
		timetest.Sleep(5 * stuckAfter)
		if got := b.Admin("stream show"); !strings.Contains(got, "a/big with 5 bytes") || metricValue(b, "stream_stuck") != 1 {
			t.Error(got)
		}
		year := fmt.Sprint(time.Now().Year()) // of the oldest message
		b.Set("stream.s.mountpoint=beta")
		if got := b.Admin("stream show --mountpoint=beta"); !strings.Contains(got, "beta") || strings.Contains(got, "a/big") || strings.Contains(got, year) {
			t.Errorf("the stream's next mountpoint sees:\n%s", got)
		}
	})
}
