package jwt

import (
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

type metrics struct {
	accepted, invalid, expired, unchecked metric.Counter
	loads, loadErrors                     metric.Counter
	keys                                  metric.Gauge
}

// count counts a token that is not accepted.
func (m *metrics) count(c class) {
	switch c {
	case expired:
		m.expired.Inc(1)
	case outage:
		m.unchecked.Inc(1)
	default:
		m.invalid.Inc(1)
	}
}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	m := &p.metrics
	return []metric.Definition{
		{Name: "jwt_accepted", OID: "24.1", Unit: "tokens", Instrument: &m.accepted, Help: "Valid tokens, at logins and re-authentications."},
		{Name: "jwt_invalid", OID: "24.2", Unit: "tokens", Instrument: &m.invalid, Help: "Tokens refused for their signature or their claims, other than expiry."},
		{Name: "jwt_expired", OID: "24.3", Unit: "tokens", Instrument: &m.expired, Help: "Tokens refused because they had expired."},
		{Name: "jwt_unchecked", OID: "24.4", Unit: "tokens", Instrument: &m.unchecked, Help: "Tokens that could not be checked because the keys of their provider could not be loaded."},
		{Name: "jwt_key_loads", OID: "24.5", Unit: "loads", Instrument: &m.loads, Help: "Attempts to load the public keys of a token provider."},
		{Name: "jwt_key_load_errors", OID: "24.6", Unit: "loads", Instrument: &m.loadErrors, Help: "Attempts to load the public keys of a token provider that failed or found no usable key."},
		{Name: "jwt_keys", OID: "24.7", Unit: "keys", Instrument: &m.keys, Help: "Public keys of all token providers that are in use."},
	}
}

// AlarmKeysUnavailable is the alarm jwt_keys_unavailable.
var AlarmKeysUnavailable = alarm.New(alarm.Entry{Text: "jwt_keys_unavailable", Number: 88, Severity: alarm.Critical, Subject: "provider", FailsHooks: true,
	Help:    "The keys of a token provider cannot be loaded. Cached keys stay in use; clients whose tokens need another key are disconnected and can retry. Clears when the keys are loaded.",
	Remedy:  "repair the provider or the way to it, or correct the jwt setting that the alarm names",
	Command: "jwt show"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmKeysUnavailable} }
