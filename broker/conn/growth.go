package conn

import (
	"context"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// freeGrowth is the hook.Growth.Free, in bytes, that the charge for a worker covers.
const freeGrowth = workerBytes / 2

// growthGate limits the hook.Growth of tenants for one hook.
type growthGate struct {
	fair.Gate
	reserve func(mountpoint string, bytes int) (release func()) // TryEnter; a method value for each message would be allocated
}

// openGrowth opens the pool of the gates. Publishers have a gate of their own, because they are refused while others wait in it.
func (s *Server) openGrowth(l *ledger.Ledger) {
	pool := l.Pool(ledger.Budget{Name: "hook_results", Resource: ledger.Memory, Limit: s.partOfMemory(16)})
	for _, g := range []*growthGate{&s.publishGrowth, &s.deliverGrowth} {
		g.Pool, g.reserve = fair.All(pool), g.TryEnter
	}
}

// await sets the hook.Growth of a delivery, after it has waited for room for a result of the given bytes. It fails if the client leaves first.
func (g *growthGate) await(ctx context.Context, d *hook.Deliver, bytes int) (err error) {
	growth := hook.Growth{Reserve: g.reserve, Free: bytes}
	if bytes > freeGrowth {
		growth.Release, err = g.Enter(d.Client.WaitContext(ctx), d.Message.Mountpoint, func() int64 { return int64(bytes) })
	}
	*d.Growth() = growth
	return err
}

// noRoomToGrow refuses a message whose hook.Growth was refused.
var noRoomToGrow = hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, Outage: hook.MemoryOutage,
	Reason: "the tenant's enlarged messages that wait for further hooks or for their turn take its share of memory (see ledger show pool=hook_results); " +
		"publish more slowly, or raise memory_limit"}

// enterGrowth charges what hooks have added to a message that had before bytes, which may then wait for a turn, a stamp or a commit.
// It returns nil if the tenant has no room for that.
func (s *Server) enterGrowth(mountpoint string, before, after int) (leave func()) {
	if after-before <= freeGrowth || s.Tenants.Of(mountpoint) == nil {
		return func() {}
	}
	return s.publishGrowth.TryEnter(mountpoint, after-before)
}

// holdGrowth is enterGrowth until the connection has finished its present packets. Called without the lock, while it handles one.
func (c *Conn) holdGrowth(before, after int) bool {
	if after-before <= freeGrowth {
		return true
	}
	leave := c.srv.enterGrowth(c.info.Key.Mountpoint, before, after)
	if leave == nil {
		return false
	}
	defer c.unlock(c.lock())
	if c.Idle(leave) {
		leave()
	}
	return true
}

// holdWillGrowth is holdGrowth for a will as it was sent and as hooks have left it.
func (c *Conn) holdWillGrowth(sent *packet.Will, m *mqtt.Message) bool {
	return c.holdGrowth(len(sent.Topic)+len(sent.Payload)+len(sent.Properties), len(m.Topic)+len(m.Payload)+len(m.Properties))
}

// limitGrowth applies the limits of a tenant's input to what hooks add to a message. It returns a refusal, or mod with the pause of the client.
// A will is exempt: its session is charged with it, and it is authorized again after it has been enlarged.
func (s *Server) limitGrowth(q *hook.Publish, mod *hook.PublishResult) (_ *hook.PublishResult, refusal *hook.Verdict) {
	m := q.Message
	if q.Will || mod.Topic == nil && mod.Payload == nil && mod.Properties == nil || s.Tenants.Of(m.Mountpoint) == nil {
		return mod, nil
	}
	now, changed := time.Now(), *m
	mod.Apply(now, &changed)
	grown := changed.Size() - m.Size()
	_, limit := s.Pressure.Memory()
	if grown <= minPacedInput || limit <= 0 {
		return mod, nil
	}
	if most := s.TenantMessageSize(m.Mountpoint); int64(changed.Size()) > 2*max(most, int64(m.Size())) { // an in-process client may send more
		return nil, &hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, AboveLimit: true, Reason: fmt.Sprintf(
			"a hook has enlarged the message to %d bytes, more than twice the %d that follow from memory_limit for a tenant", changed.Size(), most)}
	}
	wait, ok := s.Tenants.Pacer(m.Mountpoint).PaceGrowth(now, grown, limit)
	if !ok {
		return nil, &hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, Outage: hook.MemoryOutage,
			Reason: "hooks enlarge the tenant's messages faster than memory_limit permits; publish more slowly, or raise the limit"}
	}
	s.Pressure.AddReceived(grown)
	paced := *mod // it may be cached
	paced.Throttle = max(paced.Throttle, wait)
	return &paced, nil
}
