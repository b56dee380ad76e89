package source

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has all sources of the configuration. Immutable.
type Config struct {
	_ struct{} `doc:"Sources: publish the records of Kafka topics"`

	Sources map[string]Settings `key:"source.NAME" reload:"live" doc:"A source."`
}

// Settings are those of one source.
type Settings struct {
	URL        target.URL   `key:"url" protects:"source.NAME." doc:"kafka://HOST:PORT/TOPIC. Several hosts and topics are separated by commas."`
	Group      string       `key:"group" doc:"The consumer group. A new group begins with the oldest records. If empty, lunemq-NAME is used."`
	Topic      string       `key:"topic" doc:"The MQTT topic name, with parts of the record in braces: {topic}, {key}, {header.NAME} or {payload.PATH}. Required."`
	Mountpoint string       `key:"mountpoint" doc:"Mountpoint in which the source publishes."`
	Retain     bool         `key:"retain" default:"off" doc:"Publish retained messages. A tombstone or an empty value then deletes one."`
	Username   string       `key:"username" doc:"User name for SASL. It overrides the one in the URL."`
	Password   value.Secret `key:"password" doc:"Password of that user. It overrides the one in the URL."`
	SASL       string       `key:"sasl" default:"scram-sha-512" enum:"plain,scram-sha-256,scram-sha-512" doc:"The SASL mechanism. It is used if there is a user name."`
	TLS        target.TLS
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Sources)) {
		if c.Sources[name].TLS.Insecure {
			report("source."+name+".insecure", "the source "+name+" does not verify Kafka, so a server that impersonates it gets the password and can publish",
				"set source."+name+".cafile instead")
		}
	}
}

// source is one source with one version of its settings. Immutable.
type source struct {
	name, group string
	settings    Settings
	server      *target.Config
	topics      []string // of Kafka
	template    target.Template
}

func (s *source) spoolName() string { return "source." + s.name }
func (s *source) clientID() string  { return "source:" + s.name }

var (
	validName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)
	// recordParts translates the parts of a record to their places in the result of convert.
	recordParts = strings.NewReplacer("{key}", "{user_property.kafka_key}", "{header.", "{user_property.")
)

// sourcesOf returns the valid sources sorted by name, and a *value.SettingError for each other one.
func sourcesOf(cfg *conf.Result) (list []*source, bad []error) {
	all := conf.Section[Config](cfg).Sources
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if s, err := newSource(name, all[name]); err != nil {
			bad = append(bad, settingError(err))
		} else {
			list = append(list, s)
		}
	}
	return list, bad
}

func settingError(err error) error {
	if e, ok := errors.AsType[*target.Error](err); ok {
		return &value.SettingError{Setting: e.Setting, Err: err}
	}
	return err
}

func newSource(name string, x Settings) (*source, error) {
	c := &target.Config{Section: "source", Name: name, URL: x.URL, Username: x.Username, Password: x.Password, SASL: x.SASL, TLS: x.TLS}
	s := &source{name: name, group: cmp.Or(x.Group, "lunemq-"+name), settings: x, server: c,
		topics: strings.Split(strings.TrimPrefix(x.URL.Parsed().Path, "/"), ",")}
	err := s.template.UnmarshalText([]byte(recordParts.Replace(x.Topic)))
	switch {
	case !validName.MatchString(name) || name == "rejected":
		return nil, c.Errorf("url", "use up to 64 letters, digits, - and _, but not the word rejected", "a source cannot have the name %s", name)
	case x.Topic == "":
		return nil, c.Errorf("url", "set "+c.Key("topic"), "the source has no MQTT topic")
	case x.URL.IsZero():
		return nil, c.Errorf("topic", "set "+c.Key("url"), "the source has no URL")
	case err != nil || s.template.NeedsMapping():
		return nil, c.Errorf("topic", "use {topic}, {key}, {header.NAME} or {payload.PATH}", "%q has an invalid part in braces", x.Topic)
	case x.Topic[0] == '$' || topic.ValidateName(strings.Join(s.template.Literals(), "x"), 0) != nil:
		return nil, c.Errorf("topic", "write a topic name without wildcards that does not begin with $", "a source cannot publish to %q", x.Topic)
	case (x.TLS.CertFile == "") != (x.TLS.KeyFile == ""):
		return nil, c.Errorf("certfile", "set both, or neither", "only one of certfile and keyfile is set")
	}
	return s, kafka.Check(c, s.topics...)
}
