package events

import (
	"cmp"
	"encoding/json"
	"math"
	"net/netip"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
)

// The payloads have the fields of EMQX 5 (emqx_sys.erl), and connection. Times are Unix milliseconds.
type (
	event struct {
		ClientID   string `json:"clientid"`
		Username   string `json:"username"`
		Connection uint64 `json:"connection,omitempty"`
		Protocol   string `json:"protocol"`
		Time       int64  `json:"ts"`
	}
	connectionEvent struct {
		event
		Address      netip.Addr `json:"ipaddress"`
		Port         uint16     `json:"sockport"`
		ProtocolName string     `json:"proto_name"`
		Version      int        `json:"proto_ver"`
		ConnectedAt  int64      `json:"connected_at"`
	}
	connected struct {
		connectionEvent
		KeepAlive      uint16     `json:"keepalive"`
		CleanStart     bool       `json:"clean_start"`
		Expiry         int64      `json:"expiry_interval"` // seconds
		ReceiveMaximum uint16     `json:"receive_maximum"`
		Properties     properties `json:"conn_props"`
	}
	properties struct {
		User map[string]string `json:"User-Property,omitempty"`
	}
	disconnected struct {
		connectionEvent
		Reason         string `json:"reason"`
		DisconnectedAt int64  `json:"disconnected_at"`
	}
	subscriptionEvent struct {
		event
		Topic   string   `json:"topic"`
		Options *options `json:"subopts,omitempty"`
	}
	options struct {
		QoS               int `json:"qos"`
		NoLocal           int `json:"nl"`
		RetainAsPublished int `json:"rap"`
		RetainHandling    int `json:"rh"`
	}
)

func payload(e *lifecycle.Event) []byte {
	text, _ := json.Marshal(fields(e)) // cannot fail
	return text
}

func fields(e *lifecycle.Event) any {
	c, common := e.Connection, event{ClientID: e.Key.ClientID, Protocol: "mqtt", Time: e.Time.UnixMilli()}
	if c != nil {
		common.Username, common.Connection = c.Username, c.Number
	}
	switch s := e.Topic.Subscription; e.Kind {
	case lifecycle.Connected:
		r := e.Request
		return &connected{describe(common, c), r.KeepAlive, r.CleanStart, min(int64(c.Expiry/time.Second), math.MaxUint32),
			cmp.Or(r.ReceiveMaximum, math.MaxUint16), propertiesOf(r.UserProperties)}
	case lifecycle.Disconnected:
		return &disconnected{describe(common, c), e.Reason, common.Time}
	case lifecycle.Subscribed:
		return &subscriptionEvent{common, e.Topic.Filter, &options{int(s.QoS), bit(s.NoLocal), bit(s.RetainAsPublished), int(s.RetainHandling)}}
	default:
		return &subscriptionEvent{common, e.Topic.Filter, nil}
	}
}

func describe(common event, c *lifecycle.Connection) connectionEvent {
	protocol := "MQTT"
	if c.Version == mqtt.V31 {
		protocol = "MQIsdp"
	}
	return connectionEvent{common, c.Address, c.Port, protocol, int(c.Version), c.ConnectedAt}
}

func propertiesOf(list []mqtt.UserProperty) (p properties) {
	if len(list) > 0 {
		p.User = map[string]string{}
	}
	for _, x := range list {
		p.User[x.Key] = x.Value
	}
	return p
}

func bit(set bool) int {
	if set {
		return 1
	}
	return 0
}
