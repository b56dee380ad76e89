package hook

import "cmp"

// Growth charges what hooks have put into a message while further hooks are asked about it, which may take long. The caller of the
// chain sets Reserve and Free, and must call End afterwards. The zero value is unlimited. Owned by one goroutine.
type Growth struct {
	// Reserve returns a function that releases the bytes, or nil if the mountpoint has no room for them. It must not block.
	Reserve func(mountpoint string, bytes int) (release func())
	// Free is the number of bytes that need no further charge.
	Free int
	// Release releases the present charge, and is nil if there is none. A caller that has reserved Free sets it.
	Release func()

	refused int
}

// End releases the charge and resets g. If there was no room for some bytes, it returns their number. Not all hooks were asked then, so the
// caller must discard the result of the chain.
func (g *Growth) End() (refused int) {
	if g.Release != nil {
		g.Release()
	}
	refused, *g = g.refused, Growth{}
	return refused
}

// noRoom ends a chain whose Growth was refused.
var noRoom = Verdict{Decision: Deny, Undecided: true, Outage: MemoryOutage, Reason: "the tenant has no memory for what a hook has added to the message"}

// fits reports whether there is room for the parts of a message that hooks have replaced. Each may be nil.
func (g *Growth) fits(mountpoint string, topic *string, payload, properties *[]byte) bool {
	if g.Reserve == nil {
		return true
	}
	n := length(topic) + length(payload) + length(properties)
	if n <= g.Free {
		return true
	}
	if g.Release != nil {
		g.Release()
	}
	g.Release = g.Reserve(mountpoint, n)
	if g.Release == nil {
		g.refused = n
		return false
	}
	g.Free = n
	return true
}

func length[T string | []byte](x *T) int {
	if x == nil {
		return 0
	}
	return len(*x)
}

// Growth returns the Growth of the request, which its changed copies share.
func (p *Publish) Growth() *Growth { return &p.AsSent().growth }

// Growth returns the Growth of the request, which its changed copies share.
func (d *Deliver) Growth() *Growth { return &cmp.Or(d.sent, d).growth }

func (p *Publish) fits(r *PublishResult) bool {
	return p.Growth().fits(p.Message.Mountpoint, r.Topic, r.Payload, r.Properties)
}

func (d *Deliver) fits(r *DeliverResult) bool {
	return d.Growth().fits(d.Message.Mountpoint, r.Topic, r.Payload, r.Properties)
}

func (*Register) fits(*RegisterResult) bool   { return true }
func (*Subscribe) fits(*SubscribeResult) bool { return true }
func (*Unsubscribe) fits([]string) bool       { return true }
