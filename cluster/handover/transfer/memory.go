package transfer

import (
	"context"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

// Copies is about how many times data is in memory while a node encodes and sends it, or decodes and commits it.
const Copies = 4

// A page with a large message can have any size. A tenant receives largePages of more than largePage bytes at a time, from all nodes.
const (
	largePage  = 2 * defaultPageSize
	largePages = 2
)

// TenantPool returns a pool with a fraction of memory_limit, in which only tenants are charged.
func TenantPool(n *local.Node, name string, divisor int64) fair.Pool {
	pool := n.MemoryPool(name, divisor)
	return func(mountpoint string) *ledger.Hold {
		if n.Registry.Tenants.Of(mountpoint) == nil {
			return nil
		}
		return pool.Hold(ledger.Mountpoint(mountpoint))
	}
}

// SetPool sets the pool for the pages of tenants. It is called before links open.
func (t *Transfers) SetPool(p fair.Pool) { t.sending.Pool = p }

// ReadToSend is Read for a page that goes to another node. It waits until the tenant of a mountpoint has room for the page, or sends no
// other. Unless it returns an error, the caller calls Page.Release, or returns the page from a Holder.
func (t *Transfers) ReadToSend(ctx context.Context, mountpoint string, key mqtt.SessionKey, after, upTo uint64) (p *Page, err error) {
	leave, canceled := t.sending.Enter(ctx, mountpoint, func() int64 { // in the tenant's turn, so only one page waits in memory
		p, err = t.Read(key, after, upTo)
		return Copies * int64(p.Entries.Size())
	})
	if canceled != nil {
		return nil, canceled
	}
	if p == nil { // there is no tenant
		p, err = t.Read(key, after, upTo)
	}
	if err != nil {
		leave()
		return nil, err
	}
	p.release = leave
	return p, nil
}

// Release ends the charge of ReadToSend, if the page has one.
func (p *Page) Release() {
	if p.release != nil {
		p.release()
		p.release = nil
	}
}

// Send is Each with ReadToSend, for the queue of a session.
func (t *Transfers) Send(ctx context.Context, key mqtt.SessionKey, after, upTo uint64, send func(p *Page) error) error {
	return eachPage(after, upTo, func(after uint64) (*Page, error) { return t.ReadToSend(ctx, key.Mountpoint, key, after, upTo) }, send)
}

// Receive is call.Calls.Call for an answer with a page in each part. The tenant of the lane is charged until commit returns.
func (t *Transfers) Receive(ctx context.Context, from Lane, m call.Method, request []byte, commit func(part []byte) error) error {
	in := t.incoming(from)
	defer in.reset()
	return t.calls.CallInPieces(ctx, from.Node, m, request, func(piece []byte, last bool) error {
		if err := in.add(ctx, piece); err != nil || !last {
			return err
		}
		defer in.reset()
		return commit(in.data)
	})
}

// incoming is an encoded page that is being received.
type incoming struct {
	data    []byte
	memory  *ledger.Hold // nil outside a tenant
	slots   *fair.Slots
	endTurn func() // nil unless the page has one of the slots
}

func (t *Transfers) incoming(from Lane) *incoming {
	return &incoming{memory: t.sending.Pool.Hold(from.Mountpoint), slots: &t.receiving}
}

// add appends a piece. If that makes a tenant's page large, it waits for a slot, and so does the sender.
func (in *incoming) add(ctx context.Context, piece []byte) (err error) {
	in.memory.Charge(Copies * int64(len(piece)))
	in.data = append(in.data, piece...)
	if in.memory != nil && in.endTurn == nil && len(in.data) > largePage {
		in.endTurn, err = in.slots.Take(ctx, fair.Tenant(in.memory), largePages)
	}
	return err
}

// reset releases the page, and prepares for the next one.
func (in *incoming) reset() {
	in.memory.Close()
	if in.endTurn != nil {
		in.endTurn()
	}
	in.data, in.endTurn = nil, nil
}
