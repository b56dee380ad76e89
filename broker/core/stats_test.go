package core_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// checkRow waits until the broker is idle, and compares the only row of a command with FIELD=VALUE pairs.
func checkRow(t *testing.T, b *brokertest.Broker, command string, want ...string) {
	t.Helper()
	synctest.Wait()
	if strings.HasPrefix(command, "session show") {
		for _, w := range want {
			command += " --" + w[:strings.IndexByte(w, '=')]
		}
	}
	var answer struct{ Table []map[string]any }
	text := jsonText(t, b, command)
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&answer); err != nil || len(answer.Table) != 1 {
		t.Fatalf("%s: %s", command, text)
	}
	for _, w := range want {
		name, value, _ := strings.Cut(w, "=")
		if got := fmt.Sprint(answer.Table[0][name]); got != value {
			t.Errorf("%s is %s, want %s", name, got, value)
		}
	}
}

func pairAt(field string, t time.Time) string { return fmt.Sprint(field, "=", t.UnixMilli()) }

func TestSessionStats_ConnectedAndOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const show = "session show --client_id=meter"
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		connect := packet.Connect{ClientID: "meter", KeepAlive: 30, SessionExpiry: 3600, HasSessionExpiry: true,
			Will: &packet.Will{Topic: "gone", Payload: []byte("bye"), QoS: mqtt.AtLeastOnce, Retain: true, Delay: 600}}
		c, _ := b.Connect(connect)
		checkRow(t, b, show, "keep_alive=30", "session_expiry=3600", "session_expires_at=<nil>", "will_topic=gone", "will_payload=bye", "will_qos=1",
			"will_retain=true", "will_delay=600", "cert_subject=<nil>", "messages_sent=0", "ack_time_us=<nil>", "disconnect_reason=<nil>",
			"oldest_message_at=<nil>")
		c.Subscribe(mqtt.AtLeastOnce, "in")
		for range 3 { // more than the machine's counters hold
			c.Publish(packet.Publish{Topic: "out", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 40_000)})
		}
		publisher, _ := b.Connect(packet.Connect{ClientID: "publisher", CleanStart: true})
		sent := time.Now()
		publisher.Publish(packet.Publish{Topic: "in", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 70_000)})
		p := brokertest.Next[*packet.Publish](c)
		<-time.After(2 * time.Second)
		checkRow(t, b, show, pairAt("oldest_message_at", sent), pairAt("unacknowledged_since", sent), pairAt("last_packet_at", sent))
		c.Send(&packet.Puback{PacketID: p.PacketID})
		checkRow(t, b, show, "ack_time_us=2000000", "unacknowledged_since=<nil>", "oldest_message_at=<nil>", "messages_sent=1", "messages_received=3")
		publisher.Close()

		left := time.Now().Add(45 * time.Second)
		<-time.After(time.Minute)
		b.Inject(&mqtt.Message{Topic: "in"})
		checkRow(t, b, show, "is_online=false", "keep_alive=30", "disconnect_reason=keep_alive_timeout", pairAt("disconnected_at", left),
			pairAt("session_expires_at", left.Add(time.Hour)), pairAt("will_due_at", left.Add(10*time.Minute)), "will_topic=gone",
			"messages_sent=1", "messages_received=3", "messages_dropped=1", "ack_time_us=2000000")
		s := b.Registry.Get(mqtt.SessionKey{ClientID: "meter"}).Stats()
		if in, out := s.Counts[session.BytesReceived], s.Counts[session.BytesSent]; in < 120_000 || in > 120_200 || out < 70_000 || out > 70_200 {
			t.Errorf("%d bytes received and %d sent", in, out)
		}

		b.Connect(connect)
		checkRow(t, b, show, "is_online=true", "disconnect_reason=keep_alive_timeout", "messages_received=3")
		connect.CleanStart = true
		b.Connect(connect)
		checkRow(t, b, show, "disconnect_reason=session_taken_over", "messages_received=0")
	})
}

// The reason outlives a clean session.
func TestSessionHistory_Reasons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		for i, x := range []struct {
			end  func(*brokertest.Client)
			want []string
		}{
			{(*brokertest.Client).Close, []string{"reason=connection_closed"}},
			{func(c *brokertest.Client) { c.Send(&packet.Disconnect{}) }, []string{"reason=client_disconnect", "detail="}},
			{func(c *brokertest.Client) {
				c.Send(&packet.Disconnect{Code: mqtt.UnspecifiedError, ReasonString: "low battery"})
			},
				[]string{"reason=client_disconnect", "detail=unspecified_error: low battery"}},
			{func(c *brokertest.Client) { c.Send(&packet.Pingresp{}) }, []string{"reason=protocol_error"}},
			{func(*brokertest.Client) { b.Admin("session disconnect client-id=c") }, []string{"reason=administrative_action"}},
		} {
			c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
			<-time.After(7 * time.Second)
			x.end(c)
			checkRow(t, b, "session history client-id=c", append(x.want, "connected_seconds=7", fmt.Sprint("times=", i+1))...)
		}
		if got := b.Admin("session history --mountpoint=other"); strings.Contains(got, "administrative_action") {
			t.Error(got)
		}
	})
}

func TestSessionStats_OldestMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const show = "session show --client_id=c"
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		connect := packet.Connect{ClientID: "c", SessionExpiry: 1e6, HasSessionExpiry: true, ReceiveMaximum: 1}
		c, _ := b.Connect(connect)
		c.Subscribe(mqtt.AtLeastOnce, "t")
		c.Close()
		<-time.After(time.Hour)
		first := time.Now()
		for range 100 {
			b.Inject(&mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce})
			<-time.After(time.Minute)
		}
		checkRow(t, b, show, pairAt("oldest_message_at", first), "oldest_message_restored=false")
		b.Registry.SpillAll()
		checkRow(t, b, show, pairAt("oldest_message_at", first), "oldest_message_restored=false")

		c, _ = b.Connect(connect)
		for i := 1; i < 90; i++ {
			c.Take()
			synctest.Wait()
			at, known := b.Registry.Get(mqtt.SessionKey{ClientID: "c"}).OldestMessage()
			if early := first.Add(time.Duration(i) * time.Minute).Sub(at); !known || early < 0 || early > 15*time.Minute {
				t.Fatalf("after %d messages the time is early by %v, known: %v", i, early, known)
			}
		}
	})
}

func TestSessionStats_OldestMessageAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := memstore.New()
		var batch store.Batch
		key := mqtt.SessionKey{ClientID: "c"}
		batch.AddSession(&store.Session{Key: key, Expiry: store.Forever, Offline: time.Now(),
			Subscriptions: []mqtt.Subscription{{Filter: "t", QoS: mqtt.AtLeastOnce}}})
		batch.Add(store.Op{Kind: store.Append, Key: key, Entry: store.Entry{Queued: mqtt.Queued{Number: 1,
			Message: &mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce}, Delivery: mqtt.Delivery{QoS: mqtt.AtLeastOnce}}}})
		batch.Submit(st, func(error) {})
		<-time.After(time.Hour)
		b, started := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Store: st}), time.Now()
		for range 2 {
			<-time.After(time.Minute)
			b.Inject(&mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce})
		}
		checkRow(t, b, "session show --client_id=c", pairAt("oldest_message_at", started), "oldest_message_restored=true",
			"session_expiry=-1", "keep_alive=<nil>", "disconnect_reason=<nil>")
	})
}
