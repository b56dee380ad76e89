package stream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/shrink"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/spool"
)

const (
	// offsetProperty is the user property of SUBSCRIBE that EMQX uses for START.
	offsetProperty = "stream-offset"
	// patience is how long a subscription waits for a node before it continues with the others.
	patience = time.Second
	// clockSkew is how far the clock of a node that joins may be behind without a gap for readers that began at latest.
	clockSkew = time.Minute
	// maxTenantFilter is the length of a tenant's FILTER in bytes. It is part of each request to another node.
	maxTenantFilter = 1 << 10
	// maxStart is the length of START in bytes. With $topic it is part of each message.
	maxStart = 64
)

// readerBytes returns the memory of an idle reader: its goroutine, and a request with a small page for each node.
func readerBytes(n *broker.Node, query *request) int64 {
	body, _ := json.Marshal(query) // cannot fail
	return 16<<10 + int64(1+len(n.Others()))*(n.CallBytes(len(body))+smallPage)
}

// feed implements broker.Feed.
type feed struct{ plugin *plugin }

// subscription is a parsed $stream/NAME[@START][/FILTER].
type subscription struct {
	stream  *stream
	start   uint64 // see parseTime
	filters []string
	whole   *topicChange // see request.Whole
}

func (f feed) parse(r *broker.FeedRequest, now time.Time) (subscription, error) {
	invalid := func(format string, args ...any) (subscription, error) {
		return subscription{}, &broker.FeedError{Code: mqtt.TopicFilterInvalid, Reason: fmt.Sprintf(format, args...)}
	}
	head, filter, hasFilter := strings.Cut(strings.TrimPrefix(r.Subscription.Filter, feedPrefix), "/")
	name, start, hasStart := strings.Cut(head, "@")
	s := f.plugin.configured()[name]
	if s == nil || s.Mountpoint != r.Client.Key.Mountpoint {
		return invalid("there is no stream %.64q; the form is $stream/NAME[@START][/FILTER]", name)
	}
	for _, p := range r.Properties {
		if p.Key == offsetProperty && !hasStart {
			start, hasStart = p.Value, true
		}
	}
	if len(start) > maxStart {
		return invalid("START may have %d bytes", maxStart)
	}
	sub := subscription{stream: s, start: latest, filters: s.Topics, whole: &s.change}
	if hasStart {
		var err error
		if sub.start, err = parseTime(start, now); err != nil {
			return invalid("%v", err)
		}
	}
	if len(filter) > maxTenantFilter && f.plugin.host.Tenants().Of(s.Mountpoint) != nil {
		return invalid("the topic filter after %s%s/ may have %d bytes", feedPrefix, name, maxTenantFilter)
	}
	if hasFilter && filter == "" {
		return invalid("the topic filter after %s%s/ is empty", feedPrefix, name)
	} else if hasFilter {
		sub.filters, sub.whole = []string{filter}, nil
	}
	return sub, nil
}

// Resolve implements broker.Feed. A reader gets only messages that match the filters for which it has permission, even
// if the stream has kept others under earlier settings.
func (f feed) Resolve(r *broker.FeedRequest) ([]string, error) {
	sub, err := f.parse(r, time.Now())
	if err != nil {
		return nil, err
	}
	return append([]string{feedPrefix + sub.stream.name}, sub.filters...), nil
}

