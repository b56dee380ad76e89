package migration

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

const client = "c"

// message is what a node publishes for the client.
type message struct {
	origin, number, topic uint8
	place                 uint64 // its number in a queue
}

// wants are a session's subscriptions.
type wants struct {
	topics     uint8
	generation uint8 // how often the session had begun anew
}

// claim says which node has the session. The greatest number counts.
type claim struct{ number, owner uint8 }

// announced is the Body of an Announce.
type announced struct {
	wants wants
	claim claim
}

// item is on its way between two nodes: a message of the machine, or one for the client, by way of by if another
// node has passed it on.
type item struct {
	control *Message
	message message
	by      Former
	gone    bool  // the sender has withdrawn the session's subscriptions
	wants   wants // or has new ones
}

// lane returns the part of a link that an item takes.
func (i *item) lane() int {
	if i.gone || i.wants.topics != 0 || i.control != nil && !i.control.Type.Logged() {
		return 0
	}
	return 1
}

// node is one machine with its disk.
type node struct {
	m       *Machine
	up      bool
	conn    bool // the client is served
	waiting bool // the client waits for CONNACK
	clean   bool // and wants a clean start
	timer   bool
	marks   []mark
	// unnumbered is how many messages were in the queue when another node asked for the session, or -1. A queue on disk
	// has no numbers, and those in memory are noted only while Machine.Wanted is true.
	unnumbered int
	staying    remainder // if the session leaves
	page       page      // that has come and is not stored

	// On disk:
	runs     uint64
	record   Record
	here     bool // the session is this node's
	queue    []message
	prepared []message
	routes   [5]wants // what nodes want for the client
	has      wants    // of the session that is here, or was
	next     wants    // of that which is on its way
	claim    claim    // the greatest that this node knows
	// The following belong to queue and to prepared:
	last, nextLast       uint64
	backlog, nextBacklog *Backlog
	remainders           []remainder
}

// mark waits until a node has all messages up to its number.
type mark struct {
	after, to int
	m         Message
}

// world is a cluster and one client. Nodes have the numbers from 1 to size.
type world struct {
	size       int
	nodes      [5]node
	links      [5][5][2][]item // what is not logged, and what is: the two do not keep their order
	cut        [5][5]bool
	published  [5]uint8
	promised   [5][32]uint8 // the generation of the session for which a message was, plus 1
	places     uint64       // that were reserved
	claims     uint8        // the greatest
	got        []message    // by the client
	generation uint8        // how often the session has begun anew
	expired    bool
	left       budget
	planted    string // a rule that the nodes break
	late       int    // messages that went to a reserved place
	fetched    int    // messages of backlogs
	wrong      string
	trace      *trace
}

// budget is how often something may happen, and how many nodes there are, 3 or 4.
type budget struct{ nodes, publish, connect, kill, cut, early, subscribe, clean, expire, leave, split int8 }

// trace is the way to a world.
type trace struct {
	before *trace
	what   string
	item   *item // that was delivered
}

func (t *trace) String() (s string) {
	for ; t != nil; t = t.before {
		line := t.what
		if t.item != nil {
			line += " # " + t.item.String()
		}
		s = line + "\n" + s
	}
	return s
}

func (t *trace) names() (list []string) {
	for ; t != nil; t = t.before {
		list = append(list, t.what)
	}
	slices.Reverse(list)
	return list
}

func newWorld(b budget) *world {
	w := &world{size: max(3, int(b.nodes)), left: b, claims: 1}
	w.nodes[1].here, w.nodes[1].has.topics = true, 1
	for i := 1; i <= w.size; i++ {
		w.nodes[i].claim, w.nodes[i].routes[1].topics, w.nodes[i].up = claim{1, 1}, 1, true
	}
	for i := 1; i <= w.size; i++ {
		w.boot(i)
	}
	for i := 1; i <= w.size; i++ {
		for j := i + 1; j <= w.size; j++ {
			w.link(i, j)
		}
	}
	return w
}

func (w *world) fail(format string, args ...any) {
	if w.wrong == "" {
		w.wrong = fmt.Sprintf(format, args...)
	}
}

