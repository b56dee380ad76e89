package sink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/retry"
)

// compareInterval is how often a node compares a sink with the other nodes.
const compareInterval = 30 * time.Second

// peers is the part of *broker.Node that reaches the other nodes.
type peers interface {
	Others() []string
	Call(ctx context.Context, node, service string, request []byte) ([]byte, error)
}

// settings returns the settings that decide which messages are written, and how. Addresses, credentials and limits may differ
// between nodes.
func (s *sink) settings() map[string]string {
	c := s.config
	all := map[string]string{c.Key("topic"): strings.Join(slices.Sorted(slices.Values(c.Topics)), ","), c.Key("mountpoint"): c.Mountpoint,
		c.Key("url"): s.driver.Name, c.Key("table"): c.Table, c.Key("measurement"): c.Measurement.String(),
		c.Key("metric"): c.Metric.String(), c.Key("hook"): fmt.Sprint(c.UsesHook())}
	maps.Copy(all, map[string]string{c.Key("decode"): c.Decode, c.Key("rows"): c.Rows.String(), c.Key("pattern"): c.Pattern,
		c.Key("destinations"): strings.Join(c.Destinations, ","), c.Key("upsert_key"): strings.Join(c.UpsertKey, ","), c.Key("upsert_order"): c.UpsertOrder})
	for _, f := range c.AllFields() {
		all[f.Setting] = f.Source.String()
	}
	return all
}

// definition returns the settings for another node.
func (s *sink) definition() []byte {
	text, _ := json.Marshal(s.settings()) // strings can be encoded
	return text
}

// compareDefinitions raises an alarm while another node lacks the sink or defines it differently, until ctx ends. It
// must see that twice in a row, since nodes start and reload one after another.
func (s *sink) compareDefinitions(ctx context.Context, n peers) {
	defer s.status.Alarms.Clear(AlarmDiffers, s.config.Name)
	for before := ""; ; {
		retry.Sleep(ctx, compareInterval)
		if ctx.Err() != nil {
			return
		}
		now := s.difference(ctx, n)
		if now == "" {
			s.status.Alarms.Clear(AlarmDiffers, s.config.Name)
		} else if now == before {
			s.status.Alarms.Raise(AlarmDiffers, s.config.Name, now)
		}
		before = now
	}
}

// difference describes the first difference to a reachable node, or returns "".
func (s *sink) difference(ctx context.Context, n peers) string {
	own := s.settings()
	for _, node := range n.Others() {
		call, cancel := context.WithTimeout(ctx, 5*time.Second)
		answer, err := n.Call(call, node, s.spoolName(), nil)
		cancel()
		if errors.Is(err, broker.ErrNoService) && !errors.Is(err, broker.ErrServicePaused) {
			return "the sink does not run on " + node + ", so messages published there are not written"
		}
		var other map[string]string
		if err != nil || json.Unmarshal(answer, &other) != nil {
			continue
		}
		for _, key := range slices.Concat(slices.Sorted(maps.Keys(own)), slices.Sorted(maps.Keys(other))) {
			if own[key] != other[key] {
				return key + " differs on " + node
			}
		}
	}
	return ""
}
