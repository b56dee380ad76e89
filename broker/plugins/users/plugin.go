package users

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin users. Immutable.
type Config struct {
	_ struct{} `doc:"Users and roles"`

	ScramIterations int    `key:"users.scram_iterations" default:"4096" range:"0..1000000" reload:"live" doc:"Iterations of PBKDF2 in the SCRAM-SHA-256 verifier that is stored when a password is set. Values from 1 to 4095 count as 4096, the least that clients accept. 0 = store no verifier, so that the user cannot use SCRAM."`
	DynamicSecurity bool   `key:"users.dynamic_security" default:"off" reload:"live" doc:"Answer Mosquitto's dynamic security protocol on $CONTROL/dynamic-security/v1, so that mosquitto_ctrl can manage users, groups and roles. A client needs a role that allows it to write that topic."`
	File            string `key:"users.dynamic_security_file" reload:"restart" doc:"Mosquitto's dynamic-security.json. It is imported into the default mountpoint once, when the broker or cluster first starts with this setting. It is never written, and later changes of it are ignored."`
}

// Plugin returns the plugin users.
func Plugin() broker.Plugin {
	p := &plugin{reviewer: reviewer{pending: map[string]*revocation{}}, upgrades: upgradeQueue{wake: make(chan struct{}, 1)}}
	p.current.Store(new(snapshot))
	return p
}

const pluginName = "users"

type plugin struct {
	host    atomic.Pointer[broker.Host]
	meter   atomic.Pointer[broker.RecordMeter]
	running atomic.Bool
	current atomic.Pointer[snapshot]

	checker    pwhash.Checker
	upgrades   upgradeQueue
	reviewer   reviewer
	requesting sync.Map // each *hook.Client whose own change may lock it out, until it has got the reply
	// importing is closed after the first attempt to import users.dynamic_security_file; nil = nothing waits.
	importing atomic.Pointer[chan struct{}]

	built atomic.Pointer[shape] // at the last call of Hooks

	userCount, roleCount     metric.Gauge
	requests, failedRequests metric.Counter
}

func (*plugin) Name() string           { return pluginName }
func (*plugin) EnabledByDefault() bool { return true }
func (*plugin) Settings() []any        { return []any{&Config{}} }

// DefaultPriority puts the plugin before the ACL file, which would otherwise allow what a role denies.
func (*plugin) DefaultPriority() int { return 100 }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	if err := checkBeforeImport(host); err != nil {
		return err
	}
	p.host.Store(host)
	p.meter.Store(host.MeterRecords(ctx, pluginName, 8, recordCost))
	records := host.Shared(pluginName)
	f := newFollower(records.View, host.Go, records.Defer, func(before, after *snapshot, e shared.Event) {
		p.current.Store(after)
		p.userCount.Update(int64(after.users))
		p.roleCount.Update(int64(after.roles))
		if !e.Initial {
			p.syncHooks()
			if changed := changedMountpoints(e.Changes); len(changed) > 0 {
				host.ForgetRefusals(changed...)
			}
			p.reviewChanges(before, after, e.Changes, !broker.Core(host.ActiveConfig()).Access.CheckUsernames)
		}
	})
	records.Watch(ctx, func(e shared.Event) { f.changed(ctx, e) })
	p.running.Store(true)
	host.Go(func() { p.runUpgrades(ctx) })
	p.startImport(ctx, host)
	return nil
}

// changedMountpoints returns the mountpoints of changed records.
func changedMountpoints(changes iter.Seq[shared.Change]) []string {
	set := map[string]bool{}
	for c := range changes {
		_, mountpoint, _ := parseKey(c.Key)
		set[mountpoint] = true
	}
	return slices.Collect(maps.Keys(set))
}

func (p *plugin) Stop(context.Context) error {
	p.running.Store(false)
	return nil
}

// shape is what the hooks depend on besides the configuration.
type shape struct {
	stored bool // there are users or roles
	// filters is set if messages may be kept from subscribers. It stays set, because each time all queues are checked, and a tenant could
	// repeat that.
	filters bool
}

func (p *plugin) shape() shape {
	s, built := p.current.Load(), p.built.Load()
	return shape{stored: s.users+len(s.realms)+len(s.lagging) > 0 || p.importing.Load() != nil,
		filters: s.filtering > 0 || built != nil && built.filters}
}

