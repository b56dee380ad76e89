package source

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/spool"
)

// maxProperties is what the client of a tenant may put into one message.
const maxProperties = 1000

// ownProperties are the user properties that a header cannot forge.
var ownProperties = []string{"kafka_topic", "kafka_partition", "kafka_offset", "kafka_timestamp", "kafka_key", "kafka_key_base64"}

// isText reports whether all clients accept a string. Some disconnect at the characters that MQTT advises against.
//
// Spec: MQTT 5.0 §1.5.4.
func isText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Noncharacter_Code_Point, r) })
}

// convert returns a record in the form of its dead letter: the topic is still that of Kafka, so that a retry can apply
// other settings. Reason is set if it must become one.
func (s *source) convert(r *kgo.Record) (e spool.Entry) {
	var p packet.MessageProperties
	add := func(name, text string) {
		if !isText(text) {
			name, text = name+"_base64", base64.StdEncoding.EncodeToString([]byte(text))
		}
		if !isText(name) || max(len(name), len(text)) > math.MaxUint16 || len(p.UserProperties) == maxProperties {
			if e.Reason == "" {
				e.Reason = fmt.Sprintf("%.40q does not fit into the user properties; a retry publishes the record without it", name)
			}
			return
		}
		p.UserProperties = append(p.UserProperties, mqtt.UserProperty{Key: name, Value: text})
	}
	add("kafka_topic", r.Topic)
	add("kafka_partition", strconv.Itoa(int(r.Partition)))
	add("kafka_offset", strconv.FormatInt(r.Offset, 10))
	add("kafka_timestamp", strconv.FormatInt(r.Timestamp.UnixMilli(), 10))
	if r.Key != nil {
		add("kafka_key", string(r.Key))
	}
	for _, h := range r.Headers {
		if h.Key == "kafka_topic" && string(h.Value) == r.Topic {
			e.Reason = "the record was read from this Kafka topic before and written back, which is a loop; change the topic of the source or the filter of the sink"
		}
		if !slices.Contains(ownProperties, h.Key) {
			add(h.Key, string(h.Value))
		}
	}
	// The value is part of a whole fetch, which a queued or retained message must not keep in memory.
	e.Message = &mqtt.Message{Mountpoint: s.settings.Mountpoint, Topic: r.Topic, Payload: slices.Clone(r.Value), Properties: p.Append(nil),
		QoS: mqtt.AtLeastOnce, Publisher: mqtt.SessionKey{Mountpoint: s.settings.Mountpoint, ClientID: s.clientID()}}
	return e
}

// address returns the message to publish for a result of convert. Only a part at the very end of the template may have
// several levels, so a record cannot leave the topics that the template describes.
func (s *source) address(record *mqtt.Message) (*mqtt.Message, error) {
	rest, escapes := s.template.Literals(), false
	name, err := s.template.Expand(nil, &target.Record{Message: record, Arrival: time.Now()}, func(b []byte, _ target.Source, text string) []byte {
		rest = rest[1:]
		escapes = escapes || strings.Contains(text, "/") && (len(rest) > 1 || rest[0] != "")
		return append(b, text...)
	})
	m := *record
	m.Topic, m.Retain = string(name), s.settings.Retain
	switch {
	case err != nil:
	case escapes:
		err = errors.New("a value contains a slash, which is permitted only at the end of the topic")
	case strings.HasPrefix(m.Topic, "$") || !isText(m.Topic):
		err = fmt.Errorf("%.80q begins with $ or has a control character", m.Topic)
	default:
		return &m, nil
	}
	return nil, fmt.Errorf("%s = %s: %w", s.server.Key("topic"), s.settings.Topic, err)
}
