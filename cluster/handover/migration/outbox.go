package migration

// outbox collects what follows from an event.
type outbox struct {
	self   Node
	linked map[Node]bool
	out    []Effect
}

func (o *outbox) do(s *session, a Action) *Effect {
	if o.out == nil {
		o.out = make([]Effect, 0, 4)
	}
	o.out = append(o.out, Effect{Do: a, Client: s.client})
	return &o.out[len(o.out)-1]
}

func (o *outbox) send(s *session, to Node, x Message) {
	x.Client = s.client
	if to != 0 && (o.linked[to] || x.Type.Logged()) {
		e := o.do(s, Send)
		e.To, e.Message = to, x
	}
}

// save makes an entry.
func (o *outbox) save(s *session, a Action) *Effect {
	e := o.do(s, a)
	e.Record = s.Record
	if s.stage != prepared {
		e.Record.Arrival = nil
	}
	return e
}

func (o *outbox) refuse(s *session, r request) {
	o.send(s, r.from, Message{Type: Refused, ID: r.id})
}

// restart has a node ask again: what it has prepared is out of date.
func (o *outbox) restart(s *session, r request) {
	o.send(s, r.from, Message{Type: Moved, ID: r.id, Node: o.self})
}

// reportPinned tells a node whose request waits that this depends on other nodes.
func (o *outbox) reportPinned(s *session) {
	if s.busy() {
		o.send(s, s.waiting.from, Message{Type: Pinned, ID: s.waiting.id})
	}
}

// withdraw ends what a migration needs at this node before the old owner has agreed to it.
func (o *outbox) withdraw(s *session) {
	if s.stage != asking && s.Next == 0 {
		o.do(s, Withdraw)
	}
	s.stage = asking
}

// drop ends a migration that the old owner has not agreed to.
func (o *outbox) drop(s *session) {
	s.Arrival = nil
	if s.stage == prepared {
		o.save(s, Drop)
	}
	o.withdraw(s)
}

// finish saves the record. It tells earlier owners if no message comes by way of them any longer.
func (o *outbox) finish(s *session) {
	var former []Former
	if len(s.Paths) == 0 {
		former, s.Former, s.Loop = s.Former, nil, 0
	}
	o.save(s, Save)
	for _, f := range former {
		o.send(s, f.Node, Message{Type: Forget, ID: f.ID})
	}
}