// Hooks returns no hooks while the plugin has nothing to decide, so that it costs nothing then.
func (p *plugin) Hooks() hook.Plugin {
	host, now := p.host.Load(), p.shape()
	p.built.Store(&now)
	if now != p.shape() {
		host.HooksChanged()
	}
	cfg := host.Config()
	dynamic := conf.Section[Config](cfg).DynamicSecurity
	granted := slices.ContainsFunc(host.Program().Plugins, func(x broker.Plugin) bool {
		_, grants := x.(broker.RuleGranter)
		return grants && broker.Enabled(cfg, x.Name())
	})
	h := hook.Plugin{Hooks: p, Has: func(string) bool { return false }}
	if now.stored || granted {
		h = hook.Plugin{Hooks: p, ByTopic: p.byTopic, AllowsReceive: p.allowsReceive, MayUnsubscribe: p.mayUnsubscribe,
			Admit: p.admit, Protects: p.protects, Rules: true,
			Has:    func(point string) bool { return now.stored || point != "auth_on_register" && point != "on_auth" },
			Blocks: func(point string) bool { return point == "auth_on_register" || point == "on_auth" },
			NoUsers: func(mountpoint string) bool {
				return p.current.Load().counts[mountpoint].users == 0 && (mountpoint != "" || p.importing.Load() == nil)
			},
			DryRun: func() any { return dryRun{p} }}
	}
	h.Deleted, h.Adopts = p.deleted, p.adopts
	if now.filters || dynamic || granted {
		h.MayReceive, h.Withholds = p.mayReceive, p.withholds
	}
	if dynamic {
		h.Services = map[string]hook.Service{requestTopic: service{p}}
	}
	return h
}

// syncHooks is called after a change, and returns when the chain fits the records. It waits only for a limited time,
// because a plugin that is starting holds up the chain, and may itself be waiting for the records.
func (p *plugin) syncHooks() {
	if built := p.built.Load(); built != nil && *built == p.shape() {
		return
	}
	host, done := p.host.Load(), make(chan struct{})
	host.Go(func() {
		host.ApplyHooks()
		close(done)
	})
	select {
	case <-done:
	case <-time.After(time.Second):
	}
}

var errOff = errors.New("the plugin users is off; set plugins.users = on")

// read returns the directory of a mountpoint as it is now. The caller checks and resets its memory.
func (p *plugin) read(ctx context.Context, mountpoint string) (directory, error) {
	if !p.running.Load() {
		return directory{}, errOff
	}
	return directory{p.current.Load().view, mountpoint, &workMemory{ctx: ctx}}, nil
}

// update changes a mountpoint on all nodes. edit may be called again, see shared.Collection.Update.
func (p *plugin) update(ctx context.Context, mountpoint string, edit func(editor) error) (shared.Receipt, error) {
	if !p.running.Load() {
		return shared.Receipt{}, errOff
	}
	for {
		if err := p.awaitReviews(ctx, mountpoint); err != nil {
			return shared.Receipt{}, err
		}
		if receipt, err := p.tryUpdate(ctx, mountpoint, edit); !errors.Is(err, errReviewsBehind) {
			return receipt, err
		}
	}
}

var errReviewsBehind = errors.New("earlier changes are still being applied to the sessions")

func (p *plugin) tryUpdate(ctx context.Context, mountpoint string, edit func(editor) error) (shared.Receipt, error) {
	memory := &workMemory{ctx: ctx}
	defer memory.reset()
	defer p.awaitChanges(ctx, mountpoint)
	return p.host.Load().Shared(pluginName).For(mountpoint).Update(ctx, func(tx *shared.Tx) error {
		if p.reviewsBehind(ctx, mountpoint) { // by the changes that had their turn before this one
			return errReviewsBehind
		}
		memory.reset()
		err := edit(editor{directory{tx, mountpoint, memory}, tx})
		if memory.err != nil {
			return fmt.Errorf("nothing was changed: %w", memory.err)
		} else if err != nil {
			return err
		}
		if err := p.checkHashCost(ctx, tx); err != nil {
			return err
		}
		return p.meter.Load().Check(ctx, tx)
	})
}
