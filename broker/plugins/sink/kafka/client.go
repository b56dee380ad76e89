package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

var validTopic = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// Check returns a *target.Error if the URL, the login or a topic is invalid.
func Check(c *target.Config, topics ...string) error {
	if u := c.URL.Parsed(); u.Scheme != "kafka" || len(c.URL.Hosts(0)) == 0 || u.RawQuery != "" {
		return c.Errorf("url", "write kafka://HOST:PORT,HOST:PORT/TOPIC", "a Kafka URL has hosts, a topic and no parameters")
	}
	for _, name := range topics {
		if !validTopic.MatchString(name) || name == "." || name == ".." {
			return c.Errorf("url", "end the URL with /TOPIC: up to 249 letters, digits, dots, - and _", "%q is not a valid Kafka topic", name)
		}
	}
	if user, password := c.Login(); (user == "") != (password == "") {
		return c.Errorf("username", "set both, or neither", "SASL needs a user name and a password")
	}
	return nil
}

// NewClient returns a client with the hosts, the TLS settings and the login of c. An error is a *target.Error.
func NewClient(c *target.Config, options ...kgo.Opt) (*kgo.Client, error) {
	return NewWrappedClient(c, func(conn net.Conn) net.Conn { return conn }, options...)
}

// NewWrappedClient is NewClient with a function that wraps each connection, above TLS.
func NewWrappedClient(c *target.Config, wrap func(net.Conn) net.Conn, options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.SeedBrokers(c.URL.Hosts(9092)...), kgo.ClientID("lunemq"), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(250*time.Millisecond))
	config, err := c.TLSConfig()
	if err != nil {
		return nil, err
	}
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	dial := dialer.DialContext
	if config != nil {
		dial = (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext
	}
	options = append(options, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}))
	switch user, password := c.Login(); {
	case user == "":
	case c.SASL == "plain":
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case c.SASL == "scram-sha-256":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	default:
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, c.Unreachable(err)
	}
	return client, nil
}

// FindTopic requests the metadata of a topic, without creating it. Its error is for Explain.
func FindTopic(ctx context.Context, client *kgo.Client, name string) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	response, err := request.RequestWith(ctx, client)
	if err == nil && len(response.Topics) > 0 {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	return err
}

// Explain converts an error of a client that uses a topic into one for the operator.
func Explain(c *target.Config, topic string, err error) *target.Error {
	switch user, _ := c.Login(); {
	case isAny(err, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID):
		return c.Errorf("url", "create the topic, or correct the URL", "the Kafka topic %s does not exist", topic)
	case isAny(err, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState):
		return c.Errorf("sasl", "choose a mechanism that the listener has enabled", "%v", err)
	case isAny(err, kerr.SaslAuthenticationFailed):
		return c.Errorf("password", "check the user name, the password and "+c.Key("sasl"), "%v", err)
	case isAny(err, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed):
		return c.Errorf("username", "give the user access to the topic "+topic, "%v", err)
	case isAny(err, kerr.GroupAuthorizationFailed):
		return c.Errorf("group", "give the user access to the group", "%v", err)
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
