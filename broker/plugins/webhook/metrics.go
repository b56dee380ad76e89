package webhook

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// hookNames are the hooks that can be HTTP requests, by VerneMQ's names. Their
// indexes are part of OIDs: they never change.
var hookNames = [...]string{
	"auth_on_register", "auth_on_register_m5", "auth_on_publish", "auth_on_publish_m5", "auth_on_subscribe", "auth_on_subscribe_m5", "on_auth_m5",
	"on_register", "on_register_m5", "on_publish", "on_publish_m5", "on_subscribe", "on_subscribe_m5", "on_unsubscribe", "on_unsubscribe_m5",
	"on_deliver", "on_deliver_m5", "on_topic_unsubscribed", "on_offline_message", "on_message_drop", "on_client_wakeup", "on_client_offline",
	"on_client_gone", "on_session_expired", "on_config_change", "on_message_acked",
}

// HookNames returns the hooks that can be HTTP requests, by VerneMQ's names;
// those of 5.0 end in _m5.
func HookNames() []string { return hookNames[:] }

// Metrics holds the instruments of all webhooks. The zero value is ready. Safe for concurrent use.
type Metrics struct {
	endpoints metric.Rows[Row]
	hooks     [len(hookNames)]hookCounters
}

// hookCounters are the instruments of one hook, over all its endpoints.
type hookCounters struct {
	Requests, Errors, BytesSent, Cancelled, Timeouts metric.Counter
	ElapsedMS                                        metric.Counter // milliseconds
}

// hook returns the instruments of one of hookNames.
func (m *Metrics) hook(name string) *hookCounters { return &m.hooks[slices.Index(hookNames[:], name)] }

// Row is one endpoint of one webhook.
type Row struct {
	Endpoint, Hook, State, Error string
	Since                        time.Time // of the state

	Requests, Errors, Timeouts, Cancelled int64 // requests
	Dropped, Waiting                      int64 // notifications
	BytesSent                             int64 // of requests' bodies
	Elapsed                               int64 // microseconds
	Hits, Misses                          int64 // look-ups in the cache
}

var table = metric.Table{Name: "webhook", OID: "12.100", Index: []metric.Column{
	{Name: "endpoint", Field: "Endpoint", Number: 1, Help: "URL of the endpoint."},
	{Name: "hook", Field: "Hook", Number: 2, Help: "Name of the hook."},
}, Facts: []metric.Column{
	{Name: "state", Field: "State", Number: 3, Words: []string{"", "up", "failing", "unused"}, Help: "Whether the endpoint has answered the last request; unused = there was none."},
	{Name: "since", Field: "Since", Time: true, Number: 4, Help: "When it entered that state."},
	{Name: "error", Field: "Error", Number: 5, Help: "Why the last request failed, empty when it did not."},
}, Help: "Webhook endpoints."}

// Metrics implements broker.MetricProvider.
func (p *plugin) Metrics() []metric.Definition {
	m := &p.metrics
	return append([]metric.Definition{
		{Name: "webhook_requests", OID: "12.1", Unit: "requests", Instrument: &m.endpoints, Table: &table, Field: "Requests", Column: 6,
			Help: "Requests to an endpoint for a hook."},
		{Name: "webhook_errors", OID: "12.2", Unit: "requests", Instrument: &m.endpoints, Table: &table, Field: "Errors", Column: 7,
			Help: "Requests to an endpoint that failed: no connection, a timeout, a status other than 200, or an invalid response. An auth hook then refuses."},
		{Name: "webhook_timeouts", OID: "12.3", Unit: "requests", Instrument: &m.endpoints, Table: &table, Field: "Timeouts", Column: 8,
			Help: "Requests that an endpoint did not answer within response_timeout; also counted as errors."},
		{Name: "webhook_cancelled", OID: "12.4", Unit: "requests", Instrument: &m.endpoints, Table: &table, Field: "Cancelled", Column: 9,
			Help: "Requests cancelled because their client had disconnected."},
		{Name: "webhook_dropped", OID: "12.5", Unit: "notifications", Instrument: &m.endpoints, Table: &table, Field: "Dropped", Column: 10,
			Help: "Notifications dropped because the queue of an endpoint exceeded webhooks.max_waiting or 64 MB, or because they failed."},
		{Name: "webhook_waiting", OID: "12.6", Unit: "notifications", Instrument: &m.endpoints, Table: &table, Field: "Waiting", Column: 11, Kind: metric.KindGauge,
			Help: "Notifications queued for an endpoint."},
		{Name: "webhook_bytes_sent", OID: "12.7", Unit: "bytes", Instrument: &m.endpoints, Table: &table, Field: "BytesSent", Column: 12,
			Help: "Bytes of the bodies of requests to an endpoint."},
		{Name: "webhook_elapsed", OID: "12.8", Unit: "microseconds", Instrument: &m.endpoints, Table: &table, Field: "Elapsed", Column: 13,
			Help: "Total duration of requests to an endpoint."},
		{Name: "webhook_cache_hits", OID: "12.9", Unit: "questions", Instrument: &m.endpoints, Table: &table, Field: "Hits", Column: 14,
			Help: "Requests decided by a cached response of the endpoint."},
		{Name: "webhook_cache_misses", OID: "12.10", Unit: "questions", Instrument: &m.endpoints, Table: &table, Field: "Misses", Column: 15,
			Help: "Requests for which the cache had no response."},
	}, m.byHook()...)
}

// byHook returns VerneMQ's metrics: webhooks_HOOK_requests and so on.
func (m *Metrics) byHook() (list []metric.Definition) {
	for i, hook := range hookNames {
		h := &m.hooks[i]
		counters := []metric.Definition{ // in the order of their OIDs
			{Name: "requests", Unit: "requests", Instrument: &h.Requests, Help: "Requests for the hook %s, to all its endpoints."},
			{Name: "errors", Unit: "requests", Instrument: &h.Errors, Help: "Requests for the hook %s that failed."},
			{Name: "bytes_sent", Unit: "bytes", Instrument: &h.BytesSent, Help: "Bytes of the bodies of requests for the hook %s."},
			{Name: "cancelled", Unit: "requests", Instrument: &h.Cancelled, Help: "Requests for the hook %s cancelled because their client had disconnected."},
			{Name: "timeouts", Unit: "requests", Instrument: &h.Timeouts, Help: "Requests for the hook %s that no endpoint answered in time."},
			{Name: "elapsed_ms", Unit: "milliseconds", Instrument: &h.ElapsedMS, Help: "Total duration of requests for the hook %s."},
		}
		if !strings.HasPrefix(hook, "auth_on_register") {
			counters = counters[:3]
		}
		for k, d := range counters {
			d.Name, d.Help = "webhooks_"+hook+"_"+d.Name, strings.Replace(d.Help, "%s", hook, 1)
			d.OID = "12." + strconv.Itoa(201+10*i+k)
			list = append(list, d)
		}
	}
	return list
}

// AlarmFailing is the alarm webhook_failing.
var AlarmFailing = alarm.New(alarm.Entry{Text: "webhook_failing", Number: 60, Severity: alarm.Critical, Subject: "endpoint", FailsHooks: true,
	Help:    "A webhook endpoint has failed five times in a row. Clients that depend on its decision are refused, and events for it are lost. Clears when it answers, or when no hook uses it any longer.",
	Remedy:  "repair the endpoint, or remove it with webhooks deregister",
	Command: "webhooks show"})

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmFailing} }
