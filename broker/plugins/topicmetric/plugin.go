package topicmetric

import (
	"context"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// owner is the name of the plugin, of its service, and of the owner of its metrics.
const owner = "topic_metric"

// Plugin returns the plugin topic_metric. It belongs before the plugin lua in a program, so that a script, and not the
// start of the broker, fails if both declare a metric of the same name.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host  *broker.Host
	rules map[string]Rule // the active ones
}

func (*plugin) Name() string    { return owner }
func (*plugin) Settings() []any { return []any{&Config{}} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host, p.rules = host, nil
	return p.Reload(ctx)
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	rules := conf.Section[Config](next).Rules
	var all []metric.Spec
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		r := rules[name]
		all = append(all, r.specs(name)...)
	}
	if err := p.host.Metrics.Custom.Check(owner, all...); err != nil {
		return fmt.Errorf("%s: %w", owner, err)
	}
	return nil
}

// Reload keeps the series of the rules that read the same values as before.
func (p *plugin) Reload(context.Context) error {
	rules, custom := conf.Section[Config](p.host.Config()).Rules, &p.host.Metrics.Custom
	if p.rules != nil && reflect.DeepEqual(rules, p.rules) {
		return nil
	}
	names := slices.Sorted(maps.Keys(rules))
	var all, kept []metric.Spec
	for _, name := range names {
		r, old := rules[name], p.rules[name]
		all = append(all, r.specs(name)...)
		if r.Filter == old.Filter && r.Mountpoint == old.Mountpoint && r.Value == old.Value && r.Pattern == old.Pattern {
			kept = append(kept, r.specs(name)...)
		}
	}
	p.rules = nil // after an error, the next reload applies everything
	_, err := custom.Replace(owner, kept...)
	var families []*metric.Family
	if err == nil {
		families, err = custom.Replace(owner, all...)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", owner, err)
	}
	var service broker.Service
	for _, name := range names {
		r := rules[name]
		n := len(r.specs(name))
		service.Observers = append(service.Observers, broker.Observer{Mountpoint: r.Mountpoint, Filter: r.Filter,
			Observe: newMeter(&r, families[:n], p.host.Tenants()).observe})
		families = families[n:]
	}
	if err := p.host.SetService(owner, service); err != nil {
		return err
	}
	p.rules = rules
	return nil
}

func (p *plugin) Stop(context.Context) error {
	p.host.Metrics.Custom.Release(owner)
	return nil
}

// meter updates the metrics of one rule. Immutable.
type meter struct {
	families   []*metric.Family // in the order of Rule.specs
	tenants    *tenancy.Accounts
	mountpoint string
	wildcards  []int // the levels that are labels
	rest       bool  // the last of them is #
	perTopic   bool
	path       jsonpath.Path
	whole      bool
	pattern    *regexp.Regexp // replaces path; may be nil
}

func newMeter(r *Rule, families []*metric.Family, tenants *tenancy.Accounts) *meter {
	m := &meter{families: families, tenants: tenants, mountpoint: r.Mountpoint,
		rest: strings.HasSuffix(r.Filter, "#"), perTopic: r.PerTopic, whole: r.Value == wholePayload}
	m.path, _ = r.path() // CheckConfig has accepted it
	if r.Pattern != "" {
		m.pattern, m.whole = regexp.MustCompile(r.Pattern), true
	}
	if r.PerTopic || r.hasGauge() {
		m.wildcards = r.wildcards()
	}
	return m
}

// observe implements broker.Observer.Observe.
func (m *meter) observe(now time.Time, topic string, payload []byte) {
	labels := m.labels(make([]string, 0, metric.MaxLabels), topic)
	counted := labels
	if !m.perTopic {
		counted = nil
	}
	var tenant string // has a share of metrics.max_series
	if m.tenants.Of(m.mountpoint) != nil {
		tenant = m.mountpoint
	}
	m.families[messages].For(tenant).Add(now, 1, counted...)
	m.families[bytes].For(tenant).Add(now, float64(len(payload)), counted...)
	if len(m.families) <= gauge {
		return
	}
	if len(payload) == 0 { // as it deletes a retained message
		m.families[gauge].Remove(labels...)
	} else if v, ok := m.number(payload); ok {
		m.families[gauge].For(tenant).Set(now, v, labels...)
	} else {
		m.families[invalid].For(tenant).Add(now, 1, counted...)
	}
}

// labels appends the parts of a matching topic name that the wildcards stand for.
func (m *meter) labels(list []string, topic string) []string {
	for i := 0; len(list) < len(m.wildcards); i++ {
		level, below, _ := strings.Cut(topic, "/")
		if m.wildcards[len(list)] == i {
			if m.rest && len(list) == len(m.wildcards)-1 {
				level = topic
			}
			list = append(list, level)
		}
		topic = below
	}
	return list
}

// maxNumber is the length in bytes of the longest payload that is read as a number although it is not JSON.
const maxNumber = 64

// maxText is the length in bytes of the longest payload for a pattern, which runs while the message is routed.
const maxText = 1024

// number returns the value in a payload: a number, a boolean as 1 or 0, or a string with a number.
func (m *meter) number(payload []byte) (float64, bool) {
	if m.pattern != nil {
		if len(payload) > maxText {
			return 0, false
		}
		match := m.pattern.FindSubmatch(payload)
		if match == nil {
			return 0, false
		}
		payload = match[1]
	}
	var text string
	switch v, err := m.path.GetBytes(payload); {
	case err != nil && m.whole && len(payload) <= maxNumber: // such as +021.5
		text = string(payload)
	case err != nil:
		return 0, false
	case v.Kind == jsonpath.Number:
		return v.Float()
	case v.Kind == jsonpath.Bool && v.Raw == "true":
		return 1, true
	case v.Kind == jsonpath.Bool:
		return 0, true
	case v.Kind == jsonpath.String:
		text = v.Text()
	default:
		return 0, false
	}
	f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return f, err == nil && !math.IsNaN(f) && !math.IsInf(f, 0)
}
