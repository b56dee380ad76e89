package kafka

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for kafka URLs.
func Driver() target.Driver {
	return target.Driver{Name: "kafka", Example: "kafka://HOST:9092/TOPIC", New: newProducer,
		Settings: []string{"key", "header", "time", "max_ahead", "username", "password", "sasl"},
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

	client *kgo.Client // nil while it is disconnected
}

var validTopic = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

func newProducer(c *target.Config) (target.Target, error) {
	u := c.URL.Parsed()
	p := &producer{config: c, topic: strings.TrimPrefix(u.Path, "/"), key: c.Field("key", c.RecordKey), clock: c.Clock(),
		headers: c.WithDefaults(c.List("header", c.Headers), "id", "topic", "client_id"), fields: c.List("field", c.Fields)}
	if c.RecordKey.IsZero() {
		p.key.Source = target.Builtin("topic")
	}
	switch user, password := c.Login(); {
	case len(c.URL.Hosts(0)) == 0 || u.RawQuery != "":
		return nil, c.Errorf("url", "write kafka://HOST:PORT,HOST:PORT/TOPIC", "a Kafka URL has hosts, a topic and no parameters")
	case !validTopic.MatchString(p.topic) || p.topic == "." || p.topic == "..":
		return nil, c.Errorf("url", "end the URL with /TOPIC: up to 249 letters, digits, dots, - and _", "%q is not a valid Kafka topic", p.topic)
	case (user == "") != (password == ""):
		return nil, c.Errorf("username", "set both, or neither", "SASL needs a user name and a password")
	}
	return p, nil
}

// options returns the options of the client. RecordDeliveryTimeout is not among them: it runs from a record's timestamp,
// so it would fail a backlog without sending it.
func (p *producer) options() ([]kgo.Opt, error) {
	list := []kgo.Opt{kgo.SeedBrokers(p.config.URL.Hosts(9092)...), kgo.ClientID("lunemq"), kgo.DisableClientMetrics(),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchMaxBytes(maxRecord), kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RequestRetries(1), kgo.RecordRetries(5)} // the sink retries, and reports the cause meanwhile
	config, err := p.config.TLSConfig()
	if config != nil {
		list = append(list, kgo.DialTLSConfig(config))
	}
	switch user, password := p.config.Login(); {
	case user == "":
	case p.config.SASL == "plain":
		list = append(list, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case p.config.SASL == "scram-sha-256":
		list = append(list, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	default:
		list = append(list, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	return list, err
}

// Connect requests the metadata of the topic, without creating it.
func (p *producer) Connect(ctx context.Context) error {
	if p.client != nil {
		return nil
	}
	options, err := p.options()
	if err != nil {
		return err
	}
	if p.client, err = kgo.NewClient(options...); err != nil {
		return p.config.Unreachable(err)
	}
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &p.topic}}
	response, err := request.RequestWith(ctx, p.client)
	if err == nil && len(response.Topics) > 0 {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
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
	c := p.config
	switch user, _ := c.Login(); {
	case isAny(err, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID):
		return c.Errorf("url", "create the topic, or correct the URL", "the Kafka topic %s does not exist", p.topic)
	case isAny(err, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState):
		return c.Errorf("sasl", "choose a mechanism that the listener has enabled", "%v", err)
	case isAny(err, kerr.SaslAuthenticationFailed):
		return c.Errorf("password", "check the user name, the password and "+c.Key("sasl"), "%v", err)
	case isAny(err, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed):
		return c.Errorf("username", "permit the user to write to the topic "+p.topic, "%v", err)
	case errors.As(err, new(*kerr.Error)):
		return c.Errorf("url", "check the state of the topic's partitions and replicas", "%v", err)
	case user != "":
		e := c.Unreachable(err)
		e.Remedy += "; some servers also close the connection if " + c.Key("password") + " is wrong"
		return e
	}
	return c.Unreachable(err)
}

func isAny(err error, list ...error) bool {
	return slices.ContainsFunc(list, func(e error) bool { return errors.Is(err, e) })
}

func (p *producer) Write(ctx context.Context, records []*target.Record) error {
	batch, origin := make([]*kgo.Record, 0, len(records)), make(map[*kgo.Record]*target.Record, len(records))
	for _, r := range records {
		var x *kgo.Record
		if x, r.Invalid = p.encode(r); r.Invalid == nil {
			batch, origin[x] = append(batch, x), r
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
		default:
			failed = cmp.Or(failed, result.Err)
		}
	}
	switch {
	case failed != nil:
		return p.fail(failed)
	case rejected != nil:
		return &target.Rejection{Err: rejected}
	}
	return nil
}

func (p *producer) encode(r *target.Record) (x *kgo.Record, err error) {
	x = &kgo.Record{Topic: p.topic, Value: r.Message.Payload}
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
