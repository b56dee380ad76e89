package load

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

const (
	// maxDials limits the connections that are being made at the same time.
	maxDials = 20
	// sources is the number of loopback addresses that connections are made from, in turns. A
	// single address has too few ports for many short connections.
	sources = 8
)

// parallel calls f for 0 to n-1, at most limit calls at a time, and returns the errors. After the
// first error it starts no further calls.
func parallel(limit, n int, f func(i int) error) error {
	var next atomic.Int64
	var wg sync.WaitGroup
	errs := make([]error, min(n, limit))
	for k := range errs {
		wg.Go(func() {
			for errs[k] == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				errs[k] = f(i)
				if errs[k] != nil {
					next.Store(int64(n))
				}
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// connect makes a connection and returns it with the CONNACK after the broker has accepted it. MQTT
// 5.0 clients ask for a session expiry of an hour if their session is persistent. i chooses the
// broker's address and the local address.
func (o *options) connect(i int, id string) (*client.Conn, *packet.Connack, error) {
	d, to := net.Dialer{Timeout: o.timeout, KeepAlive: -1}, o.brokers.targets[i%len(o.brokers.targets)]
	if to.IP.To4() != nil && to.IP.IsLoopback() {
		d.LocalAddr, d.Control = &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+i%sources))}, choosePortLate
	}
	nc, err := d.Dial("tcp", to.String())
	if err != nil {
		return nil, nil, fmt.Errorf("bench: %s cannot connect: %w", id, err)
	}
	if o.brokers.tls != nil {
		nc = tls.Client(nc, o.brokers.tls)
	}
	c := client.New(nc, o.version)
	c.Timeout = o.timeout
	hello := packet.Connect{Version: o.version, ClientID: id, CleanStart: !o.persistent}
	if o.persistent && o.version >= mqtt.V5 {
		hello.SessionExpiry, hello.HasSessionExpiry = 3600, true
	}
	ack, err := c.Connect(&hello)
	if err == nil && ack.Code.IsError() {
		err = fmt.Errorf("%v", ack.Code)
	}
	if err != nil {
		_ = c.Close()
		return nil, nil, fmt.Errorf("bench: %s was not accepted: %w", id, err)
	}
	return c, ack, nil
}

// subscription returns a SUBSCRIBE.
func (o *options) subscription(filters ...string) *packet.Subscribe {
	s := &packet.Subscribe{PacketID: 1}
	for _, f := range filters {
		s.Topics = append(s.Topics, packet.TopicFilter{Filter: f, QoS: o.qos})
	}
	return s
}

// granted receives the answer to a SUBSCRIBE or UNSUBSCRIBE and returns an error if the broker
// refused it.
func granted(c *client.Conn) error {
	p, err := c.Receive()
	if err != nil {
		return fmt.Errorf("bench: no response to SUBSCRIBE: %w", err)
	}
	switch p := p.(type) {
	case *packet.Suback:
		for _, code := range p.Codes {
			if code.IsError() {
				return fmt.Errorf("bench: a subscription was refused: %v", code)
			}
		}
	case *packet.Unsuback:
	default:
		return fmt.Errorf("bench: expected SUBACK, got %v", p.Type())
	}
	return nil
}

// subscribed makes a connection with one subscription.
func (o *options) subscribed(i int, id, filter string) (*client.Conn, error) {
	c, _, err := o.connect(i, id)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(c.Send(o.subscription(filter)), granted(c)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// runConnect measures clients that connect and disconnect at once.
func runConnect(o *options) (Report, error) {
	var mu sync.Mutex
	lat := newHistogram() // guarded by mu
	var stop atomic.Bool
	failed := make(chan error, 1)
	go func() {
		failed <- parallel(maxDials, maxDials, func(place int) error {
			for i := place; !stop.Load(); i += maxDials {
				began := time.Now()
				c, _, err := o.connect(i, fmt.Sprintf("%s-c%d", o.prefix, i))
				if err != nil {
					stop.Store(true)
					return err
				}
				took := time.Since(began)
				_, _ = c.Send(&packet.Disconnect{}), c.Close()
				mu.Lock()
				lat.record(int64(took))
				mu.Unlock()
			}
			return nil
		})
	}()
	time.Sleep(o.warmup())
	mu.Lock()
	lat.Reset()
	mu.Unlock()
	m := &meter{pids: o.brokers.pids}
	p := m.span(func() uint64 {
		time.Sleep(o.duration)
		mu.Lock()
		defer mu.Unlock()
		for lat.TotalCount() == 0 && !stop.Load() { // a broker may take longer for one client
			mu.Unlock()
			time.Sleep(time.Millisecond)
			mu.Lock()
		}
		return uint64(lat.TotalCount())
	})
	stop.Store(true)
	err := <-failed
	return newReport(m, p, lat), errors.Join(err, m.err)
}

// runIdle makes connections with one subscription each and measures what they cost while no
// messages are sent. With --count 0 it measures the broker without connections.
func runIdle(o *options) (Report, error) {
	m, conns := &meter{pids: o.brokers.pids}, make([]*client.Conn, o.count)
	before := m.anonymousRSS()
	made := m.span(func() uint64 {
		m.fail(parallel(maxDials, o.count, func(i int) (err error) {
			conns[i], err = o.subscribed(i, fmt.Sprintf("%s-i%d", o.prefix, i), fmt.Sprintf("%s/i/%d", o.prefix, i))
			return err
		}))
		return uint64(o.count)
	})
	time.Sleep(o.pause)
	watch := o.duration
	if o.count == 0 { // a broker without connections wakes up every few seconds only
		watch = max(watch, 5*time.Second)
	}
	p := m.span(func() uint64 {
		time.Sleep(watch)
		return 0
	})
	r := newReport(m, made, newHistogram())
	if o.count > 0 {
		r["resident per connection"] = (m.anonymousRSS() - before) / 1024 / float64(o.count)
	}
	r["wake-ups"] = float64(p.used.switches) / p.took.Seconds()
	r["idle CPU"] = float64(p.used.cpu) / 1e6 / p.took.Seconds()
	if m.err != nil {
		return nil, m.err
	}
	return r, parallel(maxDials, o.count, func(i int) error { // all are still connected
		defer conns[i].Close()
		if err := conns[i].Send(&packet.Pingreq{}); err != nil {
			return err
		}
		_, err := conns[i].Receive()
		return err
	})
}
