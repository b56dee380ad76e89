package systree

import (
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Snapshots returns the current metrics, as *metric.Catalogue does. It is called once
// per interval.
type Snapshots interface {
	Snapshot(now time.Time) *metric.Snapshot
}

// Deps are the dependencies of a Tree.
type Deps struct {
	Node      string // of $SYS/NODE
	Version   string // of $SYS/broker/version
	Started   time.Time
	Snapshots Snapshots
	// Publish routes a message of the broker itself and owns it afterwards. It is
	// called by one goroutine and may take as long as routing takes.
	Publish func(now time.Time, m *mqtt.Message)
}

// Tree publishes the metrics. Safe for concurrent use.
type Tree struct {
	deps    Deps
	changed chan *Config // unbuffered
	stop    chan struct{}
	done    sync.WaitGroup
	once    sync.Once
}

// Start starts publishing: retained messages immediately, others after an interval.
func Start(c *Config, d Deps) *Tree {
	t := &Tree{deps: d, changed: make(chan *Config), stop: make(chan struct{})}
	t.done.Go(func() { t.run(c) })
	return t
}

// Configure applies a configuration.
func (t *Tree) Configure(c *Config) {
	select {
	case t.changed <- c:
	case <-t.stop:
	}
}

// Close stops publishing. After it has returned, nothing is published.
func (t *Tree) Close() {
	t.once.Do(func() { close(t.stop) })
	t.done.Wait()
}

// run is the goroutine of the Tree. It owns the configuration and the writer.
func (t *Tree) run(c *Config) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	w := &writer{deps: t.deps}
	for {
		switch every := c.interval(); {
		case every == 0:
			timer.Stop()
		case c.Retain || c.Mosquitto:
			timer.Reset(0)
		default:
			timer.Reset(every)
		}
		c = t.rounds(c, w, timer)
		if c == nil {
			return
		}
	}
}

// rounds publishes at each interval until there is another configuration, which it
// returns; nil = the Tree was closed.
func (t *Tree) rounds(c *Config, w *writer, timer *time.Timer) *Config {
	for {
		select {
		case <-t.stop:
			return nil
		case next := <-t.changed:
			if *next != *c {
				return next
			}
		case now := <-timer.C:
			timer.Reset(c.interval())
			w.round(now, c)
		}
	}
}

// writer publishes rounds. Owned by the tree's goroutine.
type writer struct {
	deps Deps
	cfg  *Config
	now  time.Time

	loads  loads            // of Mosquitto's names
	maxima map[string]int64 // by topic
}

// round publishes one snapshot.
func (w *writer) round(now time.Time, c *Config) {
	w.now, w.cfg = now, c
	s := w.deps.Snapshots.Snapshot(now)
	sums := s.Sums()
	if c.Enabled {
		w.verneMQ(s, sums)
	}
	if c.Mosquitto {
		w.mosquitto(s, sums)
	}
}

// verneMQ publishes the snapshot under VerneMQ's names.
func (w *writer) verneMQ(s *metric.Snapshot, sums []metric.Row) {
	root := "$SYS/" + w.deps.Node + "/"
	put := func(topic string, v int64) { w.put(root+topic, strconv.FormatInt(v, 10), w.cfg.Retain) }
	put("snapshot/number", int64(s.Number))
	put("snapshot/time", s.Time.UnixMilli())
	for i := range sums {
		topic := strings.ReplaceAll(sums[i].Name, "_", "/")
		for suffix, v := range sums[i].Values("/") {
			put(topic+suffix, v)
		}
	}
	for i := range s.Rows {
		if r := &s.Rows[i]; len(r.Labels) == 1 {
			if folder, name := itemized(r.Name); folder != "" {
				level := strings.ReplaceAll(url.PathEscape(r.Labels[0].Value), "+", "%2B")
				put(folder+"/"+level+"/"+name, r.Value)
			}
		}
	}
	for i := range s.Custom {
		w.custom(root+"custom/", &s.Custom[i])
	}
}

// custom publishes the series of a custom metric. All label values are in one level, so that no topic exceeds the default
// of topic_max_depth.
func (w *writer) custom(root string, m *metric.CustomMetric) {
	for i := range m.Series {
		s, topic := &m.Series[i], root+m.Name
		if len(s.Labels) > 0 {
			topic += "/" + s.Key()
		}
		if m.Kind != metric.KindHistogram {
			w.put(topic, metric.FormatValue(s.Value), w.cfg.Retain)
			continue
		}
		w.put(topic+"/count", strconv.FormatInt(s.Count(), 10), w.cfg.Retain)
		w.put(topic+"/sum", metric.FormatValue(s.Value), w.cfg.Retain)
		for k, n := range s.Buckets {
			w.put(topic+"/bucket/"+strings.ReplaceAll(m.Bound(k), "+", ""), strconv.FormatInt(n, 10), w.cfg.Retain)
		}
	}
}

// lifetime is the expiry interval of retained messages, in intervals.
const lifetime = 3

func (w *writer) put(topic, text string, retain bool) {
	m := &mqtt.Message{Mountpoint: string(w.cfg.Mountpoint), Topic: topic, Payload: []byte(text),
		QoS: mqtt.QoS(w.cfg.QoS), Retain: retain}
	if retain {
		m.Expires = w.now.Add(lifetime * w.cfg.interval())
	}
	w.deps.Publish(w.now, m)
}

// folders are the levels below which each row of a metric is published, by the prefix of the metric's name. The operator
// names these rows, so there are few.
var folders = [][2]string{{"tenant_", "tenants"}, {"spool_", "spools"}, {"sink_", "sinks"}, {"stream_", "streams"},
	{"workqueue_", "queues"}, {"bridge_", "bridges"}, {"vmq_bridge_", "bridges"}}

// itemized returns the folder of a metric and its name there, or "" if only its sum is published.
func itemized(metric string) (folder, name string) {
	for _, f := range folders {
		if name, ok := strings.CutPrefix(metric, f[0]); ok {
			return f[1], name
		}
	}
	return "", ""
}
