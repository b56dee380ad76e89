package target

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/limits/timeslice"
	"github.com/lunemq/lunemq/broker/transport/socket"
	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has the settings of one sink. Those with the tag driver apply only to the drivers that list them. Immutable.
type Config struct {
	Name    string // the NAME of sink.NAME
	Section string // the first word of the settings, for errors; "" = sink
	// TimeSlice is that of the connections of Dial, see broker.Host.TimeSlice.
	TimeSlice *timeslice.Group

	Topics     []string       `key:"topic" doc:"Topic filters, separated by commas. The sink writes each message that matches one of them. Put the value in single quotes if it contains #."`
	Mountpoint string         `key:"mountpoint" doc:"Mountpoint whose messages the sink writes."`
	URL        URL            `key:"url" protects:"sink.NAME." doc:"The target: postgres://HOST/DATABASE, mysql://HOST/DATABASE, kafka://HOST:PORT/TOPIC, graphite://HOST:PORT, or an http:// or https:// URL. Databases and Kafka accept several hosts, separated by commas. TOPIC may have sources in braces; see destinations."`
	MaxBytes   value.ByteSize `key:"max_bytes" default:"1GB" range:"1kB.." doc:"Maximum size of the backlog on each node. The dead letters have the same limit."`
	WhenFull   string         `key:"when_full" default:"refuse" enum:"refuse,drop_oldest" doc:"What happens when the backlog reaches max_bytes. refuse: publishers are refused, and QoS 0 messages are dropped. drop_oldest: the oldest messages of the backlog are dropped."`
	BatchSize  int            `key:"batch_size" default:"1000" range:"1..10000" unit:"messages" doc:"Maximum number of messages in one write. A batch also ends at about 1 MB."`
	BatchDelay time.Duration  `key:"batch_delay" default:"100" unit:"ms" range:"0..1min" doc:"How long a message may wait for others to fill its batch."`
	Timeout    time.Duration  `key:"timeout" default:"30" unit:"s" range:"1..3600" doc:"Time limit for connecting and for one write. The sink then tries again."`
	Decode     string         `key:"decode" default:"none" enum:"none,sparkplug" doc:"sparkplug: convert Sparkplug B payloads to JSON before fields and on_sink see them. Aliases are resolved if sparkplug.enabled is on. A malformed payload becomes a dead letter."`
	Hook       bool           `key:"hook" default:"off" doc:"Call the hook on_sink for each message before it is sent. Messages wait while no script answers. The source hook turns this on, too."`

	Fields       map[string]Source `key:"field.FIELD" doc:"Source of a column or field: id, ts, topic, topic.N, client_id, mountpoint, qos, retain, payload, payload.PATH, property.NAME, user_property.NAME, user_properties, row, row.PATH, row_key, match.GROUP, hook, or a text in double quotes with sources in braces. A or B takes B if A is missing. A type may follow: as text, integer, float, round(PLACES), boolean, json, time(UNIT), time(ZONE) or time(FORMAT, ZONE)."`
	Rows         Source            `key:"rows" doc:"An array or object in the payload, as payload or payload.PATH. Each of its elements becomes a row, which fields read with the sources row, row.PATH and row_key. If empty, a message is one row."`
	Pattern      string            `key:"pattern" doc:"Regular expression (RE2) for payloads that are text. The source match.GROUP is one of its groups, by name or number. A payload that does not match becomes a dead letter."`
	Table        string            `key:"table" driver:"true" doc:"SQL: the table, with an optional schema. It may have sources in braces; see destinations."`
	Destinations []string          `key:"destinations" driver:"true" doc:"SQL and Kafka: the tables or topics that messages may choose, separated by commas; * stands for any characters. Required if the name has sources in braces. A message that chooses another becomes a dead letter."`
	UpsertKey    []string          `key:"upsert_key" driver:"true" doc:"SQL: keep only the latest row for each value of these columns, which need a unique index. If empty, every row is kept."`
	UpsertOrder  string            `key:"upsert_order" driver:"true" default:"ts" doc:"SQL: the column with the time or number that decides which row is the latest. Among equal values the later arrival wins."`
	Format       string            `key:"format" driver:"true" default:"auto" enum:"auto,json_lines,json_array,influxdb,victoriametrics" doc:"HTTP: format of the requests. influxdb and victoriametrics are the line protocol, validated for that server. auto = the line protocol for the server that answers if the path of the URL ends in /write, otherwise json_lines."`
	Measurement  Template          `key:"measurement" driver:"true" doc:"Line protocol: the measurement, a text with sources in braces. If empty, the name of the sink is used."`
	Metric       Template          `key:"metric" driver:"true" doc:"Graphite: the name of the metric, a text with sources in braces, such as plant.{topic.2}. The name of each field is appended. If empty, {topic} is used."`
	Tags         map[string]Source `key:"tag.TAG" driver:"true" doc:"Line protocol and Graphite: source of a tag."`
	Time         Source            `key:"time" driver:"true" doc:"Line protocol, Graphite and Kafka: source of the timestamp. Declare its unit, zone or format as for a field, such as payload.at as time(ms). If empty, the time of arrival is used."`
	MaxAhead     time.Duration     `key:"max_ahead" driver:"true" default:"3600" unit:"s" range:"0.." doc:"Line protocol, Graphite, Kafka and upserts: a message whose timestamp is this much later than its arrival becomes a dead letter. 0 = no limit."`
	MaxAge       time.Duration     `key:"max_age" driver:"true" default:"0" unit:"s" range:"0.." doc:"Line protocol and Graphite: the retention of the target. A message with an older timestamp becomes a dead letter, because the target would drop it silently. 0 = no limit, or the retention that VictoriaMetrics reports."`
	RecordKey    Source            `key:"key" driver:"true" doc:"Kafka: source of the record's key, which selects the partition. If empty, the MQTT topic is used."`
	Headers      map[string]Source `key:"header.HEADER" driver:"true" doc:"Kafka: source of a header of the record."`

	Username    string                  `key:"username" driver:"true" doc:"User name for the database, Kafka (SASL) or HTTP basic authentication. It overrides the one in the URL."`
	Password    value.Secret            `key:"password" driver:"true" doc:"Password of that user. It overrides the one in the URL."`
	SASL        string                  `key:"sasl" driver:"true" default:"scram-sha-512" enum:"plain,scram-sha-256,scram-sha-512" doc:"Kafka: the SASL mechanism. It is used if there is a user name."`
	Token       value.Secret            `key:"token" driver:"true" doc:"HTTP: API token for the Authorization header. It is sent as Bearer, or as Token for the line protocol unless format is victoriametrics."`
	HTTPHeaders map[string]value.Secret `key:"http_header.HEADER" driver:"true" protects:"sink." doc:"HTTP: a header of each request. Its value is treated as a secret."`

	TLS TLS
}

