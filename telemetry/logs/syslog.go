package logs

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/conf/tlsconfig"
)

// Syslog is the address of a syslog server and the form of its messages.
type Syslog struct {
	Host     string // "" = this machine, through /dev/log
	Port     int
	Protocol string // udp, tcp, tls
	CAFile   string // for tls; "" = the system's CAs
	RFC5424  bool   // else RFC 3164
	Facility string
	App      string
}

// Facilities are the names of syslog's facilities, by their numbers.
var Facilities = []string{"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp",
	"ntp", "audit", "alert", "clock", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}

// Bounds of sending: how many lines may wait for a server, the longest one in bytes, and
// how long the sender waits before it tries again.
const (
	syslogQueueSize  = 10_000
	syslogQueueBytes = 4 << 20
	syslogMaxLine    = 8 << 10
	syslogRetry      = 5 * time.Second
	syslogTimeout    = 10 * time.Second
)

// Sender sends events to a syslog server. Lines are dropped when its queue is full, and the
// next line has their number. Safe for concurrent use.
type Sender struct {
	slog.Handler
	syslog Syslog
	tls    *tls.Config
	host   string
	out    chan []byte
	queued atomic.Int64 // bytes of memory in out
	lost   atomic.Int64
	stop   chan struct{}   // closed by Close: no further attempts
	ctx    context.Context // ends a second later
	end    context.CancelFunc
	done   chan struct{}

	reports    atomic.Pointer[slog.Logger] // nil before ReportTo
	down       bool                        // state and time of the last report; used by run only
	reportedAt time.Time
}

// NewSender starts a Sender. It fails if the CA file cannot be read.
func NewSender(s Syslog) (*Sender, error) {
	x := &Sender{syslog: s, out: make(chan []byte, syslogQueueSize), stop: make(chan struct{}), done: make(chan struct{})}
	x.ctx, x.end = context.WithCancel(context.Background())
	x.host, _ = os.Hostname()
	if x.host == "" {
		x.host = "-"
	}
	if s.Protocol == "tls" {
		var err error
		if x.tls, err = (tlsconfig.Client{ServerName: s.Host, CAFile: s.CAFile}).Config(); err != nil {
			return nil, err
		}
	}
	x.Handler = newLines(func(r *slog.Record, rest []byte) {
		if x.queued.Load() >= syslogQueueBytes {
			x.lost.Add(1)
			return
		}
		lost := x.lost.Load()
		line := x.line(r, rest, lost)
		select {
		case x.out <- line:
			x.queued.Add(int64(cap(line)))
			x.lost.Add(-lost)
		default:
			x.lost.Add(1)
		}
	})
	go x.run()
	return x, nil
}

// Close sends the waiting lines for at most a second.
func (s *Sender) Close() {
	close(s.stop)
	select {
	case <-s.done:
	case <-time.After(time.Second):
	}
	s.end()
}

// ReportTo sets the log for a line when the server cannot be reached, and another when it can
// be reached again. The log may send to s, too.
func (s *Sender) ReportTo(log *slog.Logger) { s.reports.Store(log) }

// reportState logs whether the server can be reached, at most once a minute: the line is sent to
// the server, too, and must not fill its log when the connection fails often. With UDP the
// return of the server is not noticed. Called by run.
func (s *Sender) reportState(err error) {
	log := s.reports.Load()
	if log == nil || s.down == (err != nil) || time.Since(s.reportedAt) < time.Minute || err == nil && s.syslog.Host != "" &&
		s.syslog.Protocol == "udp" {
		return
	}
	s.down, s.reportedAt = err != nil, time.Now()
	if s.down {
		log.Warn("cannot send to the syslog server: lines are buffered, and dropped when the buffer is full", "host", s.syslog.Host, "port", s.syslog.Port, "protocol", s.syslog.Protocol, "err", err)
		return
	}
	log.Info("sending to the syslog server again", "host", s.syslog.Host)
}

// severity is syslog's number for a level: 0 is an emergency, 7 for debugging.
func severity(l slog.Level) int {
	n := 7
	for i, s := range severities {
		if l >= s.level {
			n = 7 - i
		}
	}
	return n
}

// line returns one message.
//
// Spec: RFC 5424 §6; RFC 3164 §4.1.
func (s *Sender) line(r *slog.Record, rest []byte, lost int64) []byte {
	pri := 8*max(0, slices.Index(Facilities, s.syslog.Facility)) + severity(r.Level)
	text := r.Message
	if len(rest) > 0 {
		text += " " + string(rest)
	}
	if lost > 0 {
		text += fmt.Sprintf(" lines_lost_before=%d", lost)
	}
	text = strings.ReplaceAll(text, "\n", " ")
	var b []byte
	if s.syslog.RFC5424 {
		b = fmt.Appendf(nil, "<%d>1 %s %s %s %d - - %s", pri, r.Time.UTC().Format("2006-01-02T15:04:05.000000Z"), s.host, s.syslog.App, os.Getpid(), text)
	} else {
		b = fmt.Appendf(nil, "<%d>%s %s %s[%d]: %s", pri, r.Time.Format(time.Stamp), s.host, s.syslog.App, os.Getpid(), text)
	}
	return b[:min(len(b), syslogMaxLine)]
}

// frame adds the end or the length of a message if the transport has no boundaries.
//
// Spec: RFC 6587 §3.4.
func (s *Sender) frame(p []byte) []byte {
	switch {
	case s.syslog.Host == "" || s.syslog.Protocol == "udp":
		return p
	case s.syslog.RFC5424:
		return append(fmt.Appendf(nil, "%d ", len(p)), p...)
	}
	return append(p, '\n')
}

func (s *Sender) dial() (net.Conn, error) {
	d := &net.Dialer{Timeout: syslogTimeout}
	address := net.JoinHostPort(s.syslog.Host, fmt.Sprint(s.syslog.Port))
	switch {
	case s.syslog.Host == "":
		return d.DialContext(s.ctx, "unixgram", "/dev/log")
	case s.syslog.Protocol == "tls":
		return (&tls.Dialer{NetDialer: d, Config: s.tls}).DialContext(s.ctx, "tcp", address)
	}
	return d.DialContext(s.ctx, s.syslog.Protocol, address)
}

func (s *Sender) run() {
	var c net.Conn
	defer close(s.done)
	defer func() {
		if c != nil {
			c.Close()
		}
	}()
	for {
		var p []byte
		select {
		case p = <-s.out:
		case <-s.stop:
			select {
			case p = <-s.out:
			default:
				return
			}
		}
		s.queued.Add(-int64(cap(p)))
		for p = s.frame(p); !s.send(&c, p); {
			select {
			case <-time.After(syslogRetry):
			case <-s.stop:
				return
			}
		}
	}
}

// send writes one message through a connection, a new one if there is none.
func (s *Sender) send(c *net.Conn, p []byte) (sent bool) {
	if *c == nil {
		n, err := s.dial()
		if err != nil {
			s.reportState(err)
			return false
		}
		*c = n
	}
	_ = (*c).SetWriteDeadline(time.Now().Add(syslogTimeout))
	if _, err := (*c).Write(p); err != nil {
		s.reportState(err)
		(*c).Close()
		*c = nil
		return false
	}
	s.reportState(nil)
	return true
}
