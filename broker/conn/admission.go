package conn

import (
	"context"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Admission holds logins back while a node that starts fetches the shared records, since it might otherwise admit a
// user who was deleted while it was away. A nil Admission is open. Safe for concurrent use.
type Admission struct {
	opened <-chan struct{}
	open   func()
	blank  func() bool
}

// NewAdmission returns a closed Admission. blank is shared.Replica.Blank.
func NewAdmission(blank func() bool) *Admission {
	c := make(chan struct{})
	return &Admission{c, sync.OnceFunc(func() { close(c) }), blank}
}

// Blank reports whether the node has none of its cluster's shared records. It cannot tell then what was deleted or revoked.
func (a *Admission) Blank() bool { return a != nil && a.blank() }

// Open lets all logins proceed.
func (a *Admission) Open() {
	if a != nil {
		a.open()
	}
}

// Opened reports whether logins may proceed.
func (a *Admission) Opened() bool {
	if a == nil {
		return true
	}
	select {
	case <-a.opened:
		return true
	default:
		return false
	}
}

// Wait waits until logins may proceed, or returns the error of ctx.
func (a *Admission) Wait(ctx context.Context) error {
	if a.Opened() {
		return nil
	}
	select {
	case <-a.opened:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// knowsTenant reports whether the node can tell if a client belongs to a tenant. The Admission may have been opened without any records.
func (s *Server) knowsTenant(d *Listener, c *hook.Client) bool {
	return c.Key.Mountpoint == "" || d.InProcess || !s.Admission.Blank()
}

var tenantsUnknown = hook.Verdict{Decision: hook.Deny, Outage: hook.ClusterOutage, Reason: "this node has not received the cluster's shared " +
	"records yet, so it cannot tell whether the client's mountpoint is a tenant; start the other nodes"}

// admissionPoll is the time between two checks whether a client that waits for the Admission has left.
const admissionPoll = 200 * time.Millisecond

// awaitAdmission calls connect again on a worker when the Admission is open, unless the client has left.
func (in *reader) awaitAdmission(p *packet.Connect) {
	in.runOnWorker(func(time.Time) {
		for !in.conn.gone() {
			ctx, cancel := context.WithTimeout(context.Background(), admissionPoll)
			err := in.conn.srv.Admission.Wait(ctx)
			cancel()
			if err == nil {
				in.chain = in.conn.listener.Chain() // the records may have enabled plugins
				in.connect(time.Now(), p)
				return
			}
		}
	})
}
