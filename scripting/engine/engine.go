package engine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/timeslice"
	"github.com/lunemq/lunemq/conf/filewatch"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/logs"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Deps has the dependencies of the engine.
type Deps struct {
	Log     *slog.Logger
	Metrics *Metrics
	Spans   *span.Hub // may be nil
	// HookErrors counts failed calls together with those of other plugins; may be nil.
	HookErrors *metric.Counter
	Alarms     *alarm.List // nil = none
	Host       *lualib.Host
	// Resources keeps the metrics, alarms and timers of scripts; nil = nothing exports their metrics.
	Resources *resources.Host
	// Notifications is the memory for the queued notifications of tenants, and Calls that for their calls in progress.
	Notifications, Calls fair.Pool
	// States is the memory of the states that calls for tenants create, and Instances what they leave in WebAssembly instances.
	States, Instances fair.Pool
	// TimeSlice returns the time slice for the long calls of a tenant. With nil they share that of other mountpoints.
	TimeSlice func(mountpoint string) *timeslice.Group
	// Checkpoints has the copies of the memory in Instances. It may be nil.
	Checkpoints fair.Pool
	// Backlogged is tenancy.Account.Backlogged. It may be nil.
	Backlogged func(mountpoint string) bool
	// SetAside is ledger.Ledger.SetAside, for loaded scripts and their uncharged states. It may be nil.
	SetAside func(bytes int64)
	// Inline makes the engine call observing hooks synchronously, even for scripts that may block. Timers are then
	// called only by RunTimer.
	Inline bool
	// OnlyFiles loads the scripts of Config.Files, but not those of Config.Dir.
	OnlyFiles bool
	// Now is the clock for scripts, nil = time.Now. Line, if set, is called for each line that a
	// script executes.
	Now  func() time.Time
	Line func(file string, line int)
	// CacheDir is the directory that caches compiled WebAssembly modules across restarts, "" = none.
	CacheDir string
	// Changed is called when the hooks of the plugin have changed, or which of them may wait. The
	// hook chain must then be built again from Plugin. It must not block.
	Changed func()
	// AwaitChain returns when the hook chain reflects all calls of Changed. It may be nil.
	AwaitChain func()
	// Replaced is called when a script was loaded or unloaded, so that earlier answers may no longer hold. It may be nil,
	// and must not block.
	Replaced func()
}

// Engine loads scripts and calls them. Safe for concurrent use.
type Engine struct {
	core
	// sharedMemory limits the memory that all calls in progress use together.
	sharedMemory *sandbox.Memory
	// commonSlice is Deps.TimeSlice for all mountpoints that are not tenants; nil in a dry run.
	commonSlice *timeslice.Group

	cfg       atomic.Pointer[Config]
	observers observers
	topics    atomic.Pointer[map[string]pointTopics] // the topic filters as the hook chain knows them
	lastRows  atomic.Pointer[[]FileRow]              // the last result of rows; never nil

	mu            sync.Mutex
	dirUnreadable bool            // the folder of scripts could not be read
	hadCacheUser  atomic.Bool     // a script that uses auth_cache was loaded; its last calls may insert rules after it has gone
	unloaded      map[string]bool // unloaded by an operator, although their files exist
	watch         *filewatch.Watcher
	retry         *time.Timer // starts the next attempt to load failed scripts, see scheduleRetryLocked
}

// core is the part of the engine that calls of scripts use.
type core struct {
	deps        Deps
	host        *lualib.Host
	scripts     atomic.Pointer[[]*Script]         // in the order in which they are called; immutable
	mask        atomic.Pointer[[slots]hookStatus] // the hooks as the hook chain knows them
	samplers    atomic.Pointer[[]*sampler]        // nil while script sample is not running; immutable
	cacheIsLate atomic.Bool                       // only late scripts use auth_cache, see version.late
	timerLog    logs.Limit                        // limits warnings about lost timers
	loopLog     logs.Limit                        // limits warnings about scripts that cause endless loops
}

// pluginName is the name of the engine in the hook chain.
const pluginName = "lua"

// hookStatus says whether any script implements a hook, and whether that hook may block.
type hookStatus struct {
	has, waits bool
	late       bool // it is needed in hook.Plugin.Late
	cache      bool // auth_cache may need it, even if no script has it
	sampled    bool // script sample wants its calls, whether a script has it or not
}