// TLS has the TLS settings of a sink or source.
type TLS struct {
	Required    bool         `key:"tls" default:"off" doc:"Require TLS, and verify the server's certificate. https:// URLs and the other TLS settings turn this on, too."`
	CAFile      string       `key:"cafile" doc:"CA certificates (PEM) used to verify the server. If empty, the system CAs are used."`
	CertFile    string       `key:"certfile" doc:"Client certificate (PEM), followed by any intermediate CA certificates. If empty, none is sent."`
	KeyFile     string       `key:"keyfile" doc:"Private key (PEM) of certfile."`
	KeyPassword value.Secret `key:"keyfile_password" protects:"none" doc:"Password of an encrypted keyfile."`
	SNI         string       `key:"sni" doc:"Server name for SNI, which the server's certificate must match. If empty, the host of the URL is used."`
	Insecure    bool         `key:"insecure" default:"off" doc:"Do not verify the server's certificate. Any server at the address can then read the password and the messages."`
}

// Key returns the full name of a setting of the sink.
func (c *Config) Key(setting string) string {
	return cmp.Or(c.Section, "sink") + "." + c.Name + "." + setting
}

// Unsupported returns the settings that differ from their defaults although the driver does not have them.
func (c *Config) Unsupported(d *Driver) (settings []string) {
	for f, v := range reflect.ValueOf(c).Elem().Fields() {
		key, _, _ := strings.Cut(f.Tag.Get("key"), ".")
		switch {
		case f.Tag.Get("driver") == "" || slices.Contains(d.Settings, key) || v.IsZero():
		case v.Kind() == reflect.Map:
			for _, name := range v.MapKeys() {
				settings = append(settings, key+"."+name.String())
			}
		case v.Kind() == reflect.String && v.String() == f.Tag.Get("default"):
		case key == "max_ahead" && c.MaxAhead == time.Hour:
		default:
			settings = append(settings, key)
		}
	}
	slices.Sort(settings)
	return settings
}

// Field is a named value of a record, with its source. Immutable.
type Field struct {
	Name    string // of the column, field, tag or header, and in the fields that on_sink returns
	Setting string // full name of its setting
	Source  Source
}

// Field returns the field of a single setting, such as "time".
func (c *Config) Field(setting string, s Source) Field {
	return Field{Name: setting, Setting: c.Key(setting), Source: s}
}

