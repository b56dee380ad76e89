package load

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// options are the flags of a scenario. Immutable once parsed.
type options struct {
	brokers     brokers
	publishers  int
	subscribers int
	qos         mqtt.QoS
	size        int // bytes of a payload
	duration    time.Duration
	rate        float64 // messages per second and publisher, 0 = as fast as the window allows
	window      int     // messages of a publisher in flight
	single      bool    // one packet per write
	persistent  bool
	properties  bool // messages carry MQTT 5 properties
	random      bool // payloads do not compress
	varied      bool // messages differ in the lengths of topic, payload and properties
	shape       int  // of one template, see newTemplates
	jsonPayload bool // payloads are JSON objects
	version     mqtt.Version
	count       int    // connections, filters or messages
	filters     string // key of filterKinds
	threads     int
	prefix      string // of client identifiers and topics
	timeout     time.Duration
	pause       time.Duration
	json        bool
}

// brokers are the brokers under load.
type brokers struct {
	targets []*net.TCPAddr
	senders []*net.TCPAddr // where publishers connect; nil = targets
	pids    []int
	tls     *tls.Config // nil = connections are not encrypted
}

// newOptions defines the flags of a scenario in f, and returns the options that they set.
func newOptions(s *scenario, f *pflag.FlagSet) *options {
	o := &options{version: mqtt.V311}
	o.define(f)
	if err := f.Parse(strings.Fields("--url 127.0.0.1:1883 " + s.flags)); err != nil {
		panic(fmt.Sprintf("defaults of scenario %s: %v", s.name, err))
	}
	f.VisitAll(func(x *pflag.Flag) { x.DefValue, x.Changed = x.Value.String(), false })
	return o
}

// parseOptions reads the flags of a scenario.
func parseOptions(s *scenario, args []string) (*options, error) {
	f := pflag.NewFlagSet(s.name, pflag.ContinueOnError)
	o := newOptions(s, f)
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	return o, o.check(f.Args())
}

func (o *options) define(f *pflag.FlagSet) {
	f.Func("url", "broker as `tcp://HOST:PORT`; connections are spread over several, separated by commas (default tcp://127.0.0.1:1883)",
		func(s string) (err error) { o.brokers.targets, err = parseURLs(s); return err })
	f.Func("publish-url", "`URL` that publishers connect to, if it differs, such as another node of a cluster",
		func(s string) (err error) { o.brokers.senders, err = parseURLs(s); return err })
	f.Func("pid", "`PID` of the broker, to read its CPU time and memory; several are summed", func(s string) error {
		pid, err := strconv.Atoi(s)
		o.brokers.pids = append(o.brokers.pids, pid)
		return err
	})
	f.Func("tls", "encrypt connections: `full` handshakes, or resumed ones after the first; the broker's certificate is not checked", func(s string) (err error) {
		o.brokers.tls, err = tlsConfig(s)
		return err
	})
	f.IntVar(&o.publishers, "publishers", 10, "publishing connections")
	f.IntVar(&o.publishers, "pairs", 10, "publishing connections, each with its own subscriber")
	f.IntVar(&o.subscribers, "subscribers", 1, "subscribing connections")
	f.Func("qos", "quality of service `LEVEL`, 0 to 2 (default 0)", func(s string) error {
		q, err := strconv.ParseUint(s, 10, 8)
		o.qos = mqtt.QoS(q)
		return err
	})
	f.IntVar(&o.size, "size", 128, "payload in `bytes`, at least 20")
	f.DurationVar(&o.duration, "duration", 10*time.Second, "duration of the measurement, after a warm-up of a quarter of that time")
	f.Float64Var(&o.rate, "rate", 0, "messages per second per publisher, sent at fixed intervals; 0 = as fast as the window allows")
	f.IntVar(&o.window, "window", 256, "messages in flight per publisher, when no rate is set")
	f.BoolVar(&o.single, "single", false, "send each packet in its own write")
	f.BoolVar(&o.persistent, "durable", false, "subscribers use persistent sessions")
	f.BoolVar(&o.properties, "properties", false, "messages have an expiry interval, a content type and two user properties; needs --version 5.0")
	f.BoolVar(&o.random, "random", false, "give each message a different random payload, so that a store cannot compress it")
	f.BoolVar(&o.varied, "varied", false, "vary the lengths of topics and properties, and payloads from half to one and a half times --size; implies --random")
	f.BoolVar(&o.jsonPayload, "json-payload", false, "each payload is a JSON object of 115 bytes with the fields stamp, temp, unit, ok and site.id; replaces --size")
	f.Func("version", "protocol `VERSION`: 3.1, 3.1.1 or 5.0 (default 3.1.1)", func(s string) error {
		all := []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5}
		i := slices.IndexFunc(all, func(v mqtt.Version) bool { return v.String() == s })
		if i < 0 {
			return errors.New("3.1, 3.1.1 or 5.0")
		}
		o.version = all[i]
		return nil
	})
	f.IntVar(&o.count, "count", 0, "connections, filters or messages of scenarios that have --count in their description")
	f.StringVar(&o.filters, "filters", "mixed", "filters of subscriptions: exact, wildcard (+ or #), or mixed")
	f.IntVar(&o.threads, "threads", 1, "generator threads, so that the generator is not the bottleneck; the publishers are divided among them")
	f.StringVar(&o.prefix, "prefix", "bench-"+strconv.Itoa(os.Getpid()), "prefix of client identifiers and topics")
	f.DurationVar(&o.timeout, "patience", 5*time.Second, "time without a response after which a connection counts as failed and messages as lost")
	f.DurationVar(&o.pause, "pause", 500*time.Millisecond, "pause before the broker's memory is read")
	f.BoolVar(&o.json, "json", false, "print the report as JSON")
}

// check validates the options, and the arguments that remain after the flags.
func (o *options) check(args []string) error {
	switch {
	case len(args) > 0:
		return fmt.Errorf("unexpected argument %q", args[0])
	case o.qos > 2:
		return fmt.Errorf("--qos %d: 0, 1 or 2", o.qos)
	case o.size < stampSize:
		return fmt.Errorf("--size %d: the payload holds a timestamp and needs %d bytes", o.size, stampSize)
	case o.properties && o.version < mqtt.V5:
		return fmt.Errorf("--properties: MQTT %v has none; add --version 5.0", o.version)
	case o.jsonPayload && (o.random || o.varied):
		return errors.New("--json-payload excludes --random and --varied")
	case filterKinds[o.filters] == nil:
		return fmt.Errorf("--filters %q: exact, wildcard or mixed", o.filters)
	case min(o.publishers, o.subscribers, o.window, o.threads) < 1:
		return errors.New("--publishers, --pairs, --subscribers, --window and --threads must be positive")
	case o.rate < 0 || o.duration <= 0 || o.count < 0:
		return errors.New("--rate, --duration and --count must not be negative")
	}
	return nil
}

// warmup returns how long messages are sent before the measurement begins.
func (o *options) warmup() time.Duration { return o.duration / 4 }

// parseURLs reads URLs that are separated by commas.
func parseURLs(list string) (addresses []*net.TCPAddr, err error) {
	for s := range strings.SplitSeq(list, ",") {
		a, err := net.ResolveTCPAddr("tcp", strings.TrimPrefix(s, "tcp://"))
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, a)
	}
	return addresses, nil
}
