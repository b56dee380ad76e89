package stream

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/spool"
)

// readPatience is how long stream read waits for a node. It is enough for a failover.
const readPatience = 20 * time.Second

// read implements stream read.
func (p *plugin) read(ctx context.Context, c *admin.Call, n *broker.Node) (admin.Result, error) {
	query, err := readQuery(c, time.Now())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
	}
	limit, err := c.Int("limit", math.MaxInt, 1)
	if err != nil {
		return nil, err
	}
	if s := p.configured()[query.Stream]; query.Mountpoint != nil && (s == nil || s.Mountpoint != *query.Mountpoint) {
		return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, unknown(query.Stream))
	}
	if admin.Memory(ctx) != nil && len(c.Arg("topic")) > maxTenantFilter {
		return nil, fmt.Errorf("%w: topic: the API key of a mountpoint may send %d bytes", admin.ErrUsage, maxTenantFilter)
	}
	if err := admin.Reserve(ctx, readerBytes(n, &query)); err != nil {
		return nil, err
	}
	known, partial := false, c.Bool("partial", false)
	var silent []string
	for _, d := range append(describeOthers(ctx, n, query.Stream, 5*time.Second), p.describe(n, query.Stream)) {
		known = known || d.Stored || d.Selection != ""
		for _, last := range d.Last {
			if cmp.Or(c.Arg("to"), "latest") == "latest" { // the clock of that node may be ahead, or have been
				query.Before = max(query.Before, last+1)
			}
		}
		if d.err != nil {
			silent = append(silent, d.node)
		}
	}
	switch {
	case len(silent) > 0 && !partial:
		return nil, fmt.Errorf("%w from %s, so messages would be missing; try again, or use --partial", admin.ErrUnreachable, strings.Join(silent, ", "))
	case !known:
		return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, unknown(query.Stream))
	}
	query.Reader = admin.Memory(ctx).Principal()
	return admin.Stream{File: "-", MediaType: "application/x-ndjson", Run: func(ctx context.Context, w io.Writer) error {
		return p.export(ctx, w, n, query, limit, partial)
	}}, nil
}

// readQuery returns the request for the arguments of stream read.
func readQuery(c *admin.Call, now time.Time) (request, error) {
	from, err := parseTime(cmp.Or(c.Arg("from"), "earliest"), now)
	if err != nil {
		return request{}, fmt.Errorf("from: %w", err)
	}
	to, err := parseTime(cmp.Or(c.Arg("to"), "latest"), now)
	if err != nil {
		return request{}, fmt.Errorf("to: %w", err)
	}
	if to < from {
		return request{}, errors.New("from is later than to")
	}
	if to == latest { // the command must end, even if messages arrive faster than they are read
		to = nanos(now.Add(clockSkew))
	}
	query := request{Stream: c.Arg("name"), From: newPosition(max(from, 1)-1, now), Before: max(to, 1)}
	if filter := c.Arg("topic"); filter != "" {
		if err := topic.ValidateFilter(filter, 0); err != nil {
			return request{}, fmt.Errorf("topic: %w", err)
		}
		query.Filters = []string{filter}
	}
	if mountpoint, given := c.Flag("mountpoint"); given {
		query.Mountpoint = &mountpoint
	}
	return query, nil
}

// export writes up to limit messages as JSON lines. If some are missing, it says so in a last line and in its error.
func (p *plugin) export(ctx context.Context, w io.Writer, n *broker.Node, query request, limit int, partial bool) error {
	wait, overtaken := readPatience, false
	if partial {
		wait = patience
	}
	m := p.newMerger(n, query, wait, func() { overtaken = true })
	defer m.close()
	var out bytes.Buffer
	lines := json.NewEncoder(&out)
	lines.SetEscapeHTML(false)
	var err error
	var reserved int64 // for out, which does not shrink
	for err == nil && limit > 0 {
		var steps []step
		steps, err = m.next(ctx)
		for _, x := range steps {
			if x.entry == nil || limit == 0 {
				continue
			}
			l := lineOf(x.entry)
			size := admin.EscapedLen(x.entry.Message.Topic) + admin.EscapedLen(l.Payload) + admin.EscapedLen(string(x.entry.Message.Properties))
			if more := 2*(int64(out.Len())+size) - reserved; more > 0 {
				if err = admin.Reserve(ctx, more); err != nil {
					break
				}
				reserved += more
			}
			limit--
			_ = lines.Encode(l) // a line can be encoded
		}
		m.memory.Release(m.spent)
		if _, err := out.WriteTo(w); err != nil {
			return err
		}
	}
	missing := m.missing(time.Now())
	switch {
	case err != nil && !errors.Is(err, io.EOF):
	case len(missing) > 0 && partial:
		return fmt.Errorf("messages of %s are left out", strings.Join(missing, ", "))
	case len(missing) > 0:
		err = fmt.Errorf("no answer from %s", strings.Join(missing, ", "))
	case overtaken:
		err = errors.New("messages were deleted before they could be read")
	default:
		return nil
	}
	err = fmt.Errorf("%w: %w", admin.ErrIncomplete, err)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": err.Error()}) // the caller reports it too
	return err
}

// line is a message in the output of stream read.
type line struct {
	Time            time.Time   `json:"time"`
	TS              uint64      `json:"ts"` // microseconds since 1970
	ID              string      `json:"id"`
	Topic           string      `json:"topic"`
	QoS             int         `json:"qos"`
	Retain          bool        `json:"retain"`
	ClientID        string      `json:"client_id"`
	Mountpoint      string      `json:"mountpoint,omitempty"`
	Payload         string      `json:"payload"`
	Encoding        string      `json:"encoding"` // of Payload: plain or base64
	Expires         time.Time   `json:"expires,omitzero"`
	ContentType     string      `json:"content_type,omitempty"`
	ResponseTopic   string      `json:"response_topic,omitempty"`
	CorrelationData []byte      `json:"correlation_data,omitempty"`
	UserProperties  [][2]string `json:"user_properties,omitempty"`
}

func lineOf(e *spool.Entry) *line {
	m := e.Message
	properties, _ := packet.DecodeProperties(m.Properties) // they were validated when they arrived
	l := &line{Time: e.Time().UTC().Truncate(time.Microsecond), TS: e.ID.Time / 1000, ID: e.ID.String(), Topic: m.Topic, QoS: int(m.QoS),
		Retain: m.Retain, ClientID: m.Publisher.ClientID, Mountpoint: m.Mountpoint, Payload: string(m.Payload), Encoding: "plain",
		Expires: m.Expires.UTC(), ContentType: properties.ContentType, ResponseTopic: properties.ResponseTopic,
		CorrelationData: properties.CorrelationData}
	if !utf8.Valid(m.Payload) {
		l.Payload, l.Encoding = base64.StdEncoding.EncodeToString(m.Payload), "base64"
	}
	for _, p := range properties.UserProperties {
		l.UserProperties = append(l.UserProperties, [2]string{p.Key, p.Value})
	}
	return l
}