// Start loads all scripts and watches their files. A script that fails to load is logged.
func Start(cfg *Config, d Deps) (*Engine, error) {
	e := &Engine{sharedMemory: sandbox.NewMemory(int64(cfg.TotalMemory)), commonSlice: new(timeslice.Group), unloaded: map[string]bool{}}
	if d.HookErrors == nil {
		d.HookErrors = new(metric.Counter)
	}
	if d.AwaitChain == nil {
		d.AwaitChain = func() {}
	}
	if d.Replaced == nil {
		d.Replaced = func() {}
	}
	if d.Resources == nil {
		d.Resources = resources.NewHost(d.Now, d.Alarms)
	}
	e.deps, e.host = d, d.Host
	e.scripts.Store(&[]*Script{})
	e.mask.Store(&[slots]hookStatus{})
	e.topics.Store(new(e.topicsLocked()))
	e.cfg.Store(cfg)
	first, err := createDir(cfg, d.Log)
	if err != nil {
		return nil, err
	}
	if err := checkDirReadable(cfg, d.OnlyFiles); err != nil {
		return nil, err
	}
	e.lastRows.Store(new([]FileRow))
	e.observers.init(e)
	e.mu.Lock()
	defer e.mu.Unlock()
	w := watchScripts(e.changed, d.Log)
	e.watch = w
	e.retry = time.AfterFunc(retryInterval, func() { w.CheckAfter(0) })
	e.refreshLocked(true)
	if !d.OnlyFiles {
		for _, path := range disabledScripts(cfg) {
			d.Log.Warn("the script is disabled and enforces nothing", "script", path, "remedy", "enable it with script enable, or delete it")
		}
	}
	if len(*e.scripts.Load()) == 0 && !first && cfg.Dir != defaultDir {
		d.Log.Warn("no scripts found: the plugin lua enforces nothing", "dir", cfg.Dir,
			"remedy", "add scripts to the directory, point script.script_dir elsewhere, or set plugins.lua = off")
	}
	d.Metrics.Files.Set(e.rows)
	return e, nil
}

// Close stops the engine and waits for its scripts.
func (e *Engine) Close() { e.Shutdown()() }

// Shutdown stops watching the files and removes the engine's metrics and alarms, so that another engine
// can start immediately. It stops the timers, and does not wait. finish waits for on_stop, and drains queued
// notifications for a few seconds at most. Deciding hooks in progress complete.
func (e *Engine) Shutdown() (finish func()) {
	e.deps.Metrics.Files.Set(nil)
	e.watch.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.retry.Stop()
	for _, s := range *e.scripts.Load() {
		e.deps.Alarms.Clear(AlarmFailed, s.name)
		e.deps.Alarms.Clear(AlarmFailing, s.name)
		s.clearLimitsAlarm()
		if v := s.current.Load(); v != nil {
			v.clearAlarms()
			v.callbacks.halt()
		}
	}
	return func() {
		e.awaitCallbacks()
		e.observers.close(*e.scripts.Load())
	}
}

// Validate returns the error that Configure would.
func (e *Engine) Validate(cfg *Config) error {
	if cfg.Dir == e.cfg.Load().Dir { // an unreadable folder that is not new has an alarm, and must not block other changes
		return nil
	}
	return checkDirReadable(cfg, e.deps.OnlyFiles)
}

// Configure applies a configuration. servers are the databases whose settings have changed, see
// lualib.Database.Update. It reloads only the affected scripts, because a reload resets the state of
// a script.
func (e *Engine) Configure(cfg *Config, servers ...string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.cfg.Load()
	if err := e.Validate(cfg); err != nil {
		return err
	}
	e.cfg.Store(cfg)
	e.sharedMemory.Resize(int64(cfg.TotalMemory))
	for _, s := range *e.scripts.Load() {
		if v := s.current.Load(); v != nil && !v.cfg.Load().requiresReload(cfg) && !v.usesDatabase(servers) {
			v.cfg.Store(cfg)
		}
	}
	e.refreshLocked(len(servers) > 0 || !equivalent(old, cfg))
	return nil
}

// changed handles changes of files in the watched folders.
func (e *Engine) changed() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.refreshLocked(false)
}