// Open implements broker.Feed.
func (f feed) Open(ctx context.Context, n *broker.Node, r *broker.FeedRequest) (broker.FeedReader, error) {
	now := time.Now()
	sub, err := f.parse(r, now)
	if err != nil {
		return nil, err
	}
	s, use := sub.stream, f.plugin.usageOf(sub.stream.name, n)
	slot := use.readers.Hold(r.Client.Principal)
	if err := slot.Reserve(1); err != nil {
		reason := fmt.Sprintf("the stream %s has reached max_readers = %d on this node", s.name, s.MaxReaders)
		if !errors.Is(err, ledger.ErrFull) {
			reason = fmt.Sprintf("the stream %s has max_readers = %d on this node, and %v", s.name, s.MaxReaders, err)
		}
		return nil, &broker.FeedError{Code: mqtt.QuotaExceeded, Reason: reason}
	}
	query := request{Stream: s.name, Mountpoint: &s.Mountpoint, Filters: sub.filters, Wait: true, Reader: r.Client.Principal, Whole: sub.whole}
	query.stopsAt = f.plugin.stopsAt(&query)
	memory, err := f.plugin.host.ReserveFeedReader(r.Client.Principal, readerBytes(n, &query)+int64(len(r.Position)))
	if err != nil {
		slot.Close()
		return nil, err
	}
	at, stored := decodePosition(r.Position)
	switch {
	case stored:
		at.prune(nanos(now.Add(-s.MaxAge)))
	case sub.start == latest:
		at = f.plugin.end(ctx, n, s.name, now)
	default:
		at = newPosition(max(sub.start, 1)-1, now)
	}
	client, logged := r.Client.Key, false
	gap := func() {
		use.recordError(client.Mountpoint, fmt.Sprintf("messages were deleted before client %q read them; raise max_age or max_bytes", client.ClientID))
		use.gaps.Add(1)
		if !logged {
			logged = true
			f.plugin.host.Log.Warn("a reader has missed messages of a stream, because they were deleted before it read them", "stream", s.name,
				"client_id", client.ClientID, "mountpoint", client.Mountpoint, "remedy", "raise max_age or max_bytes of the stream")
		}
	}
	query.From = at.rewound()
	merger := f.plugin.newMerger(n, query, patience, gap)
	merger.resumed = at
	return &reader{stream: s, usage: use, merger: merger, annotates: r.Client.Version == mqtt.V5, client: client, log: f.plugin.host.Log,
		slot: slot, memory: memory, finished: at.rewound(), freed: make(chan struct{}, 1)}, nil
}

// end returns the position behind the last message of a stream. It asks the nodes, because their clocks may differ.
func (p *plugin) end(ctx context.Context, n *broker.Node, name string, now time.Time) position {
	at, earliest, margin := newPosition(0, now), nanos(now), uint64(clockSkew)
	for _, d := range append(describeOthers(ctx, n, name, patience), p.describe(n, name)) {
		if d.err != nil {
			margin = 0
		}
		if d.Now != 0 {
			earliest = min(earliest, d.Now)
		}
		for id, number := range d.Last {
			at.advance(id, number)
		}
	}
	at.Start = earliest - min(earliest, margin)
	return at
}

// reader implements broker.FeedReader.
type reader struct {
	stream    *stream
	usage     *usage
	merger    *merger
	client    mqtt.SessionKey
	log       *slog.Logger
	slot      *ledger.Hold  // of max_readers
	memory    *ledger.Hold  // readerBytes
	annotates bool          // messages get the user properties ts and id
	freed     chan struct{} // capacity 1; signals that open is no longer too long

	mu       sync.Mutex
	finished position   // the client needs nothing up to here again
	open     []openStep // the steps behind finished, in order
	peak     int        // see shrink.Pop
	first    uint64     // FeedMessage.Number of open[0]
	answered uint64     // the highest FeedMessage.Number that the client has answered, plus 1

	watch    *time.Timer // see watchLocked; nil while it is not set
	reported bool        // that the position is stuck
}

// openStep is a step behind reader.finished.
type openStep struct {
	partition, number uint64
	message           *mqtt.Message // nil once the step is done
	// frees is the memory to release when the position passes the step. The last step of a page has all of it.
	frees int64
}

// stepBytes is the memory of an openStep in a growing slice.
const stepBytes = 64

// maxOpen is the number of steps behind an unacknowledged message at which a reader pauses. It is above the number of
// packet identifiers, so only a client that leaves out a message reaches it.
const maxOpen = 1 << 17

