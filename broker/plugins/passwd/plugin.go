package passwd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Config has the settings of the plugin passwd. Immutable.
type Config struct {
	_ struct{} `doc:"Password file"`

	File   string        `key:"passwd.password_file" default:"/etc/lunemq/lunemq.passwd" reload:"live" doc:"Password file of the plugin passwd, with users and their hashed passwords. Edit it with lunemq passwd. allow_all = no file: every user name is accepted without a password."`
	Reload time.Duration `key:"passwd.password_reload_interval" default:"10" unit:"s" range:"0..86400" reload:"live" doc:"How often passwd.password_file is checked for changes. 0 = only when the configuration is reloaded."`
	Skip   bool          `key:"passwd.skip_bad_lines" default:"off" vernemq:"on" mosquitto:"on" reload:"restart" doc:"Skip invalid lines, like acl.skip_bad_lines. If it is on and a user has several lines, the last one applies."`
	// Users has passwords in clear text, or hashed as in the file.
	Users   map[string]value.Secret `key:"passwd.user.NAME" reload:"live" doc:"Password of the user NAME, in addition to those of passwd.password_file. It may also be a hash from such a file. The command set stores a hash."`
	Upgrade bool                    `key:"passwd.upgrade_hashes" default:"on" vernemq:"off" mosquitto:"off" reload:"live" doc:"Rehash a password with Argon2id when its user connects, if it is stored in an older format and the broker can write the file and its directory. VerneMQ, and Mosquitto before 2.1, cannot read the new format."`

	Listeners watched.ListenerFiles `key:"passwd.listener" reload:"live"`
}

const listenerPrefix = "passwd.listener."

// Plugin returns the plugin passwd.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host    *broker.Host
	users   *Passwd
	running atomic.Pointer[Passwd] // users, for calls that are concurrent with Start

	reloads, reloadErrors metric.Counter
}

func (*plugin) Name() string           { return "passwd" }
func (*plugin) EnabledByDefault() bool { return true }
func (*plugin) Settings() []any        { return []any{&Config{}} }
func (p *plugin) Hooks() hook.Plugin   { return p.users.Plugin() }

func (p *plugin) Start(ctx context.Context, host *broker.Host) (err error) {
	d := watched.Deps{Log: host.Logger("access"), Reloads: &p.reloads, Errors: &p.reloadErrors, Alarms: host.Alarms}
	if err := checkListeners(host.Config()); err != nil {
		return err
	}
	p.host = host
	p.users, err = Open(ctx, *conf.Section[Config](host.Config()), d, func(x *Change) {
		host.PermissionsChanged(hook.Scope{Everyone: true})
		host.Review(x, nil)
	})
	if err != nil {
		return err
	}
	p.running.Store(p.users)
	host.OnReady(ctx, func() { host.Go(func() { p.hashPersisted(host) }) })
	return nil
}

// HashSetting implements broker.SettingHasher. The present password of a user keeps its salt, so that setting it
// again disconnects no client.
func (p *plugin) HashSetting(key, text string) string {
	name, isUser := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(key), "vmq_"), "passwd.user.")
	password := strings.TrimSpace(text)
	if !isUser || password == "" || password == `""` || pwhash.Is(password) {
		return text
	}
	salt := pwhash.NewSalt()
	if users := p.running.Load(); users != nil {
		h, known := users.settingUsers.Load().hashes[strings.ReplaceAll(name, `\.`, ".")]
		if known && len(h.Salt()) >= minSalt && h.Matches([]byte(password)) {
			salt = h.Salt()
		}
	}
	return pwhash.New([]byte(password), salt)
}

