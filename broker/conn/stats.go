package conn

import (
	"errors"
	"io"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
)

// Machine returns the protocol state, for registry.Client.Stats. The caller holds the lock.
func (c *Conn) Machine() *session.Machine { return c.m }

// count adds n to a counter of the client. Called with the lock held.
func (c *Conn) count(k session.Counter, n int) {
	if !c.ended { // afterwards the machine's counters are not read
		n = c.m.Count(k, n)
	}
	if n == 0 {
		return
	}
	if cl := c.client.Load(); cl != nil {
		cl.Count(k, n)
	}
}

// noteDisconnect records why the connection of a registered client ends. Called with the lock held, before c.ended is set.
func (c *Conn) noteDisconnect(now time.Time, reason, detail string) {
	if cl := c.client.Load(); cl != nil && !c.ended {
		cl.Disconnected(now, c.info, c.m, reason, detail)
	}
}

// noteClosed is noteDisconnect for a socket that was closed without a DISCONNECT. err is that of the engine.
func (c *Conn) noteClosed(now time.Time, err error) {
	switch {
	case c.ended:
	case err == nil || errors.Is(err, io.EOF):
		c.noteDisconnect(now, "connection_closed", "")
	default:
		c.noteDisconnect(now, "connection_lost", err.Error())
	}
}

// disconnectDetail returns what a client has said in its DISCONNECT.
func disconnectDetail(p *packet.Disconnect) string {
	if p.Code == mqtt.NormalDisconnection {
		return p.ReasonString
	}
	return strings.TrimSuffix(p.Code.String()+": "+p.ReasonString, ": ")
}