func (w *world) boot(i int) {
	n := &w.nodes[i]
	n.runs++
	records := map[string]Record{}
	if !n.record.Idle() {
		r, err := ParseRecord(n.record.Append(nil))
		if err != nil {
			w.fail("a record cannot be read: %v", err)
		}
		records[client] = r
	}
	n.m = New(Node(i), uint64(i)<<12|n.runs<<8, func(string) bool { return n.here }, records)
	w.do(i, n.m.Members([]Node{1, 2, 3, 4}[:w.size]))
}

func (w *world) linked(i, j int) bool {
	return i == j || w.nodes[i].up && w.nodes[j].up && !w.cut[i][j]
}

func (w *world) link(i, j int) {
	if w.linked(i, j) {
		w.do(i, w.nodes[i].m.Linked(Node(j)))
		w.do(j, w.nodes[j].m.Linked(Node(i)))
	}
}

func (w *world) sever(i, j int) {
	for _, d := range [][2]int{{i, j}, {j, i}} {
		lane := &w.links[d[0]][d[1]][0]
		*lane = slices.DeleteFunc(slices.Clone(*lane), func(x item) bool { return x.control != nil })
	}
	for _, d := range [][2]int{{i, j}, {j, i}} {
		if n := &w.nodes[d[0]]; n.up {
			w.do(d[0], n.m.Severed(Node(d[1])))
		}
	}
}

func (w *world) push(from, to int, x item) {
	lane := &w.links[from][to][x.lane()]
	*lane = append(slices.Clip(*lane), x)
}

// do carries out effects of node i.
func (w *world) do(i int, effects []Effect) {
	n := &w.nodes[i]
	var own []*Message
	again, anew := false, false
	for _, e := range effects {
		if e.Do >= Save && e.Do <= Drop {
			n.record = Record{}
			if !e.Record.Idle() {
				n.record = copyRecord(e.Record)
			}
		}
		switch e.Do {
		case Send:
			if e.After != 0 {
				e.Message.Number = uint64(w.published[i])
				n.marks = append(slices.Clip(n.marks), mark{int(e.After), int(e.To), e.Message})
				continue
			}
			x := w.fill(i, int(e.To), e.Message)
			if int(e.To) == i {
				own = append(own, x)
			} else {
				w.push(i, int(e.To), item{control: x})
			}
		case Switch:
			if e.Reserve {
				n.backlog, n.last = w.reserve(i, n.backlog, n.last)
			}
		case Prepare:
			body := e.Message.Body.(copied)
			n.nextLast, n.nextBacklog = body.last, body.backlog
			n.prepared = slices.DeleteFunc(slices.Clone(body.queue), body.stays)
			if e.Reserve {
				n.nextBacklog, n.nextLast = w.reserve(i, n.nextBacklog, n.nextLast)
			}
		case Leave:
			w.push(i, int(e.To), item{control: &e.Message})
			for _, x := range n.queue[e.Message.Number:] {
				by := e.Record.By(Node(i), Node(x.origin), uint64(x.number))
				w.push(i, int(e.To), item{message: x, by: by})
			}
			w.keepRemainder(i, e.Message.ID)
			n.here, n.queue, n.backlog = false, nil, nil
		case Own:
			n.here, n.queue, n.last, n.backlog, n.has = true, nil, n.nextLast, n.nextBacklog, n.next
			for _, x := range n.prepared {
				n.enqueue(x)
			}
			n.prepared, n.nextBacklog = nil, nil
			w.claims++
			n.claim = claim{w.claims, uint8(i)}
		case Drop:
			n.prepared, n.nextBacklog = nil, nil
		case Disconnect:
			if n.conn = false; n.unnumbered < 0 {
				n.unnumbered = len(n.queue)
			}
		case Subscribe:
			n.next = e.Message.Body.(wants)
		case Resubscribe:
			if x := e.Message.Body.(wants); x.generation == n.has.generation {
				w.want(i, x.topics)
			}
		case Withdraw:
			n.routes[i].topics = 0
			for j := 1; j <= w.size; j++ {
				if j != i {
					w.push(i, j, item{gone: true})
				}
			}
		case Admit:
			n.conn, n.waiting = n.conn || n.waiting, false
			anew = n.conn && n.clean
		case Refuse:
			n.waiting = false
		case Absent:
			if again = uint8(e.To) != n.claim.owner; !again {
				if n.waiting = false; !w.expired {
					w.fail("node %d finds no session", i)
				}
			}
		case Timer:
			n.timer = true
		}
	}
	if !n.m.State(client).Wanted {
		n.unnumbered = -1
	}
	if again {
		w.come(i, n.clean)
	}
	if anew {
		w.begin(i)
	}
	w.serve(i)
	for _, x := range own {
		w.receive(i, i, x)
	}
	w.sendMarks(i)
}

