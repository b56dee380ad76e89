package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// spawn starts a new client every few bursts.
func (w *world) spawn(prefix string, bursts int, run func(*client)) {
	w.clients.Go(func() {
		for r, i := w.rand(prefix), 0; w.awaitBurst(r, bursts); i++ {
			w.clients.Go(func() { run(w.newClient(fmt.Sprint(prefix, i))) })
		}
	})
}

// wills starts clients with wills.
func (w *world) wills() {
	w.topics = append(w.topics, "t/will")
	w.checks = append(w.checks, func() {
		w.history.Add(history.Event{Kind: history.Mourned})
		if !slices.Contains(w.plan.Faults, "clock") {
			return
		}
		// Like the expiry of sessions, delayed wills wait after a clock was set back.
		for late := time.Now().Add(2 * maxSkew); history.Wills(w.history.Events()) != nil && time.Now().Before(late); {
			time.Sleep(5 * time.Second)
		}
	})
	w.spawn("will", 1, (*client).leaveWill)
	for i := range 6 {
		c := w.newClient(fmt.Sprint("restarting", i))
		c.expiry = pick[uint32](c.rand, 0, neverExpires)
		w.setup.Add(1)
		w.clients.Go(c.restartWithWill)
	}
}

// restartWithWill stays connected with a will. Soon after a fault has begun it makes a clean start, and publishes a message.
func (c *client) restartWithWill() {
	w := c.w
	connect := func() {
		for {
			will := &packet.Will{Topic: "t/will", QoS: mqtt.ExactlyOnce, Payload: w.newMessage()}
			if _, err := c.connect(packet.Connect{CleanStart: true, Will: will}, patience); err == nil {
				return
			}
			time.Sleep(time.Second)
		}
	}
	connect()
	w.setup.Done()
	for !w.over.Load() {
		if c.receive(w.burst(c.rand, 1), ignore) && !w.surge() {
			continue
		}
		time.Sleep(upTo(c.rand, pick(c.rand, burstLength, time.Second, 8*time.Second)))
		old := c.conn
		if c.rand.IntN(2) == 0 {
			c.drop()
		}
		connect()
		_ = old.Close()
		p := &publisher{client: c, routes: []route{to("t/will")}}
		p.send()
		for open := true; open && len(p.open) > 0; {
			open = p.receive(time.Now().Add(burstLength), p.handle)
		}
	}
	c.drop()
}

// leaveWill connects with a will, and ends that connection in one of the possible ways.
func (c *client) leaveWill() {
	w := c.w
	// A client that returns has a delay that never ends, or none. One that stays away has a short one, or none.
	returns, takesOver := c.rand.IntN(3) > 0, c.rand.IntN(4) > 0
	will := &packet.Will{Topic: "t/will", QoS: mqtt.ExactlyOnce, Payload: w.newMessage(), Delay: pick[uint32](c.rand, 0, 0, 0, 2)}
	if returns && will.Delay > 0 {
		will.Delay, takesOver = uint32(4*maxSkew.Seconds()), false // a clock that is set ahead must not end it
	}
	if _, err := c.connect(packet.Connect{Will: will}, patience); err != nil {
		return
	}
	open := c.receive(w.burst(c.rand, pick(c.rand, 4, 25)), ignore)
	switch {
	case open && returns && takesOver:
		second := *c
		if _, err := second.connect(packet.Connect{}, patience); err == nil {
			defer second.close()
		}
		c.receive(w.burst(c.rand, 2), ignore)
		c.drop()
	case open && c.rand.IntN(3) == 0:
		c.disconnect()
	case returns:
		c.drop()
		c.reconnect(packet.Connect{})
		c.close()
		if w.active() {
			c.leaveWill()
		}
	default:
		c.drop()
	}
}

// disconnect ends the connection with DISCONNECT.
func (c *client) disconnect() {
	_ = c.conn.Send(&packet.Disconnect{})
	c.receive(time.Now().Add(patience), ignore)
	c.add(history.Event{Kind: history.Left})
	_ = c.conn.Close()
	c.conn = nil
}

// sessionExpiry is the expiry interval in the workload expiry.
const sessionExpiry = 7 * time.Second

// expiry checks that a session does not expire early, and that it does in the end.
func (w *world) expiry() {
	w.routes = append(w.routes, to("t/expiring"))
	skewed := slices.Contains(w.plan.Faults, "clock")
	gone := make(chan *client, 1000)
	w.spawn("expiring", 8, func(c *client) {
		c.expiry = uint32(sessionExpiry / time.Second)
		began := time.Now()
		c.reconnect(packet.Connect{})
		_ = c.conn.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "t/expiring", QoS: mqtt.AtLeastOnce}}})
		c.receive(w.burst(c.rand, 2), ignore)
		c.close()
		time.Sleep(time.Until(w.burst(c.rand, 10)))
		present := c.reconnect(packet.Connect{})
		if !present && time.Since(began) < sessionExpiry && !skewed {
			w.report.addFindings(history.Finding{Rule: Expiry, Client: c.id, Text: "the session of " + c.id + " has ended early"})
		}
		c.close()
		gone <- c
	})
	w.checks = append(w.checks, func() {
		if skewed {
			time.Sleep(200 * time.Second)
		}
		for len(gone) > 0 {
			c := <-gone
			if present, err := c.connect(packet.Connect{}, patience); present || err != nil {
				w.report.addFindings(history.Finding{Rule: Expiry, Client: c.id, Text: fmt.Sprintf("the session of %s has not expired (error: %v)", c.id, err)})
			}
		}
	})
}