// List returns the fields of a table of settings, such as "tag", sorted by name.
func (c *Config) List(prefix string, table map[string]Source) (list []Field) {
	for _, name := range slices.Sorted(maps.Keys(table)) {
		list = append(list, Field{Name: strings.ReplaceAll(name, `\.`, "."), Setting: c.Key(prefix + "." + name), Source: table[name]})
	}
	return list
}

// AllFields returns every field that the settings declare.
func (c *Config) AllFields() []Field {
	list := slices.Concat(c.List("field", c.Fields), c.List("tag", c.Tags), c.List("header", c.Headers))
	for _, f := range []Field{c.Field("time", c.Time), c.Field("key", c.RecordKey)} {
		if !f.Source.IsZero() {
			list = append(list, f)
		}
	}
	return list
}

// UsesHook reports whether the sink calls on_sink.
func (c *Config) UsesHook() bool {
	return c.Hook || slices.ContainsFunc(c.AllFields(), func(f Field) bool { return f.Source.has((*Source).needsHook) })
}

// Chooses reports whether messages choose their table or Kafka topic.
func (c *Config) Chooses() bool { return len(c.Destinations) > 0 }

// Login returns the user name and the password, from their settings or else from the URL.
func (c *Config) Login() (user, password string) {
	u := c.URL.Parsed()
	user = u.User.Username()
	password, _ = u.User.Password()
	if c.Username != "" {
		user = c.Username
	}
	if !c.Password.IsZero() {
		password = c.Password.Reveal()
	}
	return user, password
}

// UsesTLS reports whether the settings require TLS.
func (c *Config) UsesTLS() bool {
	return c.TLS.Required || c.URL.Scheme() == "https" || c.TLS.CAFile != "" || c.TLS.CertFile != "" || c.TLS.KeyFile != "" || c.TLS.SNI != "" || c.TLS.Insecure
}

// TLSConfig reads the TLS files. It returns nil if the sink does not use TLS. The server name is empty unless sni is
// set. An error is an *Error.
func (c *Config) TLSConfig() (*tls.Config, error) {
	if !c.UsesTLS() {
		return nil, nil
	}
	config, err := tlsconfig.Client{ServerName: c.TLS.SNI, CAFile: c.TLS.CAFile, Insecure: c.TLS.Insecure,
		CertFile: c.TLS.CertFile, KeyFile: c.TLS.KeyFile, KeyPassword: c.TLS.KeyPassword.Reveal()}.Config()
	if file, ok := errors.AsType[*tlsconfig.FileError](err); ok {
		return nil, c.Errorf(file.Setting, "name a PEM file that the broker can read", "%s", strings.TrimPrefix(err.Error(), file.Setting+": "))
	}
	return config, err
}

// Dial connects to HOST:PORT, with TLS if the settings require it. An error is an *Error.
func (c *Config) Dial(ctx context.Context, address string) (net.Conn, error) {
	config, err := c.TLSConfig()
	if err != nil {
		return nil, err
	}
	conn, err := c.dial(ctx, address, config, false)
	if err != nil {
		return nil, c.Unreachable(err)
	}
	return conn, nil
}

// DialWith is Dial with a result of TLSConfig, for a protocol in which only an answer confirms output. An error is for Unreachable.
func (c *Config) DialWith(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
	return c.dial(ctx, address, config, true)
}

// dial implements both. With discards, closing the connection to a tenant's server may discard its output.
func (c *Config) dial(ctx context.Context, address string, config *tls.Config, discards bool) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if c.TimeSlice != nil {
		socket.Control(conn, socket.LimitTenant)
		if discards {
			conn = socket.Discarding(conn)
		}
		conn = c.TimeSlice.Conn(conn)
	}
	if config == nil {
		return conn, nil
	}
	return tlsconfig.Handshake(ctx, conn, address, config)
}

// Unreachable returns the Error for a connection that has failed.
func (c *Config) Unreachable(err error) *Error {
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return c.Errorf("sni", "set it to a name in the certificate", "%v", err)
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return c.Errorf("cafile", "set it to the CA that signed the certificate", "%v", err)
	}
	return c.Errorf("url", "check that the target runs at "+strings.Join(c.URL.Hosts(0), ",")+", and whether it expects TLS", "%v", err)
}

// Redact hides the secrets of the sink in a text. Libraries and servers may repeat them in their errors.
func (c *Config) Redact(text string) string {
	_, password := c.Login()
	secrets := append(c.URL.secrets(), password, c.Token.Reveal())
	for _, h := range c.HTTPHeaders {
		secrets = append(secrets, h.Reveal(), h.Reveal()[strings.LastIndexByte(h.Reveal(), ' ')+1:])
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may contain another
	for _, s := range secrets {
		if s != "" {
			text = strings.ReplaceAll(text, s, value.Hidden)
		}
	}
	return value.HideURLSecrets(text)
}