// sendMarks sends the marks that need not wait any longer.
func (w *world) sendMarks(i int) {
	n := &w.nodes[i]
	for k, x := range n.marks {
		if slices.ContainsFunc(w.links[i][x.after][1], func(y item) bool {
			return y.control == nil && int(y.message.origin) == i && uint64(y.message.number) <= x.m.Number
		}) {
			continue
		}
		n.marks = slices.Delete(slices.Clone(n.marks), k, k+1)
		if x.to == i {
			w.receive(i, i, &x.m)
		} else {
			w.push(i, x.to, item{control: &x.m})
		}
		w.sendMarks(i)
		return
	}
}

// fill completes a message as the user of the machine does.
func (w *world) fill(i, to int, x Message) *Message {
	n := &w.nodes[i]
	x.Paths, x.Former = maps.Clone(x.Paths), slices.Clone(x.Former)
	switch x.Type {
	case Ready:
		x.Body = n.has
	case Announce:
		x.Body = announced{n.has, n.claim}
	case Subscribed:
		x.Body = n.has
	case Queue:
		x.Number, x.Body = uint64(len(n.queue)), w.copyQueue(i, x.ID)
	}
	return &x
}

func (w *world) receive(from, to int, x *Message) {
	if x.Type == Fetched {
		w.dropRemainder(to, x)
		return
	}
	if x.Type == Announce {
		a := x.Body.(announced)
		w.hear(to, from, a.wants)
		if n := &w.nodes[to]; a.claim.number > n.claim.number {
			n.claim = a.claim
		}
	}
	w.do(to, w.nodes[to].m.Receive(Node(from), x))
}

// take gives a delivery of a message for the client to a node.
func (w *world) take(from, i int, x item) {
	n := &w.nodes[i]
	x.message.place = 0
	c := Delivery{Node(x.message.origin), uint64(x.message.number), x.by}
	if c.By == (Former{}) && n.has.topics&x.message.topic == 0 {
		return
	}
	switch to := int(n.m.Take(client, &c)); to {
	case 0:
	case i:
		if x.by != (Former{}) && n.m.Late(client, Node(from), c) && w.planted != "late messages go to the end" {
			w.keepLate(i, x.message)
			return
		}
		n.enqueue(x.message)
		w.serve(i)
	default:
		w.push(i, to, item{message: x.message, by: c.By})
	}
}

// serve sends the client what is in its queue, and looks whether that is in order.
func (w *world) serve(i int) {
	n := &w.nodes[i]
	if !n.conn || !n.here {
		return
	}
	for ; len(n.queue) > 0 && !w.behindGap(i, n.queue[0]); n.queue = n.queue[1:] {
		x := n.queue[0]
		x.place = 0
		for _, y := range w.got {
			if x == y {
				w.fail("message %v comes twice", x)
			} else if x.origin == y.origin && x.number < y.number {
				w.fail("message %v comes behind %v", x, y)
			}
		}
		w.got = append(slices.Clip(w.got), x)
	}
}

func (w *world) publish(i int, topic uint8) {
	w.published[i]++
	x := message{uint8(i), w.published[i], topic, 0}
	w.promise(i, x)
	for j := 1; j <= w.size; j++ {
		if w.nodes[i].routes[j].topics&topic == 0 {
			continue
		}
		if j == i {
			w.take(i, i, item{message: x})
		} else {
			w.push(i, j, item{message: x})
		}
	}
}

