package stream

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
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
}

// page is what a node has behind a position.
type page struct {
	Parts []part
	// More is set if further entries follow at once. Their numbers are above Horizon.
	More    bool   `json:",omitempty"`
	Horizon uint64 `json:",omitempty"`

	entries []spool.Entry // those of each part, one part after the other
}

// part is the share of one partition in a page. It has the selected entries above From and up to Through.
type part struct {
	ID, From, Through uint64
	Entries           int  `json:",omitempty"`
	Removed           bool `json:",omitempty"` // From is above the requested position, because entries were removed
}

const (
	// A partition adds at most so many entries to a page, and no more once they have so many bytes.
	pageEntries = 512
	pageBytes   = 128 << 10
	// scanBytes limits what is read of a partition for one page if a filter selects little.
	scanBytes = 4 << 20
	// longPoll is how long a node keeps a request for which it has no entries.
	longPoll = 25 * time.Second
)

// readPage answers a request from the log of a node, which may be nil. It changes r.From.
func readPage(ctx context.Context, log *spool.Log, r *request) (*page, error) {
	if log == nil {
		if r.Wait {
			sleep(ctx, retryInterval) // the stream may be configured later
		}
		return &page{}, ctx.Err()
	}
	var timeout <-chan time.Time
	for {
		changed := log.Changed()
		p, err := scanPage(log, r)
		if err != nil || !r.Wait || p.More || len(p.entries) > 0 || slices.ContainsFunc(p.Parts, func(x part) bool { return x.Removed }) {
			return p, err
		}
		for _, x := range p.Parts {
			r.From.advance(x.ID, x.Through)
		}
		if timeout == nil {
			timeout = time.After(longPoll)
		}
		select {
		case <-changed:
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
		x, list, more, err := scanPartition(partition, r)
		if err != nil {
			return nil, err
		}
		if p.Parts, lists = append(p.Parts, x), append(lists, list); more {
			p.More, p.Horizon = true, min(p.Horizon, x.Through)
		}
	}
	for i, list := range lists {
		for len(list) > 0 && list[len(list)-1].Number > p.Horizon {
			list = list[:len(list)-1]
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

func scanPartition(partition *spool.Partition, r *request) (x part, list []spool.Entry, more bool, err error) {
	after, taken, scanned, ended := r.From.after(partition.ID), 0, 0, false
	result, err := partition.Scan(after, func(e spool.Entry) bool {
		if ended = r.Before != 0 && e.Number >= r.Before; ended || len(list) == pageEntries || taken >= pageBytes || scanned >= scanBytes {
			return false
		}
		m := e.Message
		scanned += m.Size()
		if (r.Mountpoint == nil || m.Mountpoint == *r.Mountpoint) && (r.Filters == nil || topic.Filters(r.Filters).Match(m.Topic)) {
			list, taken = append(list, e), taken+m.Size()
		}
		return true
	})
	x = part{ID: partition.ID, From: max(after, result.Removed), Through: result.Through, Removed: result.Removed != 0}
	return x, list, result.More && !ended, err
}

// description is what a node knows about a stream.
type description struct {
	Selection string            `json:",omitempty"` // Settings.selection; "" if the stream is not configured
	Stored    bool              `json:",omitempty"` // it has messages
	Last      map[uint64]uint64 `json:",omitempty"` // the last number of each partition

	node string
	err  error // why the node has not answered
}

func (p *plugin) describe(n *broker.Node, name string) description {
	d := description{node: n.Name(), Last: map[uint64]uint64{}}
	if s := p.configured()[name]; s != nil {
		d.Selection = s.selection()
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
	x, err := readPage(ctx, n.Log(logPrefix+r.Stream), &r)
	if err != nil {
		return nil, err
	}
	head, err := json.Marshal(x)
	return spool.AppendEntries(append(head, '\n'), x.entries), err
}

var errMalformed = errors.New("malformed page of a stream")

// fetchPage gets a page from a node, which may be n itself.
func fetchPage(ctx context.Context, n *broker.Node, node string, r *request) (*page, error) {
	if node == n.Name() {
		return readPage(ctx, n.Log(logPrefix+r.Stream), r)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*longPoll)
	defer cancel()
	answer, err := call(ctx, n, node, r)
	if err != nil {
		return nil, err
	}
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
		if rest -= x.Entries; x.Entries < 0 || rest < 0 {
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
