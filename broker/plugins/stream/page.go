package stream

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
)

// A call between nodes has a request in JSON. The answer is a description in JSON, or a page in JSON followed by a newline
// and its entries.

// request asks a node for the next page of a stream.
type request struct {
	Stream string
	// Describe asks for a description instead. The other fields are then unused.
	Describe bool `json:",omitempty"`

	From       position
	Before     uint64   `json:",omitempty"` // only entries with lower numbers; 0 = no limit
	Mountpoint *string  `json:",omitempty"` // only its messages; nil = all
	Filters    []string `json:",omitempty"` // only messages that match one of them; nil = all
	Wait       bool     `json:",omitempty"` // up to longPoll, if there is nothing to report
	// Room is the memory that the reader has for the page, see entryBytes. Earlier versions send none, and get at least one entry.
	Room   int64          `json:",omitempty"`
	Reader mqtt.Principal `json:",omitzero"`
	// Whole is set for a subscription without FILTER. Filters are then the topics of the stream on the reader's node.
	Whole *topicChange `json:",omitempty"`

	// stopsAt, if set, reports whether the position must stay before a message that Filters do not match. See plugin.stopsAt.
	stopsAt func(*mqtt.Message) bool
}

// topicChange is how a stream got its topics on a machine.
type topicChange struct {
	At     uint64   `json:",omitempty"` // nanoseconds since 1970
	Former []string `json:",omitempty"` // the topics until then; nil after a start
}

// stopsAt returns request.stopsAt. During a rolling reload, this machine may store a topic that the reader's node has yet to add.
// The reader is not authorized for it until then, and would never get a message that its position has passed. So it waits,
// unless its node has removed the topic since this machine got its topics.
func (p *plugin) stopsAt(r *request) func(*mqtt.Message) bool {
	if r.Whole == nil {
		return nil
	}
	name, theirs := r.Stream, *r.Whole
	return func(m *mqtt.Message) bool {
		s := p.storing(name) // for each message, because a reload may happen during a request
		if s == nil || s.Mountpoint != m.Mountpoint || !topic.Filters(s.Topics).Match(m.Topic) {
			return false
		}
		removed := theirs.At > s.change.At && len(theirs.Former) > 0 && topic.Filters(theirs.Former).Match(m.Topic)
		return !removed
	}
}

// page is what a node has behind a position.
type page struct {
	Parts []part
	// More is set if further entries follow at once. Their numbers are above Horizon.
	More    bool   `json:",omitempty"`
	Horizon uint64 `json:",omitempty"`
	// Needs is a request.Room that suffices for any entry of this page, and for the next one.
	Needs int64 `json:",omitempty"`

	entries []spool.Entry // those of each part, one part after the other
	stopped bool          // a part ends early because of request.stopsAt
}

// part is the share of one partition in a page. It has the selected entries above From and up to Through.
type part struct {
	ID, From, Through uint64
	Entries           int    `json:",omitempty"`
	Removed           bool   `json:",omitempty"` // From is above the requested position, because entries were removed
	Thinned           uint64 `json:",omitempty"` // see spool.Scanned
}

const (
	// pageBytes is the usual request.Room. smallPage is that of a reader that waits for new entries, or has no memory for more.
	pageBytes = 256 << 10
	smallPage = 8 << 10
	// maxScans limits the concurrent scans of a machine. Each has one entry in memory before it knows whether that fits.
	maxScans = 8
	// maxFetches limits the pages that are on their way from one node to the readers of one tenant. Answers share the link with the
	// calls for leases and sessions, which would wait behind them.
	maxFetches = 4
	// scanBytes limits what is read of a partition for one page if a filter selects little.
	scanBytes = 4 << 20
	// longPoll is how long a node keeps a request for which it has no entries.
	longPoll = 25 * time.Second
)

// entryBytes returns the memory of an entry on its way to a client.
func entryBytes(e *spool.Entry) int64 { return int64(e.Message.Size()+len(e.Message.Properties)) + 384 }