// promise notes for which session a message is. A subscription made after the first takes effect for a node's messages
// when the node knows it from the owner, and from the earlier one that they go to.
func (w *world) promise(i int, x message) {
	w.promised[i][x.number] = 0
	if x.topic == 1 && w.generation == 0 {
		w.promised[i][x.number] = 1
	}
	for owner := 1; owner <= w.size; owner++ {
		if n := &w.nodes[owner]; n.here {
			to := cmp.Or(int(n.record.Paths.by(Node(i), uint64(x.number)).Node), owner)
			r, known := w.nodes[i].routes[to], w.nodes[i].routes[owner].topics&x.topic != 0
			if known && r.topics&w.nodes[to].has.topics&x.topic != 0 && r.generation == w.generation {
				w.promised[i][x.number] = w.generation + 1
			}
		}
	}
}

// subscribe adds topics to the session at a node.
func (w *world) subscribe(i int, topics uint8) {
	w.want(i, topics)
	w.do(i, w.nodes[i].m.Subscribed(client))
}

// want has a node take part in routing with more topics.
func (w *world) want(i int, topics uint8) {
	w.nodes[i].has.topics |= topics
	for j := 1; j <= w.size; j++ {
		if j != i {
			w.push(i, j, item{wants: w.nodes[i].has})
		}
	}
	w.hear(i, i, w.nodes[i].has)
}

// hear notes what a node wants.
func (w *world) hear(i, from int, x wants) {
	switch r := &w.nodes[i].routes[from]; {
	case x.generation > r.generation:
		*r = x
	case x.generation == r.generation:
		r.topics |= x.topics
	}
}

// begin has the client of a node begin its session anew.
func (w *world) begin(i int) {
	n := &w.nodes[i]
	w.generation++
	w.got = nil
	w.dropBacklog(i)
	n.clean, n.queue, n.has = false, nil, wants{generation: w.generation}
	if w.do(i, n.m.End(client)); n.conn { // else it has gone on to another node
		w.subscribe(i, 1)
	}
}

// end ends the session at a node.
func (w *world) end(i int) {
	n := &w.nodes[i]
	n.here, n.queue, n.has.topics = false, nil, 0
	w.dropBacklog(i)
	w.do(i, n.m.Remove(client))
}

// deliver takes the first item off a link.
func (w *world) deliver(from, to, lane int) {
	items := &w.links[from][to][lane]
	x := (*items)[0]
	w.trace.item = &x
	*items = (*items)[1:]
	switch {
	case x.control != nil:
		w.receive(from, to, x.control)
	case x.gone:
		w.nodes[to].routes[from].topics = 0
	case x.wants.topics != 0:
		w.hear(to, from, x.wants)
	default:
		w.take(from, to, x)
	}
	if w.nodes[from].up {
		w.sendMarks(from)
	}
}

func copyRecord(r Record) Record {
	r.Paths, r.Former = maps.Clone(r.Paths), slices.Clone(r.Former)
	if r.Arrival != nil {
		a := *r.Arrival
		a.Paths, a.Former = maps.Clone(a.Paths), slices.Clone(a.Former)
		r.Arrival = &a
	}
	return r
}

// clone returns a copy that shares nothing that changes.
func (w *world) clone() *world {
	c := *w
	for i := 1; i <= w.size; i++ {
		n := &c.nodes[i]
		n.record = copyRecord(n.record)
		if n.m == nil {
			continue
		}
		m := *n.m
		m.linked, m.sessions = maps.Clone(m.linked), map[string]*session{}
		for k, s := range n.m.sessions {
			y := *s
			y.Record, y.seen = copyRecord(s.Record), maps.Clone(s.seen)
			m.sessions[k] = &y
		}
		n.m = &m
	}
	c.bind()
	return &c
}

// bind has the machines look at this world's disks.
func (w *world) bind() {
	for i := 1; i <= w.size; i++ {
		if n := &w.nodes[i]; n.m != nil {
			n.m.has = func(string) bool { return n.here }
		}
	}
}