// refreshLocked updates all scripts from their files. configured is set after a change of the
// configuration.
func (e *Engine) refreshLocked(configured bool) {
	cfg := e.cfg.Load()
	old := map[string]*Script{}
	for _, s := range *e.scripts.Load() {
		old[s.path] = s
	}
	list := []*Script{}
	paths, kept, err := e.scriptPaths(cfg)
	e.reportDirLocked(cfg, err)
	for _, path := range paths {
		s := old[path]
		if kept[path] {
			delete(old, path)
			s.missing = time.Time{}
			list = append(list, s)
			continue
		}
		isNew := s == nil
		if isNew {
			s = e.newScript(cfg, path)
		}
		delete(old, path)
		s.missing = time.Time{}
		list = append(list, s)
		v := s.current.Load()
		if err := e.updateLocked(cfg, s, configured && (v == nil || v.cfg.Load() != cfg)); err != nil {
			e.reportLocked(s, err)
			if configured && (isNew || s.refusesAll.Load()) { // at the start, or after a change of the configuration
				s.failClosed(cfg, err)
			}
		}
	}
	list, gone := e.keepMissingLocked(list, old, configured)
	e.scripts.Store(&list)
	for _, s := range gone {
		s.retire()
		e.deps.Replaced()
		s.clearLimitsAlarm()
		if !slices.ContainsFunc(list, func(o *Script) bool { return o.name == s.name }) {
			e.deps.Alarms.Clear(AlarmFailed, s.name)
		}
		e.deps.Log.Info("script unloaded", "script", s.name)
	}
	e.follow(cfg, list)
	e.scheduleRetryLocked()
	e.announceLocked()
}

func (e *core) newScript(cfg *Config, path string) *Script {
	s := &Script{alarms: e.deps.Alarms, path: path, name: shortName(cfg, path), since: time.Now()}
	for i := range s.stats {
		s.stats[i] = e.deps.Metrics.Hooks.Row(s.name, slot(i).name())
	}
	return s
}

// updateLocked loads a script if it or its modules have changed, or if force is set.
func (e *Engine) updateLocked(cfg *Config, s *Script, force bool) error {
	v := s.current.Load()
	f, err := cfg.read(s.path)
	if err == nil && f.text == "" && (v != nil || !force) && e.withinGrace(&s.emptied) {
		return nil // it is probably being written
	}
	s.emptied = time.Time{}
	if err == nil && strings.TrimSpace(f.text) == "" { // a write to a full disk leaves an empty file
		err = fmt.Errorf("%s is empty; delete the file if the script is not wanted", s.name)
	}
	if err == nil && !force && v != nil && v.sum == f.sum && !modulesChanged(v) {
		s.failed = nil // the active version matches the file
		e.deps.Alarms.Clear(AlarmFailed, s.name)
		return nil
	}
	var next *version
	if err == nil {
		next, err = e.newVersion(cfg, s.name, f)
	}
	if err == nil {
		if err = next.callbacks.activate(s); err != nil {
			next.retire()
		}
	}
	if err != nil {
		known := s.failed != nil && s.failed.Error() == err.Error() && !force
		s.failed = err
		if known {
			return nil
		}
		return err
	}
	s.failed = nil
	e.deps.Alarms.Clear(AlarmFailed, s.name)
	s.slow.Store(0)
	s.beginUsageLocked(next)
	s.current.Store(next)
	e.deps.Replaced()
	s.clearFailClosed()
	s.loaded = time.Now()
	if v != nil {
		s.reloads++
		v.retire()
		e.deps.Metrics.Reloads.Inc(1)
	}
	next.setAside(next.resident) // only now, so that a reload does not shrink the shares of tenants for a moment
	e.deps.Log.Info("script loaded", "script", s.name, "hooks", strings.Join(hookNames(next), " "), "runs", next.describeExecution())
	e.warnMistakes(s, v, next)
	return nil
}

func modulesChanged(v *version) bool {
	for path, was := range v.program.files() {
		if f, err := readModule(path); err != nil || f.sum != was {
			return true
		}
	}
	return false
}

// describeExecution describes for the log where a version's hooks are called.
func (v *version) describeExecution() string {
	if v.onWorkers.Load() {
		return "on workers: " + v.workerReason
	}
	return "on the connection's event loop"
}

func hookNames(v *version) (names []string) {
	for i, has := range v.has {
		if has {
			names = append(names, slot(i).name())
		}
	}
	return append(names, v.callbacks.names()...)
}

// reportLocked reports a script that failed to load.
func (e *Engine) reportLocked(s *Script, err error) {
	e.deps.Metrics.LoadErrors.Inc(1)
	text := err.Error()
	if _, ok := err.(retryableError); ok {
		text += "; retrying every " + retryInterval.String()
	}
	e.deps.Alarms.Raise(AlarmFailed, s.name, text)
	attrs := []any{"script", s.path, "setting", e.cfg.Load().settingFor(s.path), "err", text}
	var inLua *sandbox.ScriptError
	if syntax, ok := errors.AsType[*sandbox.SyntaxError](err); ok {
		attrs = []any{"script", s.path, "at", fmt.Sprintf("%s:%d", syntax.File, syntax.Line), "problem", syntax.Problem}
		if syntax.Remedy != "" {
			attrs = append(attrs, "remedy", syntax.Remedy)
		}
	} else if errors.As(err, &inLua) && inLua.Stack != "" {
		attrs = append(attrs, "stack", inLua.Stack)
	}
	what := "the script was not loaded"
	if s.current.Load() != nil {
		what = "the script was not reloaded; the previous version stays active"
	}
	e.deps.Log.Error(what, attrs...)
}