// bytes returns the memory of the entries.
func (p *page) bytes() (n int64) {
	for i := range p.entries {
		n += entryBytes(&p.entries[i])
	}
	return n
}

// scanSlots limits the concurrent scans to maxScans. The readers of one mountpoint get half of them, so that others do not wait
// behind all of these. Outside the default mountpoint they also get only half of the processors. Safe for concurrent use.
type scanSlots struct {
	tenants      *tenancy.Accounts // set before the first scan; may be nil
	all          chan struct{}
	byMountpoint fair.Slots
	fetches      fair.Slots // see maxFetches
	named        int        // limit of a mountpoint other than the default one
}

func newScanSlots() *scanSlots {
	return &scanSlots{all: make(chan struct{}, maxScans), named: max(1, min(maxScans, runtime.GOMAXPROCS(0))/2)}
}

// awaitTurn waits for a slot of the reader's mountpoint, see fair.Slots.Take.
func (s *scanSlots) awaitTurn(ctx context.Context, r *request) (release func(), err error) {
	if mountpoint := r.Reader.Identity().Mountpoint; mountpoint != "" {
		return s.byMountpoint.Take(ctx, mountpoint, s.named)
	}
	return s.byMountpoint.Take(ctx, "", maxScans/2)
}

// readsPerWrite is the number of bytes of a page that count as one byte of tenancy.Account.Spend.
const readsPerWrite = 8

