package graphite

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// Sink sends metrics to a server. One goroutine calls its methods; any goroutine may call
// Disconnect at any time, also twice.
type Sink interface {
	// Connect may take as long as the connect timeout of the target.
	Connect() error
	// SendMetrics writes list and does not keep it. After an error, any part of it may
	// have arrived. It may take as long as a write may take.
	SendMetrics(list []Metric) error
	// Disconnect ends the connection; waiting calls return an error.
	Disconnect() error
}

// Metric is one value at one time.
type Metric struct {
	Name  string
	Value Value
	Time  int64 // Unix seconds
}

// Value is an integer, or a finite floating-point number.
type Value struct {
	bits  uint64
	float bool
}

// Int returns an integer as a Value.
func Int(n int64) Value { return Value{bits: uint64(n)} }

// Float returns a floating-point number as a Value.
func Float(f float64) Value { return Value{math.Float64bits(f), true} }

// Limits of one write.
const (
	// maxDatagram fits into an Ethernet frame with IPv6's and UDP's headers.
	maxDatagram = 1432
	maxWrite    = 32 << 10
	// burst is the number of bytes in datagrams before a pause: a receiver's socket has
	// room for some 200 kB by default, and further datagrams are lost.
	burst      = 64 << 10
	burstPause = 10 * time.Millisecond

	socketBuffer = 64 << 10 // so that unread data stays within resendPoints
)

var (
	errNotConnected = errors.New("not connected")
	errClosed       = errors.New("closed by the peer") // in an orderly way, not by a reset
)

// carbon is the Sink for a carbon over the network.
type carbon struct {
	target *Target
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
	ctx    context.Context
	cancel context.CancelFunc
	lost   chan error // capacity 1: the connection has ended

	conn net.Conn
	buf  []byte
}

func newCarbon(t *Target, dial func(ctx context.Context, network, address string) (net.Conn, error)) *carbon {
	ctx, cancel := context.WithCancel(context.Background())
	return &carbon{target: t, dial: dial, ctx: ctx, cancel: cancel, lost: make(chan error, 1)}
}

// Connect implements Sink. It starts a goroutine that reads. Since carbon never writes,
// a read returns only when the connection ends or, over UDP, when the port is closed.
func (c *carbon) Connect() error {
	network := "tcp"
	if c.target.Protocol == "udp" {
		network = "udp"
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.target.Connect)
	defer cancel()
	conn, err := c.dial(ctx, network, c.target.address())
	if err != nil {
		return err
	}
	if t, ok := conn.(*net.TCPConn); ok {
		_ = t.SetWriteBuffer(socketBuffer)
		boundUnacknowledged(t, resendWindow/2)
	}
	c.conn = conn
	context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	go func() {
		scrap := make([]byte, 256)
		for {
			if _, err := conn.Read(scrap); err != nil {
				if errors.Is(err, io.EOF) {
					err = errClosed
				}
				c.lost <- err
				return
			}
		}
	}()
	return nil
}

// Disconnect implements Sink. The sink cannot be connected again.
func (c *carbon) Disconnect() error {
	c.cancel()
	return nil
}

// SendMetrics implements Sink.
func (c *carbon) SendMetrics(list []Metric) error {
	switch {
	case c.conn == nil:
		return errNotConnected
	case c.target.Protocol == "pickle":
		for len(list) > 0 {
			n := min(len(list), maxBatch)
			if err := c.write(appendPickle(c.buf[:0], list[:n])); err != nil {
				return err
			}
			list = list[n:]
		}
		return nil
	case c.target.Protocol == "udp":
		return c.lines(list, maxDatagram)
	}
	return c.lines(list, maxWrite)
}

// lines writes metrics as text, in whole lines and at most size bytes at a time. A longer
// line is written alone.
func (c *carbon) lines(list []Metric, size int) error {
	b, since := c.buf[:0], 0
	for i := range list {
		before := len(b)
		b = appendLine(b, &list[i])
		if len(b) <= size || before == 0 {
			continue
		}
		if err := c.write(b[:before]); err != nil {
			return err
		}
		b = append(b[:0], b[before:]...)
		since += before
		if size == maxDatagram && since >= burst {
			since = 0
			select {
			case <-time.After(burstPause):
			case <-c.ctx.Done():
			}
		}
	}
	if len(b) == 0 {
		return nil
	}
	return c.write(b)
}

// appendLine appends NAME VALUE TIME and a line feed.
func appendLine(b []byte, m *Metric) []byte {
	b = append(append(b, m.Name...), ' ')
	if m.Value.float {
		b = append(b, metric.FormatValue(math.Float64frombits(m.Value.bits))...)
	} else {
		b = strconv.AppendInt(b, int64(m.Value.bits), 10)
	}
	b = append(b, ' ')
	return append(strconv.AppendInt(b, m.Time, 10), '\n')
}

// write writes b, the buffer of the sink, with the timeout of a write.
func (c *carbon) write(b []byte) error {
	c.buf = b
	_ = c.conn.SetWriteDeadline(time.Now().Add(c.target.Connect))
	_, err := c.conn.Write(b)
	if errors.Is(err, syscall.EPIPE) { // the reader knows how the connection ended
		return <-c.lost
	}
	return err
}
