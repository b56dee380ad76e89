package scripttest

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// recorder takes the place of the broker. It changes nothing, and adds what the script would do to the output of the
// call in progress. It implements lualib.Broker and lualib.Bans.
type recorder struct {
	r *runner
	// clients answers questions about clients; nil = there are only those of the events, without subscriptions.
	clients lualib.Broker
}

// maxShown is the number of bytes of a payload that the output has.
const maxShown = 1000

// Publish implements lualib.Broker.
func (b recorder) Publish(now time.Time, m *mqtt.Message) error {
	fields := map[string]any{"topic": m.Topic, "payload": string(m.Payload), "qos": float64(m.QoS), "retain": m.Retain}
	if m.Mountpoint != "" {
		fields["mountpoint"] = m.Mountpoint
	}
	if len(m.Properties) > 0 || !m.Expires.IsZero() {
		all := properties(m.Properties).(map[string]any) // the library has encoded them
		if fields["properties"] = all; !m.Expires.IsZero() {
			all["p_message_expiry_interval"] = m.Expires.Sub(now).Seconds()
		}
	}
	if b.r.o.Events == "" { // only a test in Lua can ask for them
		b.r.published = append(b.r.published, maps.Clone(fields))
	}
	if len(m.Payload) > maxShown {
		fields["payload"] = fmt.Sprintf("%s... (%d bytes)", m.Payload[:maxShown], len(m.Payload))
	}
	b.r.logged = append(b.r.logged, "publish: "+show(fields))
	return nil
}

// Disconnect implements lualib.Broker.
func (b recorder) Disconnect(key mqtt.SessionKey, cleanup bool) bool {
	b.r.logged = append(b.r.logged, fmt.Sprintf("disconnect: {client_id=%q do_cleanup=%t mountpoint=%q}", key.ClientID, cleanup, key.Mountpoint))
	_, found := b.Subscriptions(key)
	return found
}

// Ban implements lualib.Bans.
func (b recorder) Ban(args map[string]string) error { return b.recordBan("ban", args) }

// Unban implements lualib.Bans.
func (b recorder) Unban(args map[string]string) error { return b.recordBan("unban", args) }

func (b recorder) recordBan(what string, args map[string]string) error {
	fields := map[string]any{}
	for name, value := range args {
		fields[strings.ReplaceAll(name, "-", "_")] = value
	}
	b.r.logged = append(b.r.logged, what+": "+show(fields))
	return nil
}

// Reauthorize implements lualib.Broker.
func (b recorder) Reauthorize(_ string, key mqtt.SessionKey) {
	b.r.logged = append(b.r.logged, fmt.Sprintf("reauthorize: {client_id=%q mountpoint=%q}", key.ClientID, key.Mountpoint))
}

// Subscriptions implements lualib.Broker.
func (b recorder) Subscriptions(key mqtt.SessionKey) ([]mqtt.Subscription, bool) {
	if b.clients != nil {
		if list, found := b.clients.Subscriptions(key); found {
			return list, true
		}
	}
	return nil, b.r.connections[key] != nil
}
