package bridge

import (
	"fmt"
	"hash/crc32"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has all bridges of the configuration. Immutable.
type Config struct {
	_ struct{} `doc:"Bridges to other brokers (plugins.bridge = on)"`

	Prefixes string `key:"bridge.topic_prefixes" default:"text" vernemq:"levels" enum:"text,levels" reload:"live" doc:"How prefixes are joined with the pattern of a topic. text: as written, like Mosquitto, so log/ and a/* give log/a/*. levels: with a / between them, like VerneMQ, so log and a/* give log/a/*."`

	TCP map[string]TCP `key:"bridge.tcp.NAME" port:"1883" reload:"live" doc:"A bridge over TCP."`
	SSL map[string]SSL `key:"bridge.ssl.NAME" port:"8883" reload:"live" doc:"A bridge over TLS."`
}

// TCP is one bridge.tcp.NAME.
type TCP struct {
	Remote value.Address `key:"" doc:"HOST:PORT of the remote broker, or local:/PATH:0 for its Unix socket."`
	Options
}

// SSL is one bridge.ssl.NAME.
type SSL struct {
	Remote value.Address `key:"" doc:"HOST:PORT of the remote broker."`
	Options
	TLS
}

// Options are the common options of all bridges.
type Options struct {
	CleanSession  bool           `key:"cleansession" default:"off" doc:"Connect with a clean session. The remote broker then deletes the bridge's session on disconnect, so messages published there in the meantime are missed. Outgoing messages are queued locally either way."`
	ClientID      string         `key:"client_id" default:"auto" doc:"Client identifier on the remote broker. auto = HOSTNAME.BRIDGE, the names of this host and of the bridge. A cluster uses that of the first node that connects, until the setting is changed."`
	KeepAlive     time.Duration  `key:"keepalive_interval" default:"60" unit:"s" range:"0..65535" doc:"Keep alive of the connection. If the remote broker does not answer, the bridge reconnects. 0 = off."`
	Mountpoint    string         `key:"mountpoint" doc:"Local mountpoint that the bridge belongs to."`
	Username      string         `key:"username" doc:"User name on the remote broker."`
	Password      value.Secret   `key:"password" doc:"Password on the remote broker."`
	Restart       time.Duration  `key:"restart_timeout" default:"10" mosquitto:"30" unit:"s" range:"1..86400" doc:"Maximum delay between connection attempts. The first delays are shorter."`
	TryPrivate    bool           `key:"try_private" default:"on" doc:"MQTT 3.1 and 3.1.1 only: identify as a bridge, so that the remote broker does not echo messages back and keeps RETAIN as published. If the remote broker refuses, the bridge connects as an ordinary client."`
	Version       int            `key:"mqtt_version" default:"3" mosquitto:"4" enum:"3,4,5" doc:"MQTT version: 3 is 3.1, 4 is 3.1.1, 5 is 5.0. Only 5.0 preserves message properties."`
	Buffered      int            `key:"max_outgoing_buffered_messages" default:"0" range:"0..2147483647" unit:"messages" doc:"Maximum number of messages queued for the remote broker on each node, of any QoS. Further ones are dropped and counted, although their publishers get an acknowledgement. 0 = only max_bytes applies."`
	MaxBytes      value.ByteSize `key:"max_bytes" default:"1GB" range:"1024..1099511627776" unit:"bytes" doc:"Maximum size of the messages queued for the remote broker on each node. They are kept on disk."`
	WhenFull      string         `key:"when_full" default:"refuse" enum:"refuse,drop_oldest" doc:"What happens at max_bytes. refuse: QoS 1 and 2 messages for the bridge are refused, and QoS 0 messages are dropped and counted. drop_oldest: the oldest queued messages are dropped and counted."`
	MaxInFlight   int            `key:"max_inflight_messages" default:"auto" words:"auto=0" range:"0..1000" unit:"messages" doc:"Maximum number of messages sent to the remote broker and not acknowledged. auto = 20 with MQTT 3.1 and 3.1.1, and 1000 with 5.0. A lower Receive Maximum of the remote broker always applies."`
	MaxPacketSize value.ByteSize `key:"max_packet_size" default:"0" range:"0..268435460" unit:"bytes" doc:"Size of the largest packet that the remote broker accepts. Larger messages go to the dead-letter spool. 0 = the limit that it announces, which needs MQTT 5.0."`
	INet          string         `key:"inet_version" default:"any" enum:"any,inet,inet6" doc:"IP version for the connection: inet = IPv4, inet6 = IPv6."`

	Fallbacks  []value.Address `key:"fallback_addresses" doc:"Further addresses, HOST:PORT, which are tried in order when a connection fails. They may be nodes of one cluster, or separate brokers."`
	RoundRobin bool            `key:"round_robin" default:"off" doc:"Stay at a fallback address until its connection fails. off: probe the first address every 5 seconds, and return to it."`
	WebSocket  string          `key:"websocket_path" doc:"Connect over WebSocket with this path, such as /mqtt. If empty, WebSocket is not used."`

	Notify      bool   `key:"notifications" default:"off" doc:"Publish the state of the connection on both brokers, as a retained 1 or 0. On the remote broker, 0 is the bridge's will."`
	NotifyTopic string `key:"notification_topic" doc:"Topic of the state. If empty, it is $SYS/broker/connection/CLIENT_ID/state."`
	NotifyLocal bool   `key:"notifications_local_only" default:"off" doc:"Publish the state only on this broker, for a remote broker that refuses the topic or a retained will."`

	// Topics maps numbers, "1" to "100".
	Topics map[string]Topic `key:"topic.N" doc:"PATTERN [out|in|both] [0|1|2] [retain] [LOCAL REMOTE]: messages to send (out, the default), receive (in) or both, and their QoS. Write * instead of #. LOCAL and REMOTE are topic prefixes on the local and the remote broker, $empty for none. If several patterns match a message, the one with the lowest N applies. With $empty as PATTERN, LOCAL and REMOTE are whole topic names."`
}

// Spec is one bridge of the configuration. Comparable with reflect.DeepEqual.
type Spec struct {
	Name, Kind string // "br0", "tcp"
	Remote     value.Address
	Options
	TLS *TLS // nil = none
	// Turns has the bridge's part of each outgoing $share/ filter that other bridges have, too.
	Turns map[string]turn
}

// turn is one of several equal parts of all topic names. The zero value is the whole.
type turn struct{ index, of uint32 }

func (t turn) takes(name string) bool {
	return t.of == 0 || crc32.ChecksumIEEE([]byte(name))%t.of == t.index
}

// assignTurns divides the messages of each share group among its bridges.
func assignTurns(list []Spec) {
	groups := map[[2]string][]*Spec{}
	for i := range list {
		for _, t := range list[i].Topics {
			key := [2]string{list[i].mountpoint(), t.local()}
			if t.Out && t.Share != "" && !slices.Contains(groups[key], &list[i]) {
				groups[key] = append(groups[key], &list[i])
			}
		}
	}
	for key, members := range groups {
		if len(members) == 1 {
			continue
		}
		for i, s := range members {
			if s.Turns == nil {
				s.Turns = map[string]turn{}
			}
			s.Turns[key[1]] = turn{uint32(i), uint32(len(members))}
		}
	}
}

// Specs returns all bridges, by kind and name.
func (c *Config) Specs() (list []Spec) {
	for _, name := range slices.Sorted(maps.Keys(c.SSL)) {
		b := c.SSL[name]
		list = append(list, Spec{Name: name, Kind: "ssl", Remote: b.Remote, Options: b.Options, TLS: &b.TLS})
	}
	for _, name := range slices.Sorted(maps.Keys(c.TCP)) {
		b := c.TCP[name]
		list = append(list, Spec{Name: name, Kind: "tcp", Remote: b.Remote, Options: b.Options})
	}
	if c.Prefixes == "levels" {
		for i := range list {
			list[i].Topics = withLevels(list[i].Topics)
		}
	}
	assignTurns(list)
	return list
}

// withLevels returns topics with a / appended to their prefixes.
func withLevels(topics map[string]Topic) map[string]Topic {
	topics = maps.Clone(topics)
	for n, t := range topics {
		for _, prefix := range []*string{&t.Local, &t.Remote} {
			if *prefix != "" && t.Pattern != "" {
				*prefix += "/"
			}
		}
		topics[n] = t
	}
	return topics
}

// CheckConfig implements conf.Checker. It reports errors that involve several settings.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, s := range c.Specs() {
		key := "bridge." + s.Kind + "." + s.Name
		if _, twice := c.TCP[s.Name]; twice && s.Kind == "ssl" {
			report(key, "two bridges have the name "+s.Name, "give each bridge a unique name, because the name identifies its spool")
		}
		if s.Name == "rejected" {
			report(key, "the name rejected is reserved for dead-letter spools", "give the bridge another name")
		}
		if s.Remote.Path == "" && (s.Remote.Host == "" || s.Remote.Port == 0) {
			report(key, fmt.Sprintf("%q is not the address of a broker", s.Remote), "write HOST:PORT")
		}
		for _, a := range s.Fallbacks {
			if a.Path == "" && (a.Host == "" || a.Port == 0) {
				report(key+".fallback_addresses", fmt.Sprintf("%q is not the address of a broker", a), "write HOST:PORT, HOST:PORT")
			}
		}
		if _, err := url.ParseRequestURI(s.WebSocket); s.WebSocket != "" && (err != nil || s.WebSocket[0] != '/') {
			report(key+".websocket_path", fmt.Sprintf("%q is not a path", s.WebSocket), "write a path such as /mqtt")
		}
		if err := topic.ValidateName(s.stateTopic(s.ClientID), 0); s.Notify && err != nil {
			option := ".notification_topic"
			if s.NotifyTopic == "" {
				option = ".client_id"
			}
			report(key+option, "the topic of the bridge's state is invalid: "+err.Error(), "set notification_topic to a topic name without + and #")
		}
		if s.Password.Reveal() != "" && s.Username == "" {
			report(key+".password", "MQTT 3 does not allow a password without a user name", "set "+key+".username")
		}
		for _, n := range slices.Sorted(maps.Keys(s.Topics)) {
			if i, err := strconv.Atoi(n); err != nil || i < 1 || i > maxTopics || strconv.Itoa(i) != n {
				report(key+".topic."+n, fmt.Sprintf("%q is not a number from 1 to %d", n, maxTopics), "number the patterns of a bridge")
			}
			t := s.Topics[n]
			for _, filter := range []string{t.Local + t.Pattern, t.Remote + t.Pattern} {
				if err := topic.ValidateFilter(filter, 0); err != nil {
					report(key+".topic."+n, fmt.Sprintf("prefix and pattern give %q, which is not a valid topic filter", filter), "end the prefix with /, or see bridge.topic_prefixes")
				}
			}
		}
		if s.TLS != nil {
			s.TLS.check(key, report)
		}
	}
}