// hashPersisted replaces the passwords that earlier versions have saved in clear text with set --persist.
func (p *plugin) hashPersisted(host *broker.Host) {
	entries, path, err := host.Persisted()
	var hashed []string
	for _, e := range entries {
		active, _ := host.ActiveConfig().Get(e.Key)
		if text := p.HashSetting(e.Key, e.Value); text != e.Value && active.Origin.Kind == conf.FromRuntimeFile {
			hashed = append(hashed, e.Key+"="+text)
		}
	}
	if len(hashed) == 0 {
		return
	}
	if err == nil {
		err = host.Persist(hashed...)
	}
	if err != nil {
		host.Log.Warn("cannot replace clear-text passwords with hashes", "file", path, "err", err, "remedy", "set them again with set --persist")
	}
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	c := conf.Section[Config](next)
	_, err := p.users.settingUsers.Load().update(c.Users)
	return cmp.Or(checkListeners(next), err, p.users.file.Validate(c.File),
		p.users.listeners.Validate(c.Listeners.Paths(), listenerPrefix, p.users.file))
}

func (p *plugin) Reload(context.Context) error {
	cfg := p.host.Config()
	return p.users.Configure(*conf.Section[Config](cfg), watched.Declared(cfg))
}

func checkListeners(cfg *conf.Result) error {
	return conf.Section[Config](cfg).Listeners.CheckNames(cfg, listenerPrefix)
}

func (p *plugin) Stop(context.Context) error {
	p.users.Close()
	return nil
}

func (*plugin) Subcommands() []broker.Subcommand {
	return []broker.Subcommand{{Name: "passwd", Args: "[-c [-f]] [-D] FILE USER | -U FILE", Summary: "Edit a password file",
		Run: func(_ context.Context, p *broker.Process) int { return command(p.Args, p.Stdin, p.Stdout, p.Stderr) }}}
}

// check reads the file without watching it.
func check(c Config) error {
	p, err := Open(context.Background(), c, watched.Discard(), nil)
	if err == nil {
		p.Close()
	}
	return err
}

func (*plugin) Check(cfg *conf.Result) []error {
	if err := checkListeners(cfg); err != nil {
		return []error{err}
	}
	if err := check(*conf.Section[Config](cfg)); err != nil {
		return []error{err}
	}
	return nil
}

func (*plugin) Warnings(cfg *conf.Result) []conf.Problem {
	strict := *conf.Section[Config](cfg)
	if !strict.Skip {
		return nil // Check reports invalid lines
	}
	strict.Skip = false
	return watched.Skipped(cfg, check(strict))
}

func (*plugin) Examine(_ context.Context, cfg *conf.Result) []diagnose.Finding {
	c := conf.Section[Config](cfg)
	var found []diagnose.Finding
	for _, path := range c.Listeners.With(c.File) {
		found = append(found, diagnose.CheckSecret(path)...)
	}
	return found
}

// Status says how to add the first user if there is none and nothing else can admit a client, as after an installation.
func (*plugin) Status(cfg *conf.Result) string {
	all, own := broker.Core(cfg), conf.Section[Config](cfg)
	// The broker does not ask while a script or a stored user can admit clients.
	others := slices.DeleteFunc(all.PluginOrder(), func(name string) bool { return slices.Contains([]string{"acl", "ban", "lua", "passwd", "users"}, name) })
	anonymous := func(d listener.Declared) bool { return d.Client != nil && d.Client.Anonymous }
	if all.Access.AllowAnonymous || len(own.Users)+len(own.Listeners.Paths()) > 0 || len(others) > 0 || slices.ContainsFunc(all.Listeners.Declared(), anonymous) {
		return ""
	}
	text, err := os.ReadFile(own.File)
	if err != nil {
		return "" // Start reports it
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, ":") && !strings.HasPrefix(line, "#") {
			return ""
		}
	}
	status := fmt.Sprintf("no client can connect yet: add a user with `lunemq-admin user add username=NAME password=-` or `lunemq passwd %s NAME`", own.File)
	if rules, linked := cfg.Get("acl.acl_file"); linked {
		status += ", and allow topics with `lunemq-admin role allow` or in " + rules.Value
	}
	return status
}
