package shipped

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// panel is one graph of a dashboard: metrics of one kind and unit.
type panel struct {
	row     string
	title   string
	names   []string
	by      string // a label to group by, where that is possible
	entries []*metric.Entry
}

// mainPanels are the panels in order. Counters are shown as rates per second, histograms as
// means.
var mainPanels = []panel{
	{row: "Clients", title: "Clients", names: []string{"total_active_connections", "active_mqtt_connections", "active_mqttws_connections"}},
	{row: "Clients", title: "Offline sessions", names: []string{"sessions_offline"}},
	{row: "Clients", title: "Network connections opened, closed and refused per second", names: []string{"socket_open", "socket_close", "connections_refused", "connections_shed"}},
	{row: "Clients", title: "MQTT 3.1 and 3.1.1 clients accepted and refused per second", names: []string{"mqtt_connack_accepted_sent", "mqtt_connack_unacceptable_protocol_sent",
		"mqtt_connack_identifier_rejected_sent", "mqtt_connack_server_unavailable_sent", "mqtt_connack_bad_credentials_sent", "mqtt_connack_not_authorized_sent"}},
	{row: "Clients", title: "Keep alive timeouts per second", names: []string{"client_keepalive_expired"}},
	{row: "Clients", title: "Clients throttled by max_message_rate per second", names: []string{"max_message_rate_reached"}},
	{row: "Messages", title: "PUBLISH packets per second", names: []string{"mqtt_publish_received", "mqtt_publish_sent"}},
	{row: "Messages", title: "Bytes per second", names: []string{"bytes_received", "bytes_sent"}},
	{row: "Messages", title: "Messages routed, unrouted and refused per second", names: []string{"messages_received", "messages_routed", "messages_unrouted", "messages_refused"}},
	{row: "Messages", title: "Deliveries created and completed per second", names: []string{"deliveries_made", "deliveries_completed", "deliveries_restored"}},
	{row: "Messages", title: "Deliveries dropped per second", names: []string{"messages_dropped"}, by: "reason"},
	{row: "Messages", title: "Deliveries queued and in flight", names: []string{"deliveries_queued", "deliveries_inflight"}},
	{row: "Messages", title: "Queued messages dropped, expired, unhandled per second", names: []string{"queue_message_drop", "queue_message_expired", "queue_message_unhandled"}},
	{row: "Messages", title: "Refused for lack of permission per second", names: []string{"mqtt_publish_auth_error", "mqtt_subscribe_auth_error"}},
	{row: "Cluster", title: "Cluster members seen by each node", names: []string{"cluster_members"}},
	{row: "Cluster", title: "Links to other nodes", names: []string{"cluster_link_up"}, by: "peer"},
	{row: "Cluster", title: "Messages waiting for other nodes", names: []string{"cluster_waiting"}, by: "peer"},
	{row: "Cluster", title: "Bytes to other nodes per second", names: []string{"cluster_bytes_sent", "cluster_bytes_received", "cluster_bytes_dropped"}},
	{row: "Cluster", title: "Netsplits per second", names: []string{"netsplit_detected", "netsplit_resolved"}},
	{row: "Limits", title: "Memory", names: []string{"limit_memory_used_bytes", "limit_memory_bytes", "process_resident_memory_bytes", "vm_memory_total"}},
	{row: "Limits", title: "Disk", names: []string{"limit_disk_available_bytes", "limit_disk_free_bytes"}},
	{row: "Limits", title: "Descriptors", names: []string{"limit_descriptors_used", "limit_descriptors"}},
	{row: "Limits", title: "CPU", names: []string{"system_utilization"}},
	{row: "Limits", title: "Goroutines", names: []string{"system_process_count", "system_run_queue"}},
	{row: "Limits", title: "Alarms", names: []string{"alarms_active"}},
	{row: "Limits", title: "Days until certificates expire", names: []string{"listener_certificate_days"}},
	{row: "Store", title: "Commits per second", names: []string{"store_commits"}},
	{row: "Store", title: "Store errors per second", names: []string{"store_errors"}},
	{row: "Store", title: "Mean commit duration", names: []string{"store_commit_microseconds"}},
	{row: "Store", title: "Mean duration of store operations", names: []string{"storage_read_microseconds", "storage_write_microseconds", "storage_delete_microseconds", "storage_scan_microseconds"}},
	{row: "Scripts", title: "Hook calls per second", names: []string{"script_calls", "script_refused", "script_errors", "script_limit_breaches", "hook_errors"}},
	{row: "Scripts", title: "Mean duration of a call", names: []string{"script_latency"}},
	{row: "Webhooks", title: "Requests to endpoints per second", names: []string{"webhook_requests"}, by: "endpoint"},
	{row: "Webhooks", title: "Failed requests and dropped notifications per second", names: []string{"webhook_errors", "webhook_timeouts", "webhook_dropped"}},
	{row: "Tables", title: "Subscriptions", names: []string{"router_subscriptions"}},
	{row: "Tables", title: "Retained messages", names: []string{"retain_messages"}},
	{row: "Tables", title: "Connections per listener", names: []string{"listener_connections"}, by: "listener"},
	{row: "Tables", title: "Waiting for targets", names: []string{"exporter_waiting"}, by: "target"},
}

// areas are the titles of panels for other metrics, by the first number of the OID.
var areas = map[string]string{
	"1": "Sockets", "2": "MQTT", "3": "Queues", "4": "Router", "5": "Retained messages", "6": "Process", "7": "Store", "8": "Hooks and files",
	"9": "Balance", "10": "Cluster", "11": "Bridges", "12": "Webhooks", "13": "Scripts", "14": "Listeners", "15": "Exporters", "16": "Alarms", "17": "Limits",
	"21": "Shared records", "22": "Tenants", "23": "Users", "24": "JWT", "25": "LDAP", "26": "Bans", "27": "Spools", "28": "Delayed messages",
	"29": "Sinks", "30": "Custom metrics",
	"32": "Work queues", "33": "Sparkplug",
}

// panels returns the chosen panels, and for each area, kind and unit one with the other
// metrics.
func (c *catalogue) panels() ([]panel, error) {
	list := slices.Clone(mainPanels)
	shown := map[string]bool{}
	for i := range list {
		p := &list[i]
		for _, name := range p.names {
			e := c.byName[name]
			if e == nil {
				return nil, fmt.Errorf("shipped: panel %q names the unknown metric %s", p.title, name)
			}
			if len(p.entries) > 0 && e.Kind != p.entries[0].Kind {
				return nil, fmt.Errorf("shipped: panel %q has metrics of two kinds", p.title)
			}
			p.entries = append(p.entries, e)
			shown[name] = true
		}
	}
	at := map[string]int{}
	for i := range c.entries {
		e := &c.entries[i]
		if shown[e.Name] {
			continue
		}
		area, _, _ := strings.Cut(e.OID, ".")
		title := fmt.Sprintf("%s: further %s", areas[area], e.Unit)
		switch e.Kind {
		case metric.KindCounter:
			title += " per second"
		case metric.KindHistogram:
			title += ", mean"
		}
		k, known := at[title]
		if !known {
			k = len(list)
			at[title] = k
			list = append(list, panel{row: "All other metrics", title: title})
		}
		list[k].names, list[k].entries = append(list[k].names, e.Name), append(list[k].entries, e)
	}
	return list, nil
}

func (p *panel) kind() metric.Kind { return p.entries[0].Kind }
