package acl

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin acl. Immutable.
type Config struct {
	_ struct{} `doc:"ACL file"`

	File   string        `key:"acl.acl_file" default:"/etc/lunemq/lunemq.acl" reload:"live" doc:"ACL file of the plugin acl: which clients may publish and subscribe to which topics. allow_all = no file: all clients may use all topics."`
	Reload time.Duration `key:"acl.acl_reload_interval" default:"10" unit:"s" range:"0..86400" reload:"live" doc:"How often acl.acl_file is checked for changes. 0 = only when the configuration is reloaded."`
	System bool          `key:"acl.wildcards_match_sys" default:"off" vernemq:"on" risk:"a rule such as topic # lets clients read $SYS, which tells client identifiers and addresses" when:"plugins.acl,plugins.lua" reload:"restart" doc:"Whether ACL rules that begin with a wildcard permit subscriptions to $SYS, in the ACL file and in auth_cache of scripts. off: that requires a rule such as topic read $SYS/#."`
	Skip   bool          `key:"acl.skip_bad_lines" default:"off" vernemq:"on" reload:"restart" doc:"Skip invalid lines in the ACL file. off: the broker does not start, and a changed file is not applied. on: each invalid line is skipped with a warning, and so are the rules between an unknown word and the next user."`
	Format string        `key:"acl.format" default:"lunemq" mosquitto:"mosquitto" enum:"lunemq,mosquitto" reload:"restart" doc:"Meaning of the ACL file. lunemq: a subscription needs a rule that covers its whole filter, and lines before the first user apply to all clients. mosquitto: every subscription is granted and each message is checked on delivery, deny lines work, lines before the first user apply to clients without a user name, and invalid lines are never skipped. Use the same value on all nodes of a cluster."`

	Listeners watched.ListenerFiles `key:"acl.listener" reload:"live"`
}

const (
	formatMosquitto = "mosquitto"
	listenerPrefix  = "acl.listener."
)

// Plugin returns the plugin acl.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host *broker.Host
	acl  *ACL
	// active is acl while the plugin runs, for commands.
	active atomic.Pointer[ACL]

	reloads, reloadErrors metric.Counter
}

func (*plugin) Name() string           { return "acl" }
func (*plugin) EnabledByDefault() bool { return true }
func (*plugin) Settings() []any        { return []any{&Config{}} }
func (p *plugin) Hooks() hook.Plugin   { return p.acl.Plugin() }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	d := watched.Deps{Log: host.Logger("access"), Reloads: &p.reloads, Errors: &p.reloadErrors, Alarms: host.Alarms}
	if err := checkListeners(host.Config()); err != nil {
		return err
	}
	checked, known := checkedRules(host)
	a, err := Open(ctx, *conf.Section[Config](host.Config()), d, func(x *Change) { review(host, x) })
	if err != nil {
		return err
	}
	p.host, p.acl = host, a
	p.active.Store(a)
	if !known && !a.file.Current.Load().none { // without rules, other plugins grant the subscriptions
		if imported, err := host.Imported(); imported || err != nil {
			checked, known = unchecked, true
		}
	}
	if !known {
		host.OnReady(ctx, func() { host.Go(func() { saveRules(host, a.Text()) }) })
	} else if x := a.Since(checked); x != nil { // the file has changed while the broker was down
		review(host, x)
	}
	return nil
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	c := conf.Section[Config](next)
	paths := c.Listeners.Paths()
	return cmp.Or(checkListeners(next), p.acl.checkFormat(paths), p.acl.file.Validate(c.File),
		p.acl.listeners.Validate(paths, listenerPrefix, p.acl.file))
}

func (p *plugin) Reload(context.Context) error {
	cfg := p.host.Config()
	return p.acl.Configure(*conf.Section[Config](cfg), watched.Declared(cfg))
}

func checkListeners(cfg *conf.Result) error {
	return conf.Section[Config](cfg).Listeners.CheckNames(cfg, listenerPrefix)
}

func (p *plugin) Stop(context.Context) error {
	p.active.Store(nil)
	p.acl.Close()
	return nil
}

// review revokes the subscriptions and wills that a change no longer permits, and then records that the sessions agree with the new rules.
func review(host *broker.Host, x *Change) {
	host.PermissionsChanged(hook.Scope{Everyone: true})
	host.Review(x, func() { saveRules(host, x.Rules) })
}

// saveRules stores the text of the ACL file that the sessions were checked against.
func saveRules(host *broker.Host, text string) {
	_ = host.SaveState(compress(text)) // the broker counts a failed commit; the next start checks the sessions again
}

func compress(text string) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = io.WriteString(w, text) // a buffer accepts all writes
	_ = w.Close()
	return packed.Bytes()
}

// legacyRecord is where earlier versions have stored the rules.
const legacyRecord = "A"

// checkedRules returns the text that saveRules has stored, if there is a valid one.
func checkedRules(host *broker.Host) (text string, known bool) {
	packed, err := host.LoadState()
	if packed == nil && err == nil {
		packed, err = host.LoadLegacyState(legacyRecord)
	}
	if err != nil {
		return "", false
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return "", false
	}
	all, err := io.ReadAll(r)
	return string(all), err == nil
}

// readOnce reads the file without watching it.
func readOnce(c Config) (*ACL, error) {
	a, err := Open(context.Background(), c, watched.Discard(), nil)
	if err == nil {
		a.Close()
	}
	return a, err
}

func (*plugin) Check(cfg *conf.Result) []error {
	if err := checkListeners(cfg); err != nil {
		return []error{err}
	}
	if _, err := readOnce(*conf.Section[Config](cfg)); err != nil {
		return []error{err}
	}
	return nil
}

func (*plugin) Warnings(cfg *conf.Result) []conf.Problem {
	list := skippedLines(cfg)
	if file, _ := cfg.Get("acl.acl_file"); file.Origin.Kind == conf.FromDefault && broker.Core(cfg).Compatibility == "vernemq" {
		list = append(list, conf.Problem{File: file.Value, Severity: conf.Warning, Remedy: "set acl.acl_file to confirm",
			Text: "this file applies in place of a vmq.acl; VerneMQ's ACL permits all topics as shipped, and none if its directory lacks the file"})
	}
	return list
}

func skippedLines(cfg *conf.Result) []conf.Problem {
	strict := *conf.Section[Config](cfg)
	if !strict.Skip || strict.Format == formatMosquitto {
		return nil // Check reports invalid lines
	}
	strict.Skip = false
	_, err := readOnce(strict)
	return watched.Skipped(cfg, err)
}

// Examine checks the permissions of the file.
func (*plugin) Examine(_ context.Context, cfg *conf.Result) []diagnose.Finding {
	c := conf.Section[Config](cfg)
	var found []diagnose.Finding
	for _, path := range c.Listeners.With(c.File) {
		found = append(found, diagnose.CheckPolicyFiles(path)...)
	}
	return found
}

// PermitsAll tells the plugin doctor whether later plugins are never asked.
func (*plugin) PermitsAll(cfg *conf.Result) bool {
	a, err := readOnce(*conf.Section[Config](cfg))
	return err == nil && a.PermitsEverything()
}
