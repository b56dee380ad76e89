package snmp

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/snmp/agent"
	"github.com/lunemq/lunemq/telemetry/snmp/mib"
)

// recoveryTime is how long after the start an alarm from before the restart counts as cleared if it was not
// raised again. The slowest to be noticed is bridge_down, after half a minute.
const recoveryTime = 40 * time.Second

// sendLimit is how long a stop waits for notifications that are being sent.
const sendLimit = 2 * time.Second

// Plugin returns the plugin snmp.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host     *broker.Host
	agent    atomic.Pointer[agent.Agent] // nil before Start
	reporter *mib.Reporter
	recovery atomic.Pointer[time.Timer] // nil until the broker is ready
}

func (*plugin) Name() string    { return "snmp" }
func (*plugin) Settings() []any { return []any{&agent.Config{}} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	c, node, version := conf.Section[agent.Config](host.Config()), host.NodeName(), host.Program().Version
	module, err := newModule(host)
	if err != nil {
		return err
	}
	view := module.NewView(c.Enterprise, mib.Node{Name: node, Version: version, Started: host.Started(), Ready: host.Ready}, host.Catalogue.Snapshot)
	a := agent.New(agent.Options{Dir: broker.Core(host.Config()).DataDir, Descr: "LuneMQ " + version + ", MQTT broker", Name: node,
		Start: host.Started(), View: view.Tree, Log: host.Log})
	if err := a.Apply(*c); err != nil {
		a.Close(ctx)
		return err
	}
	p.host, p.reporter = host, module.NewReporter(c.Enterprise, node, a.Notifier().Send)
	p.agent.Store(a)
	host.OnReady(ctx, func() { // the targets learn that the broker serves clients, and from then on of alarms
		p.reporter.Started(time.Now(), version)
		host.Alarms.Observe(p.reporter.Alarm)
		p.recovery.Store(time.AfterFunc(recoveryTime, func() {
			a.Notifier().ClearOthers(func(key string) agent.Notification { return p.reporter.Ended(key, time.Now()) })
		}))
	})
	return nil
}

// newModule returns the MIB for the plugins of a broker.
func newModule(host *broker.Host) (*mib.Module, error) {
	alarms, err := host.Program().Alarms()
	return mib.New(host.Catalogue.Schema(), alarms), err
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	return p.agent.Load().Validate(*conf.Section[agent.Config](next))
}

func (p *plugin) Reload(context.Context) error {
	return p.agent.Load().Apply(*conf.Section[agent.Config](p.host.Config()))
}

// Stop notifies the targets that the broker stops, if it had started, and closes the agent.
func (p *plugin) Stop(ctx context.Context) error {
	if recovery := p.recovery.Load(); recovery != nil {
		recovery.Stop()
		p.reporter.Stopping(time.Now())
	}
	ctx, cancel := context.WithTimeout(ctx, sendLimit)
	defer cancel()
	p.agent.Load().Close(ctx)
	return nil
}

func (p *plugin) Addresses() (list []string) {
	for i, at := range p.agent.Load().Addresses() {
		list = append(list, "snmp."+strconv.Itoa(i+1)+"="+at.String())
	}
	return list
}

func (p *plugin) Targets() (list []metric.ExporterRow) {
	a := p.agent.Load()
	if a == nil {
		return nil
	}
	for _, t := range a.Notifier().Targets() {
		row := metric.ExporterRow{Kind: "snmp", Name: t.Name, Address: t.Address, State: "up", Error: t.Problem,
			Sent: int64(t.Sent), Dropped: int64(t.Dropped), Errors: int64(t.Failed), Waiting: int64(t.Waiting)}
		if t.Problem != "" {
			row.State = "down"
		}
		list = append(list, row)
	}
	return list
}

func (p *plugin) Examine(_ context.Context, cfg *conf.Result) (list []diagnose.Finding) {
	for _, x := range p.Targets() {
		f := diagnose.CheckExporter(x, "start the receiver, or fix its address, user and passphrases on either side; it is not receiving alarms")
		switch target := conf.Section[agent.Config](cfg).Targets[x.Name]; {
		case x.Error != "" || target.Kind != "trap":
		case target.User != "":
			f.Text = fmt.Sprintf("%s is sent traps, which are not acknowledged; it accepts them only if it knows the user %s for the engine ID 0x%x", x.Address, target.User, p.agent.Load().EngineID())
			f.Remedy = "if none arrive: createUser -e with that ID in snmptrapd.conf, or snmp.target." + x.Name + ".kind = inform"
		default:
			f.Text = x.Address + " is sent traps, which are not acknowledged"
		}
		list = append(list, f)
	}
	if len(conf.Section[agent.Config](cfg).Listen) > 0 {
		list = append(list, checkBaseModules(os.DirFS("/"), os.Getenv("MIBDIRS"))...)
	}
	return list
}

func (p *plugin) Commands(host *broker.Host) []admin.Command {
	return []admin.Command{p.showCommand(), {
		Path: "mib", Doc: "Print LUNEMQ-MIB for the snmp.enterprise_oid of this broker",
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			module, err := newModule(host)
			if err != nil {
				return nil, err
			}
			var b strings.Builder
			if err := module.Write(&b, conf.Section[agent.Config](host.Config()).Enterprise); err != nil {
				return nil, err
			}
			return admin.Text(b.String()), nil
		},
	}}
}
