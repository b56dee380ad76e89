package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for kafka URLs.
func Driver() target.Driver {
	return target.Driver{Name: "kafka", Example: "kafka://HOST:9092/TOPIC", New: newProducer,
		Settings: []string{"destinations", "key", "header", "time", "max_ahead", "username", "password", "sasl"},
		Accepts:  func(c *target.Config) bool { return c.URL.Scheme() == "kafka" }}
}

// maxRecord is the size in bytes above which the library rejects a record. Below it, the topic's limit decides.
const maxRecord = 64 << 20

// producer implements target.Target.
type producer struct {
	config  *target.Config
	topic   string
	key     target.Field
	headers []target.Field
	fields  []target.Field // nil = the value is the payload
	clock   target.Clock

	client *kgo.Client     // nil while it is disconnected
	known  map[string]bool // chosen topics that client has found
}

func newProducer(c *target.Config) (target.Target, error) {
	u := c.URL.Parsed()
	p := &producer{config: c, topic: strings.TrimPrefix(u.Path, "/"), key: c.Field("key", c.RecordKey), clock: c.Clock(),
		headers: c.WithDefaults(c.List("header", c.Headers), "id", "topic", "client_id"), fields: c.List("field", c.Fields)}
	if c.RecordKey.IsZero() {
		p.key.Source = target.Builtin("topic")
	}
	var name target.Template
	_ = name.UnmarshalText([]byte(p.topic)) // Config.Mapping reports the error
	return p, Check(c, strings.Join(name.Literals(), "x"))
}

// Connect requests the metadata of the topic, without creating it.
func (p *producer) Connect(ctx context.Context) error {
	if p.client != nil {
		return nil
	}
	// RecordDeliveryTimeout is not set: it runs from a record's timestamp, so it would fail a backlog without sending it.
	client, err := NewClient(p.config, kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchMaxBytes(maxRecord),
		kgo.RequestRetries(1), kgo.RecordRetries(5)) // the sink retries, and reports the cause meanwhile
	if err != nil {
		return err
	}
	p.client, p.known = client, map[string]bool{}
	if p.config.Chooses() {
		err = client.Ping(ctx)
	} else {
		err = FindTopic(ctx, client, p.topic)
	}
	if err != nil {
		return p.fail(err)
	}
	return nil
}

// fail discards the client, and returns the error for the operator. A client that is kept would never find a topic again
// that was deleted and recreated.
func (p *producer) fail(err error) error {
	p.Close()
	return Explain(p.config, p.topic, err)
}

// findChosen looks up the topics that records have chosen, and returns why some cannot be used.
func (p *producer) findChosen(ctx context.Context, records []*target.Record) (unusable map[string]error, err error) {
	unusable = map[string]error{}
	for rows := range target.Messages(records) {
		for _, r := range rows {
			if name := r.Destination; name != "" && !p.known[name] && unusable[name] == nil {
				switch err := FindTopic(ctx, p.client, name); {
				case err == nil:
					p.known[name] = true
				case isAny(err, kerr.UnknownTopicOrPartition, kerr.InvalidTopicException, kerr.TopicAuthorizationFailed):
					unusable[name] = Explain(p.config, name, err)
				default:
					return nil, p.fail(err)
				}
			}
			if unusable[r.Destination] != nil {
				break
			}
		}
	}
	return unusable, nil
}

// Preview implements target.Previewer.
func (p *producer) Preview(ctx context.Context, rows []*target.Record) ([]string, error) {
	var unusable map[string]error
	err := p.Connect(ctx)
	if err == nil {
		unusable, err = p.findChosen(ctx, rows)
	}
	return target.Preview(rows, func(b []byte, r *target.Record) ([]byte, error) {
		x, err := p.encode(r)
		if err != nil {
			return nil, err
		}
		b = fmt.Appendf(b, "%s: key=%q time=%s", x.Topic, x.Key, x.Timestamp.UTC().Truncate(time.Millisecond).Format(time.RFC3339Nano))
		for _, h := range x.Headers {
			b = fmt.Appendf(b, " header.%s=%q", h.Key, h.Value)
		}
		return fmt.Appendf(b, " value=%#q", x.Value), unusable[x.Topic]
	}), err
}

func (p *producer) Write(ctx context.Context, records []*target.Record) error {
	unusable, err := p.findChosen(ctx, records)
	if err != nil {
		return err
	}
	batch, origin := make([]*kgo.Record, 0, len(records)), make(map[*kgo.Record]*target.Record, len(records))
	for rows := range target.Messages(records) {
		start := len(batch)
		if !target.Validate(rows, func(r *target.Record) error {
			x, err := p.encode(r)
			batch, origin[x] = append(batch, x), r
			return cmp.Or(unusable[r.Destination], err)
		}) {
			batch = batch[:start]
		}
	}
	// The library ignores the context of a record that is in flight. Closing the client ends the wait in any state.
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() { p.client.Close(); close(closed) })
	results := p.client.ProduceSync(context.WithoutCancel(ctx), batch...)
	var rejected, failed error
	if !stop() {
		<-closed
		p.client, failed = nil, ctx.Err()
	}
	for _, result := range results {
		switch {
		case result.Err == nil:
			origin[result.Record].Confirmed = true
		case isAny(result.Err, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp):
			rejected = result.Err // for all records of its batch, also those that would be accepted alone
		case p.config.Chooses() && isAny(result.Err, kerr.TopicAuthorizationFailed): // the user may see it, but not write to it
			rejected = result.Err
		default:
			failed = cmp.Or(failed, result.Err)
		}
	}
	switch {
	case failed != nil:
		return p.fail(failed)
	case rejected != nil:
		return &target.Rejection{Err: rejected, Divisible: isAny(rejected, kerr.MessageTooLarge, kerr.RecordListTooLarge)}
	}
	return nil
}

func (p *producer) encode(r *target.Record) (x *kgo.Record, err error) {
	x = &kgo.Record{Topic: cmp.Or(r.Destination, p.topic), Value: r.Message.Payload}
	if x.Timestamp, err = p.clock.Time(r); err != nil {
		return nil, err
	}
	if x.Timestamp.UnixMilli() < 0 {
		return nil, p.clock.Errorf(x.Timestamp, "is before 1970")
	}
	if len(p.fields) > 0 {
		if x.Value, err = target.AppendObject(nil, r, p.fields); err != nil {
			return nil, err
		}
	} else if v := r.Content(); v.Kind != target.Payload {
		x.Value = v.AppendJSON(nil)
	}
	if x.Value == nil {
		x.Value = []byte{} // nil would delete the key from a compacted topic
	}
	key, err := r.Value(&p.key)
	if err != nil {
		return nil, err
	}
	if key.Kind != target.Missing {
		x.Key = []byte(key.String())
	}
	for i := range p.headers {
		v, err := r.Value(&p.headers[i])
		if err != nil {
			return nil, err
		}
		if v.Kind != target.Missing {
			x.Headers = append(x.Headers, kgo.RecordHeader{Key: p.headers[i].Name, Value: []byte(v.String())})
		}
	}
	for _, u := range r.Properties().UserProperties {
		if !slices.ContainsFunc(p.headers, func(f target.Field) bool { return f.Name == u.Key }) { // a publisher must not forge id
			x.Headers = append(x.Headers, kgo.RecordHeader{Key: u.Key, Value: []byte(u.Value)})
		}
	}
	return x, nil
}

func (p *producer) Close() {
	if p.client != nil {
		p.client.Close()
		p.client = nil
	}
}