// scan is scanPage once it is the turn of the reader, and its tenant does not congest the node.
func (s *scanSlots) scan(ctx context.Context, log *spool.Log, r *request) (*page, error) {
	release, err := s.awaitTurn(ctx, r)
	if err != nil {
		return nil, err
	}
	defer release()
	tenant := s.tenants.Of(r.Reader.Identity().Mountpoint)
	if tenant != nil && !retry.Sleep(ctx, tenant.Pause(time.Now())) {
		return nil, ctx.Err()
	}
	select {
	case s.all <- struct{}{}:
		defer func() { <-s.all }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p, err := scanPage(log, r)
	if err == nil && tenant != nil {
		tenant.Spend(time.Now(), p.bytes()/readsPerWrite)
	}
	return p, err
}

// readPage answers a request from the log of a node, which may be nil. It changes r.From. scans is plugin.scans.
func readPage(ctx context.Context, scans *scanSlots, log *spool.Log, r *request) (*page, error) {
	if log == nil {
		if r.Wait {
			retry.Sleep(ctx, retryInterval) // the stream may be configured later
		}
		return &page{}, ctx.Err()
	}
	var timeout <-chan time.Time
	for {
		changed := log.Changed()
		p, err := scans.scan(ctx, log, r)
		if err != nil || !r.Wait || p.More || len(p.entries) > 0 || slices.ContainsFunc(p.Parts, func(x part) bool { return x.Removed || x.Thinned != 0 }) {
			if err == nil && r.Wait && p.stopped && !p.More && len(p.entries) == 0 { // the next request has the same answer
				retry.Sleep(ctx, retryInterval)
			}
			return p, err
		}
		for _, x := range p.Parts {
			r.From.advance(x.ID, x.Through)
		}
		if timeout == nil {
			timeout = time.After(longPoll)
		}
		var recheck <-chan time.Time
		if p.stopped { // a reload here may remove the topic
			recheck = time.After(retryInterval)
		}
		select {
		case <-changed:
		case <-recheck:
		case <-timeout:
			return p, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// scanPage reads each partition, and cuts the page off where the first of them has more entries.
func scanPage(log *spool.Log, r *request) (*page, error) {
	p := &page{Horizon: math.MaxUint64}
	var lists [][]spool.Entry
	for _, partition := range log.Partitions() {
		x, list, more, err := p.scanPartition(partition, r)
		if err != nil {
			return nil, err
		}
		p.Parts, lists = append(p.Parts, x), append(lists, list)
		if more {
			p.More, p.Horizon = true, min(p.Horizon, x.Through)
		}
	}
	if len(lists) > 1 && r.Room > 0 {
		p.fit(slices.Concat(lists...), r.Room)
	}
	for i, list := range lists {
		for len(list) > 0 && list[len(list)-1].Number > p.Horizon {
			list = slices.Delete(list, len(list)-1, len(list))
		}
		x := &p.Parts[i]
		x.Entries, x.Through = len(list), max(x.From, min(x.Through, p.Horizon))
		if p.entries == nil {
			p.entries = list
		} else {
			p.entries = append(p.entries, list...)
		}
	}
	return p, nil
}

// fit lowers the horizon so that the entries of all partitions together fit into room. Each one alone does.
func (p *page) fit(all []spool.Entry, room int64) {
	slices.SortFunc(all, func(a, b spool.Entry) int { return cmp.Compare(a.Number, b.Number) })
	for i := range all {
		room -= entryBytes(&all[i])
		if room < 0 {
			p.More, p.Horizon = true, min(p.Horizon, all[i-1].Number)
			return
		}
	}
}

func (p *page) scanPartition(partition *spool.Partition, r *request) (x part, list []spool.Entry, more bool, err error) {
	after, room, scanned, ended := r.From.after(partition.ID), cmp.Or(r.Room, pageBytes), 0, false
	result, err := partition.Scan(after, func(e spool.Entry) bool {
		if ended = r.Before != 0 && e.Number >= r.Before; ended || scanned >= scanBytes {
			return false
		}
		m := e.Message
		scanned += m.Size()
		switch {
		case r.Mountpoint != nil && m.Mountpoint != *r.Mountpoint:
		case r.Filters == nil || topic.Filters(r.Filters).Match(m.Topic):
			size := entryBytes(&e)
			p.Needs = max(p.Needs, size)
			if size > room && (r.Room != 0 || len(list) > 0) {
				return false
			}
			list, room = append(list, e), room-size
		case r.stopsAt != nil && r.stopsAt(m):
			ended, p.stopped = true, true
			return false
		}
		return true
	})
	x = part{ID: partition.ID, From: max(after, result.Removed), Through: result.Through, Removed: result.Removed != 0, Thinned: result.Thinned}
	return x, list, result.More && !ended, err
}

// description is what a node knows about a stream.
type description struct {
	Selection string            `json:",omitempty"` // Settings.selection; "" if the stream is not configured
	MaxAge    time.Duration     `json:",omitempty"`
	Stored    bool              `json:",omitempty"` // it has messages
	Last      map[uint64]uint64 `json:",omitempty"` // the last number of each partition
	Now       uint64            `json:",omitempty"` // the node's wall clock, in nanoseconds since 1970

	node string
	err  error // why the node has not answered
}

func (p *plugin) describe(n *broker.Node, name string) description {
	d := description{node: n.Name(), Last: map[uint64]uint64{}, Now: nanos(time.Now())}
	if s := p.configured()[name]; s != nil {
		d.Selection, d.MaxAge = s.selection(), s.MaxAge
	}
	if log := n.Log(logPrefix + name); log != nil {
		d.Stored = log.Stats().Entries > 0
		for _, partition := range log.Partitions() {
			d.Last[partition.ID] = partition.Last()
		}
	}
	return d
}

// describeOthers asks all other nodes about a stream, and waits for their answers for a limited time.
func describeOthers(ctx context.Context, n *broker.Node, name string, limit time.Duration) []description {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	others := n.Others()
	list := make([]description, len(others))
	var calls sync.WaitGroup
	for i, node := range others {
		calls.Go(func() {
			answer, err := call(ctx, n, node, &request{Stream: name, Describe: true})
			if err == nil {
				err = json.Unmarshal(answer, &list[i])
			}
			list[i].node, list[i].err = node, err
		})
	}
	calls.Wait()
	return list
}

func call(ctx context.Context, n *broker.Node, node string, r *request) ([]byte, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return n.Call(ctx, node, service, body)
}

// serve implements broker.Service.Serve.
func (p *plugin) serve(ctx context.Context, n *broker.Node, _ string, body []byte) ([]byte, error) {
	r := request{From: position{Last: map[uint64]uint64{}}}
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	if r.Describe {
		return json.Marshal(p.describe(n, r.Stream))
	}
	n.ChargeCall(ctx, r.Reader, len(body))
	if r.Room > smallPage {
		hold := p.host.MemoryPool("stream_answers", 32).Hold(r.Reader)
		defer func() { context.AfterFunc(ctx, hold.Close) }() // the answer is sent after the return
		var backoff retry.Backoff
		for hold.Admit(2*r.Room) != nil { // the page and its encoding
			if !retry.Sleep(ctx, backoff.Next(minPause, retryInterval)) {
				return nil, ctx.Err()
			}
		}
	}
	r.stopsAt = p.stopsAt(&r)
	x, err := readPage(ctx, p.scans, n.Log(logPrefix+r.Stream), &r)
	if err != nil {
		return nil, err
	}
	head, err := json.Marshal(x)
	return spool.AppendEntries(append(head, '\n'), x.entries), err
}

var errMalformed = errors.New("malformed page of a stream")

// fetch asks another node for a page. A tenant's request takes turns, unless it waits for new entries, of which it gets few.
func (s *scanSlots) fetch(ctx context.Context, n *broker.Node, node string, r *request) ([]byte, error) {
	if mountpoint := r.Reader.Identity().Mountpoint; !r.Wait && s.tenants.Of(mountpoint) != nil {
		release, err := s.fetches.Take(ctx, node+"\x00"+mountpoint, maxFetches)
		if err != nil {
			return nil, err
		}
		defer release()
	}
	ctx, cancel := context.WithTimeout(ctx, 2*longPoll)
	defer cancel()
	return call(ctx, n, node, r)
}

// fetchPage gets a page from a node, which may be n itself.
func fetchPage(ctx context.Context, scans *scanSlots, n *broker.Node, node string, r *request) (*page, error) {
	if node == n.Name() {
		return readPage(ctx, scans, n.Log(logPrefix+r.Stream), r)
	}
	answer, err := scans.fetch(ctx, n, node, r)
	if err != nil {
		return nil, err
	}
	release, err := scans.awaitTurn(ctx, r)
	if err != nil {
		return nil, err
	}
	defer release()
	p := &page{}
	head, entries, _ := bytes.Cut(answer, []byte{'\n'})
	if err := json.Unmarshal(head, p); err != nil {
		return nil, err
	}
	if p.entries, err = spool.ParseEntries(entries); err != nil {
		return nil, err
	}
	rest := len(p.entries)
	for _, x := range p.Parts {
		rest -= x.Entries
		if x.Entries < 0 || rest < 0 {
			return nil, errMalformed
		}
	}
	return p, nil
}

// step is a change of a position: an entry, or a number up to which a partition has no further entries for the reader.
type step struct {
	partition, number uint64
	entry             *spool.Entry // nil = none
}

// steps returns the entries of the page by number, followed by the end of each part.
func (p *page) steps() []step {
	list := make([]step, 0, len(p.entries)+len(p.Parts))
	for _, x := range p.Parts {
		for range x.Entries {
			e := &p.entries[len(list)]
			list = append(list, step{x.ID, e.Number, e})
		}
	}
	if len(p.Parts) > 1 {
		slices.SortStableFunc(list, func(a, b step) int { return cmp.Compare(a.number, b.number) })
	}
	for _, x := range p.Parts {
		list = append(list, step{partition: x.ID, number: x.Through})
	}
	return list
}
