package explorer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// request is what a command needs from each node: one Topic, or else the branches of a level.
type request struct {
	Mountpoint string
	Topic      string
	Prefix     string  // see broker.Node.NextRetainedBranch
	After      *string // nil = from the first branch on
	Limit      int     // of branches, or of the recent messages of Topic
	Bytes      int     // of each retained or sampled payload
	Payloads   bool    // include payloads that are not retained
}

// report is the answer of a node, or of all nodes together.
type report struct {
	Rows       []row   // sorted by topic; one more than the limit if further ones follow
	Recent     []value // of request.Topic
	Stride     uint32  // rates are estimated from one in so many messages; 0 = they are exact
	Incomplete bool    // topics with traffic are missing
	Notes      []string
}

// transferBytes estimates the memory that the rows need in transit between two nodes, at each of them.
func (r *report) transferBytes() (n int64) {
	const copies, rowBytes = 4, 512
	for _, x := range r.Rows {
		n += rowBytes + admin.EscapedLen(x.Topic)
		if m := x.Message; m != nil {
			n += admin.EscapedLen(m.Publisher) + admin.EscapedLen(m.ContentType) + int64(len(m.Value.Data))
		}
	}
	return copies * n
}

// row is a branch, or for request.Topic that topic alone.
type row struct {
	Topic    string
	Children bool
	Retained int
	Capped   bool
	Message  *retained

	Rate     *rate // nil = not measured
	Messages int64
	Seen     time.Time
	Last     *value
}

// value is the beginning of a payload.
type value struct {
	At     time.Time
	Node   string `json:",omitempty"`
	Number int64  `json:",omitempty"` // among the messages of a followed topic on the node
	Size   int    // of the whole payload
	Data   []byte
}

// cut returns a copy with at most n bytes, or nil for nil.
func (v *value) cut(n int) *value {
	if v == nil {
		return nil
	}
	c := *v
	c.Data = slices.Clone(v.Data[:min(len(v.Data), n)])
	return &c
}

// retained is a retained message.
type retained struct {
	Value       value
	QoS         mqtt.QoS
	Publisher   string
	ContentType string
	Expires     time.Time
}

func retainedOf(m *mqtt.Message, bytes int) *retained {
	if m == nil {
		return nil
	}
	properties, _ := packet.DecodeProperties(m.Properties) // they were validated when they arrived
	return &retained{value{Size: len(m.Payload), Data: m.Payload[:min(len(m.Payload), bytes)]}, m.QoS, m.Publisher.ClientID,
		properties.ContentType, m.Expires}
}

// maxCounted is the number of retained messages at which the count of a branch stops.
const maxCounted = 1000

// branches returns the retained branches of a request. Publishers wait for at most one branch to be counted.
func branches(ctx context.Context, node *broker.Node, q *request) (rows []row) {
	for after := q.After; len(rows) <= q.Limit && ctx.Err() == nil; {
		b, ok := node.NextRetainedBranch(q.Mountpoint, q.Prefix, after, maxCounted)
		if !ok {
			break
		}
		after = &b.Topic
		if b.Count > 0 || b.Capped {
			m := retainedOf(b.Message, q.Bytes)
			if m != nil {
				m.Publisher, m.ContentType = "", "" // the tree does not show them, and they can be long
			}
			rows = append(rows, row{Topic: b.Topic, Children: b.Children, Retained: b.Count, Capped: b.Capped, Message: m})
		}
	}
	return rows
}

// report answers a request for this machine. Traffic includes that of nodes that have failed over to it.
func (p *plugin) report(ctx context.Context, host *broker.Host, q *request) *report {
	now, r := time.Now(), new(report)
	s, err := p.use(now, q.Mountpoint)
	if q.Topic == "" {
		r.Rows = branches(ctx, host.Node(ctx), q)
		if err == nil {
			s.measure(now, q, r)
		}
	} else {
		r.Rows = []row{{Topic: q.Topic, Message: retainedOf(host.Node(ctx).RetainedMessage(q.Mountpoint, q.Topic), q.Bytes)}}
		var f *follower
		if err == nil {
			f, err = s.follow(now, q.Topic)
		}
		if err == nil {
			r.Recent = f.read(s.second(now), &r.Rows[0], q.Limit)
		}
	}
	for i := range r.Recent {
		r.Recent[i].Node = host.NodeName()
	}
	if err != nil {
		r.Notes = []string{"Traffic is not measured: " + err.Error() + "."}
	}
	return r
}

// patience is how long a command waits for other nodes. It is well below the lease.
const patience = 2 * time.Second

// gather returns the sum of the reports of all nodes. Its notes name those that are missing.
func (p *plugin) gather(ctx context.Context, host *broker.Host, c *admin.Call, q *request) (*report, error) {
	sum := p.report(ctx, host, q)
	if len(c.Others()) == 0 {
		return sum, ctx.Err()
	}
	if err := admin.Reserve(ctx, int64(len(c.Others()))*sum.transferBytes()); err != nil { // they have the same retained messages
		return nil, err
	}
	encoded, _ := json.Marshal(q) // numbers and strings
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	replies, err := c.On(limited, c.Others(), "topic", "report", "request="+string(encoded))
	for _, a := range replies {
		var r report
		if text, _ := a.Result.(admin.Text); a.Err == nil && json.Unmarshal([]byte(text), &r) != nil {
			a.Err = fmt.Errorf("%s: the answer cannot be read", a.Node)
		}
		if a.Err != nil {
			sum.Notes = append(sum.Notes, a.Err.Error())
			continue
		}
		sum.Rows, sum.Recent = append(sum.Rows, r.Rows...), append(sum.Recent, r.Recent...)
		sum.Stride, sum.Incomplete = max(sum.Stride, r.Stride), sum.Incomplete || r.Incomplete
		for _, note := range r.Notes {
			if !slices.Contains(sum.Notes, note) {
				sum.Notes = append(sum.Notes, a.Node+": "+note)
			}
		}
	}
	sum.Rows = combine(sum.Rows, q.Limit+1)
	slices.SortStableFunc(sum.Recent, func(a, b value) int { return a.At.Compare(b.At) })
	sum.Recent = sum.Recent[max(0, len(sum.Recent)-q.Limit):]
	return sum, cmp.Or(err, ctx.Err())
}

// combine sorts rows, joins those of the same topic, and returns the first limit.
func combine(rows []row, limit int) (joined []row) {
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.Topic, b.Topic) })
	for _, x := range rows {
		if n := len(joined); n > 0 && joined[n-1].Topic == x.Topic {
			joined[n-1].add(&x)
		} else if n < limit {
			joined = append(joined, x)
		}
	}
	return joined
}

// add adds the traffic of another node. Retained messages are the same on all nodes, except below $SYS.
func (r *row) add(y *row) {
	r.Children, r.Capped, r.Retained = r.Children || y.Children, r.Capped || y.Capped, max(r.Retained, y.Retained)
	r.Message = cmp.Or(r.Message, y.Message)
	r.Messages += y.Messages
	if r.Rate != nil && y.Rate != nil {
		r.Rate = &rate{r.Rate.Messages + y.Rate.Messages, r.Rate.Bytes + y.Rate.Bytes}
	} else {
		r.Rate = nil
	}
	if y.Seen.After(r.Seen) {
		r.Seen = y.Seen
	}
	if y.Last != nil && (r.Last == nil || y.Last.At.After(r.Last.At)) {
		r.Last = y.Last
	}
}