// announceLocked notifies the hook chain if the hooks of the plugin have changed.
func (e *Engine) announceLocked() {
	var now [slots]hookStatus
	var lateCache, earlyCache bool
	for _, s := range *e.scripts.Load() {
		if v := s.current.Load(); v != nil {
			lateCache, earlyCache = lateCache || v.usesCache && v.late(), earlyCache || v.usesCache && !v.late()
			for i, has := range v.has {
				now[i].late = now[i].late || has && v.late() && slot(i).authorizes()
				now[i].has = now[i].has || has
				now[i].waits = now[i].waits || has && v.onWorkers.Load()
			}
		}
		for i := range now {
			now[i].has = now[i].has || s.failsClosed(slot(i))
		}
	}
	for i := range now {
		now[i].sampled = e.sampled(slot(i))
	}
	e.hadCacheUser.Store(e.hadCacheUser.Load() || lateCache || earlyCache)
	for _, k := range []slot{authOnPublish, authOnSubscribe, onClientOffline, onClientGone, onSessionExpired} {
		now[k].cache = e.hadCacheUser.Load() || len(*e.scripts.Load()) > 0 || e.host.Cache.Used()
		now[k].late = now[k].late || lateCache && k.authorizes()
	}
	e.cacheIsLate.Store(lateCache && !earlyCache)
	topics := e.topicsLocked()
	if *e.mask.Load() == now && reflect.DeepEqual(*e.topics.Load(), topics) {
		return
	}
	e.topics.Store(&topics)
	e.mask.Store(&now)
	if e.deps.Changed != nil {
		e.deps.Changed()
	}
}

// moveToWorkers makes the hooks of a version run on workers instead of loops.
func (e *Engine) moveToWorkers(v *version, why string) {
	if !v.onWorkers.CompareAndSwap(false, true) {
		return
	}
	e.deps.Log.Warn("the script's hooks are called on workers from now on", "script", v.name, "reason", why)
	go func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		v.workerReason = why
		e.announceLocked()
	}()
}

// largePayload is the size in bytes above which calls about a payload run on workers. json.decode,
// patterns and comparisons then take too long for a loop.
const largePayload = 32 << 10

// Plugin returns the engine as a plugin for the hook chain. Without scripts it has no hooks, and so
// costs nothing.
func (e *Engine) Plugin() hook.Plugin {
	mask, topics := *e.mask.Load(), *e.topics.Load()
	at := func(point string) hookStatus {
		i := slices.Index(pointNames[:], point)
		if i < 0 {
			return hookStatus{}
		}
		a, b := mask[2*i], mask[2*i+1]
		return hookStatus{has: a.has || b.has || a.cache, waits: a.waits || b.waits, sampled: a.sampled || b.sampled, late: a.late || b.late}
	}
	asked := mask[authOnPublish].has || mask[authOnPublish|m5].has || at("auth_on_publish").sampled
	noUsers := !at("auth_on_register").has // a sampler checks no user names
	p := hook.Plugin{
		Name: pluginName, Hooks: (*Hooks)(e),
		Has:            func(point string) bool { return at(point).has || at(point).sampled },
		NoUsers:        func(string) bool { return noUsers },
		Blocks:         func(point string) bool { return at(point).waits },
		Large:          largePayload,
		Topics:         func(point string) func(string) bool { return e.topicMatcher(point, topics[point].called) },
		BlockingTopics: func(point string) func(string) bool { return topics[point].waits.Matcher() },
		ByTopic:        func(*hook.Client, string) (hook.Decision, bool) { return hook.Next, !asked && !e.host.Cache.Used() },
		ReportLost:     mask[onClientOffline].has || mask[onClientGone].has,
		Forget:         e.host.Cache.Has,
		RulesOfLogins:  func() bool { return e.hadCacheUser.Load() || e.host.Cache.Used() },
		DryRun:         e.dryRun,
		ChangeRefused:  e.warnChangeRefused,
	}
	if slices.ContainsFunc(mask[:], func(s hookStatus) bool { return s.late }) {
		late := p
		late.Hooks, late.Has = stage{engine: e, late: true}, func(point string) bool { return at(point).late }
		late.DryRun = func() any { return stage{engine: e.dryRun().(*Hooks).engine(), late: true} }
		p.Late = &late
	}
	return p
}

func sum(text []byte) [32]byte { return sha256.Sum256(text) }
