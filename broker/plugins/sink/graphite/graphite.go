package graphite

import (
	"context"
	"io"
	"net"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for graphite URLs.
func Driver() target.Driver {
	return target.Driver{Name: "graphite", Example: "graphite://HOST:2003", New: newServer,
		Settings: []string{"metric", "tag", "time", "max_ahead", "max_age"},
		Accepts:  func(c *target.Config) bool { return c.URL.Scheme() == "graphite" }}
}

// After a reconnect, the batches of the last replayWindow before the last write are repeated, up to maxReplay bytes.
const (
	replayWindow = 10 * time.Second
	maxReplay    = 32 << 20
)

// server implements target.Target.
type server struct {
	config *target.Config
	lines  *encoder

	conn   net.Conn      // nil while it is disconnected
	closed chan struct{} // is closed when conn has ended

	recent      []batch
	recentBytes int
	memory      *ledger.Hold // of recent
}

// batch is the lines of one write.
type batch struct {
	lines []byte
	sent  time.Time
}

func newServer(c *target.Config) (target.Target, error) {
	if u := c.URL.Parsed(); len(c.URL.Hosts(0)) != 1 || len(u.Path) > 1 || u.RawQuery != "" || u.User != nil {
		return nil, c.Errorf("url", "write graphite://HOST:PORT, and put a prefix into "+c.Key("metric"), "a Graphite URL has one host and nothing else")
	}
	lines, err := newEncoder(c)
	return &server{config: c, lines: lines}, err
}

func (s *server) Connect(ctx context.Context) error {
	if s.conn != nil {
		select {
		case <-s.closed:
			s.Close()
		default:
			return nil
		}
	}
	conn, err := s.config.Dial(ctx, s.config.URL.Hosts(2003)[0])
	if err != nil {
		return err
	}
	closed := make(chan struct{})
	s.conn, s.closed = conn, closed
	go func() { // the server sends nothing, so this returns when the connection ends
		_, _ = io.Copy(io.Discard, conn)
		close(closed)
	}()
	for i := range s.recent {
		if err := s.send(ctx, s.recent[i].lines); err != nil {
			return err
		}
		s.recent[i].sent = time.Now() // this connection may fail, too
	}
	return nil
}

func (s *server) Write(ctx context.Context, records []*target.Record) error {
	lines, valid := target.Encode(nil, records, s.lines.append)
	if valid == 0 {
		return nil
	}
	if err := s.send(ctx, lines); err != nil {
		return err
	}
	s.keep(slices.Clone(lines)) // rejected records may have left much capacity
	return nil
}

// keep adds lines to recent, and forgets the oldest ones as far as necessary.
func (s *server) keep(lines []byte) {
	size := len(lines)
	for len(s.recent) > 0 && (time.Since(s.recent[0].sent) > replayWindow || s.recentBytes+size > maxReplay || s.memory.Reserve(int64(size)) != nil) {
		s.recentBytes -= len(s.recent[0].lines)
		s.memory.Release(int64(len(s.recent[0].lines)))
		s.recent[0] = batch{}
		s.recent = s.recent[1:]
	}
	if len(s.recent) == 0 { // the last batch is always kept
		s.memory.Charge(int64(size))
	}
	s.recent, s.recentBytes = append(s.recent, batch{lines, time.Now()}), s.recentBytes+size
}

// SetMemory implements target.Replayer.
func (s *server) SetMemory(h *ledger.Hold) { s.memory = h }

// Preview implements target.Previewer.
func (s *server) Preview(_ context.Context, rows []*target.Record) ([]string, error) {
	return target.Preview(rows, s.lines.append), nil
}

func (s *server) send(ctx context.Context, lines []byte) error {
	conn := s.conn
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	_, err := conn.Write(lines)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		s.Close()
		return s.config.Unreachable(err)
	}
	return nil
}

func (s *server) Close() {
	if s.conn != nil {
		_ = s.conn.Close()
		<-s.closed
		s.conn = nil
	}
}

// Warnings implements target.Warner.
func (s *server) Warnings() []*target.Error {
	if !s.config.Time.IsZero() && s.config.MaxAge == 0 {
		return []*target.Error{s.config.Errorf("max_age", "set it to the retention of the server",
			"timestamps come from the messages, and Graphite silently drops points that are older than its retention")}
	}
	return nil
}