// ConfigWarnings implements conf.ConfigWarner. It reports incoming patterns for this broker's own topics, and
// prefixes without a / at the end, which become a part of a level.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, s := range c.Specs() {
		for _, n := range slices.Sorted(maps.Keys(s.Topics)) {
			t := s.Topics[n]
			if t.In && isBrokerTopic(t.Local+t.Pattern) {
				report("bridge."+s.Kind+"."+s.Name+".topic."+n, fmt.Sprintf("incoming messages for %q are dropped, because these topics are reserved for this broker", t.Local+t.Pattern),
					"give the pattern a local prefix, as in: $SYS/* in 0 remote/ $empty")
			}
			for _, prefix := range []string{t.Local, t.Remote} {
				if prefix != "" && t.Pattern != "" && !strings.HasSuffix(prefix, "/") {
					report("bridge."+s.Kind+"."+s.Name+".topic."+n, fmt.Sprintf("the prefix %q and the pattern give the topic %q", prefix, prefix+t.Pattern),
						"end the prefix with / if it is a level of its own, or set bridge.topic_prefixes = levels")
				}
			}
		}
	}
}

// maxTopics is the highest number of a pattern.
const maxTopics = 100

// ordered returns the patterns by number.
func (o *Options) ordered() (list []Topic) {
	for i := 1; i <= maxTopics; i++ {
		if t, ok := o.Topics[strconv.Itoa(i)]; ok {
			list = append(list, t)
		}
	}
	return list
}

// mountpoint returns the mountpoint. "off" means none, as for listeners.
func (o *Options) mountpoint() string {
	if o.Mountpoint == "off" {
		return ""
	}
	return o.Mountpoint
}