var errChanged = errors.New("the stream was changed or removed")

// Next implements broker.FeedReader.
func (r *reader) Next(ctx context.Context, _ int) ([]broker.FeedMessage, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.stream.ctx, cancel)()
	for r.crowded() && ctx.Err() == nil {
		select {
		case <-r.freed:
		case <-ctx.Done():
		}
	}
	steps, err := r.merger.next(ctx)
	if r.stream.ctx.Err() != nil {
		return nil, errChanged
	}
	if err != nil {
		return nil, err
	}
	page := make([]broker.FeedMessage, 0, len(steps))
	r.mu.Lock()
	for _, x := range steps {
		var m *mqtt.Message
		if x.entry != nil {
			m = x.entry.Message
			page = append(page, broker.FeedMessage{Message: m, Number: r.first + uint64(len(r.open))})
		}
		r.open = append(r.open, openStep{x.partition, x.number, m, 0})
	}
	if n := len(r.open); n > 0 {
		r.merger.memory.Charge(stepBytes * int64(len(steps)))
		r.open[n-1].frees += stepBytes*int64(len(steps)) + r.merger.spent
	} else {
		r.merger.memory.Release(r.merger.spent)
	}
	r.advanceLocked()
	r.watchLocked()
	r.mu.Unlock()
	if r.annotates {
		annotate(page, steps)
	}
	return page, nil
}

func (r *reader) crowded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.open) >= maxOpen
}

// annotate replaces the messages of a page by copies with the user properties ts and id. The copies share no memory with
// each other: one can stay in flight after the reader has ended, and is then charged with its own size only.
func annotate(page []broker.FeedMessage, steps []step) {
	var buffer [96]byte
	for _, x := range steps {
		if x.entry == nil {
			continue
		}
		m := *x.entry.Message
		m.Properties = slices.Concat(m.Properties, appendAnnotations(buffer[:0], x.entry))
		page[0].Message, page = &m, page[1:]
	}
}

// appendAnnotations appends the user properties of an entry in their wire format.
//
// Spec: MQTT 5.0 §3.3.2.3.7, §1.5.7.
func appendAnnotations(b []byte, e *spool.Entry) []byte {
	const userProperty = 0x26
	var text [32]byte
	ts := strconv.AppendUint(text[:0], e.ID.Time/1000, 10)
	b = append(append(b, userProperty, 0, 2, 't', 's', 0, byte(len(ts))), ts...)
	id, _ := e.ID.AppendText(text[:0])
	return append(append(b, userProperty, 0, 2, 'i', 'd', 0, byte(len(id))), id...)
}

// Done implements broker.FeedReader.
func (r *reader) Done(m broker.FeedMessage, result broker.FeedResult) {
	switch result.Outcome {
	case broker.FeedAbandoned, broker.FeedUnsent:
		return // the next connection gets it
	case broker.FeedAcknowledged:
		r.usage.delivered.Add(1)
	default:
		r.usage.skipped.Add(1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open[m.Number-r.first].message = nil
	if result.Outcome != broker.FeedSkipped {
		r.answered = max(r.answered, m.Number+1)
	}
	r.advanceLocked()
}

// advanceLocked moves the position over the steps that are done, up to the first one that is not.
func (r *reader) advanceLocked() {
	crowded := len(r.open) >= maxOpen
	for ; len(r.open) > 0 && r.open[0].message == nil; r.first++ {
		done := shrink.Pop(&r.open, &r.peak)
		r.finished.Last[done.partition] = done.number
		r.merger.memory.Release(done.frees)
	}
	if crowded {
		select {
		case r.freed <- struct{}{}:
		default:
		}
	}
}

// Close implements broker.FeedReader.
func (r *reader) Close() {
	r.endWatch()
	r.merger.close()
	r.memory.Close()
	r.slot.Close()
}
