package delayed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_        struct{}       `doc:"Delayed messages"`
	Enabled  bool           `key:"delayed.enabled" default:"on" reload:"live" doc:"Accept messages to $delayed/SECONDS/TOPIC, and publish them to TOPIC after that delay. With off they are refused; those that are already stored are still published."`
	MaxDelay time.Duration  `key:"delayed.max_delay" default:"42949669" unit:"s" range:"1s..3650d" reload:"live" doc:"Refuse delayed messages that are due later than this. The default is about 497 days, as in EMQX."`
	MaxBytes value.ByteSize `key:"delayed.max_bytes" default:"100MB" range:"1KB.." reload:"live" doc:"Limit of the delayed messages that each node stores. One user can use 90 % of it, and less while others use it too. Further messages are refused."`
}

// name is that of the plugin, its service and its spool.
const name = "delayed"

// prefix begins the topic names of delayed messages.
const prefix = "$delayed/"

// firstTimestamp is the lowest number that is a Unix time and not a delay.
const firstTimestamp = 42949670

// dueTime returns the time that the level after prefix stands for.
func dueTime(now time.Time, level string) (time.Time, error) {
	n, err := strconv.ParseUint(level, 10, 32)
	if errors.Is(err, strconv.ErrSyntax) {
		return now, errors.New("the topic must be " + prefix + "SECONDS/TOPIC, with a whole number of seconds or a Unix time")
	}
	if err != nil {
		return now, errors.New("the delay is longer than delayed.max_delay can be")
	}
	if n >= firstTimestamp {
		return time.Unix(int64(n), 0), nil
	}
	return now.Add(time.Duration(n) * time.Second), nil
}

// checkDelay implements spool.ScheduleConfig.CheckDelay.
func (c *Config) checkDelay(d time.Duration) error {
	if d > c.MaxDelay {
		return fmt.Errorf("the delay is longer than delayed.max_delay, %d seconds", c.MaxDelay/time.Second)
	}
	return nil
}

// Plugin returns the plugin delayed.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host                 *broker.Host
	config               Config
	enabled              atomic.Bool
	published, cancelled metric.Counter
	searches             sync.Map // by mountpoint, see searchTime
}

func (*plugin) Name() string               { return name }
func (*plugin) Settings() []any            { return []any{&Config{}} }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host, p.config = host, Config{}
	return p.Reload(ctx)
}

func (p *plugin) Reload(context.Context) error {
	c := conf.Section[Config](p.host.Config())
	if *c == p.config {
		return nil
	}
	schedule := spool.ScheduleConfig{Name: name, MaxBytes: int64(c.MaxBytes), Prefix: prefix, Closed: !c.Enabled, Due: dueTime, CheckDelay: c.checkDelay}
	if err := p.host.SetService(name, broker.Service{Schedules: []spool.ScheduleConfig{schedule}, Run: p.run}); err != nil {
		return err
	}
	p.config = *c
	p.enabled.Store(c.Enabled)
	return nil
}

// AlarmOverdue is raised for a mountpoint with a message that could not be published for overdueAfter.
var AlarmOverdue = alarm.New(alarm.Entry{Text: "delayed_overdue", Number: 99, Severity: alarm.Warning, Subject: "mountpoint",
	Help:    "Delayed messages are due but cannot be published. They are kept, and later ones of the same user wait behind them. Clears when they are published or cancelled.",
	Remedy:  "remove the cause that the alarm names, or cancel the first message with delayed delete",
	Command: "delayed show"})

const overdueAfter = 5 * time.Second

// Alarms implements broker.AlarmProvider.
func (*plugin) Alarms() []alarm.Name { return []alarm.Name{AlarmOverdue} }

// run publishes the messages of a node when they are due.
func (p *plugin) run(ctx context.Context, n *broker.Node) {
	var failing sync.Map // by mountpoint: the time of the first error of a series
	n.Schedule(name).Dispatch(ctx, func(lane *spool.Lane) error {
		published, err := n.PublishDue(ctx, lane)
		if err == nil {
			p.published.Inc(int64(published))
		}
		if cause := cmp.Or(err, lane.Blocked()); cause == nil {
			if _, was := failing.LoadAndDelete(lane.Mountpoint); was {
				p.host.Alarms.Clear(AlarmOverdue, lane.Mountpoint)
			}
		} else if since, _ := failing.LoadOrStore(lane.Mountpoint, time.Now()); ctx.Err() == nil && time.Since(since.(time.Time)) >= overdueAfter {
			p.host.Alarms.Raise(AlarmOverdue, lane.Mountpoint, fmt.Sprintf("delayed messages of %s cannot be published: %v", n.Name(), cause))
		}
		return err
	}, func(mountpoint string, err error) {
		p.host.Log.Warn("delayed messages are due but cannot be published yet; they are kept", "node", n.Name(), "mountpoint", mountpoint, "err", err)
	})
	for mountpoint := range failing.Range {
		p.host.Alarms.Clear(AlarmOverdue, mountpoint.(string))
	}
}

// Metrics implements broker.MetricProvider. The backlog and the refusals are those of the spool.
func (p *plugin) Metrics() []metric.Definition {
	return []metric.Definition{
		{Name: "delayed_published", OID: "28.1", Unit: "messages", Instrument: &p.published, Enabled: p.enabled.Load,
			Help: "Delayed messages that were published when they were due."},
		{Name: "delayed_cancelled", OID: "28.2", Unit: "messages", Instrument: &p.cancelled, Enabled: p.enabled.Load,
			Help: "Delayed messages that were cancelled with delayed delete."},
	}
}
