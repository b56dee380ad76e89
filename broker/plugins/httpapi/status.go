package httpapi

import (
	"context"
	"fmt"
	"strconv"

	"github.com/lunemq/lunemq/broker/admin"
)

// historyMetrics maps each value that has a history to the metrics that it sums.
var historyMetrics = map[string][]string{
	"num_online": {"active_mqtt_connections", "active_mqttws_connections"}, "num_offline": {"sessions_offline"},
	"msg_in": {"mqtt_publish_received"}, "msg_out": {"mqtt_publish_sent"},
	"queue_in": {"queue_message_in"}, "queue_out": {"queue_message_out"}, "queue_drop": {"queue_message_drop"},
}

// metricsHistory returns the metrics of the last 12 hours, oldest first.
func metricsHistory(commands *admin.Registry) []map[string]float64 {
	list := []map[string]float64{}
	for _, row := range rows(commands, "metrics", "history") {
		ago, _ := row["seconds_ago"].(float64)
		sample := map[string]float64{"seconds_ago": ago}
		for name, metrics := range historyMetrics {
			for _, m := range metrics {
				v, _ := row[m].(int64)
				sample[name] += float64(v)
			}
		}
		list = append(list, sample)
	}
	return list
}

// status returns the content of /status.json: a list with one object, which has this node by name.
// An anonymous caller does not get the paths of Unix sockets.
func status(commands *admin.Registry, name string, withHistory, anonymous bool) any {
	node := map[string]any{}
	for _, row := range rows(commands, "node", "status") {
		node[fmt.Sprint(row["Status"])] = row["Value"]
	}
	running := map[string]any{}
	for _, row := range rows(commands, "cluster", "show") {
		running[fmt.Sprint(row["Node"])] = row["Running"]
	}
	node["mystatus"] = []any{running}
	listeners := []any{}
	for _, row := range rows(commands, "listener", "show") {
		port, _ := strconv.Atoi(fmt.Sprint(row["port"])) // a number here, but text in listener show
		if port == 0 && anonymous {
			row["address"] = "local"
		}
		listeners = append(listeners, map[string]any{"type": row["type"], "status": row["status"], "ip": row["address"], "port": port, "mountpoint": row["mountpoint"], "max_conns": row["max_conns"]})
	}
	node["listeners"] = listeners
	if withHistory {
		node["past"] = metricsHistory(commands)
	}
	return []any{map[string]any{name: node}}
}

// rows returns the rows of a command's answer on this node.
func rows(commands *admin.Registry, words ...string) (list []map[string]any) {
	call, err := commands.Parse(words)
	if err != nil {
		return nil
	}
	res, _ := commands.ExecuteLocal(context.Background(), call)
	t, _ := res.(admin.Table)
	for _, cells := range t.Rows {
		row := map[string]any{}
		for i, c := range t.Columns {
			row[c] = cells[i]
		}
		list = append(list, row)
	}
	return list
}
