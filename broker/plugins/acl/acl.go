package acl

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
	"github.com/lunemq/lunemq/conf/value"
)

// ACL permits publishing and subscribing by the rules of a file. What no rule permits is passed to the next plugin, and
// refused if there is none. Safe for concurrent use. Its hooks do not block, and allocate only for a SUBSCRIBE
// with several filters that are not all permitted.
type ACL struct {
	file      *watched.File[rules]
	listeners watched.PerListener[rules]
	open      func(setting, path string, reload time.Duration) (*watched.File[rules], error)
	mosquitto bool          // acl.format
	changed   func(*Change) // may be nil
}

// Open reads the rules and watches their file until ctx ends or Close is called. changed is called after the file has
// changed; it must not block, and may be nil. An error names the file, or joins a *watched.LineError for each invalid
// line.
func Open(ctx context.Context, c Config, d watched.Deps, changed func(*Change)) (*ACL, error) {
	a := &ACL{mosquitto: c.Format == formatMosquitto, changed: changed}
	a.open = func(setting, path string, reload time.Duration) (*watched.File[rules], error) {
		f := &watched.File[rules]{
			Description:   "ACL file",
			MissingRemedy: "create %s (the line `topic #` permits everything to all clients), or set plugins.acl = off",
			Setting:       setting,
			Alarm:         AlarmReloadFailed,
			Parse:         c.parse,
			Empty:         (*rules).empty, Deps: d,
			SkipBad: c.Skip && !a.mosquitto, // a skipped line may be a deny
		}
		if changed != nil {
			f.Changed = func(before *rules) { changed(&Change{acl: a, file: f, before: before, Rules: f.Current.Load().text}) }
		}
		return f, f.Start(ctx, path, reload)
	}
	var err error
	if a.file, err = a.open("acl.acl_file", c.File, c.Reload); err != nil {
		return nil, err
	}
	if err := a.configureListeners(c, nil); err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// parse parses an ACL file in the configured format.
func (c Config) parse(path, text string) (*rules, error) {
	switch {
	case path == watched.AllowAll:
		return &rules{path: path, text: unchecked, everything: true}, nil
	case c.Format == formatMosquitto:
		return parseMosquitto(path, text)
	}
	r, err := parseRules(path, text)
	r.system = c.System
	return r, err
}

// Configure changes the files and the interval of checking them, see watched.File.Watch. declared reports whether the
// configuration has a listener.
func (a *ACL) Configure(c Config, declared func(listener string) bool) error {
	if err := a.file.Watch(c.File, c.Reload); err != nil {
		return err
	}
	return a.configureListeners(c, declared)
}

// checkFormat returns an error if the format does not permit the files of listeners.
func (a *ACL) checkFormat(paths map[string]string) error {
	if len(paths) > 0 && !a.mosquitto { // a session would keep the subscriptions that another listener has granted
		return &value.SettingError{Setting: listenerPrefix + slices.Min(slices.Collect(maps.Keys(paths))),
			Err: errors.New("an ACL file for one listener requires acl.format = mosquitto")}
	}
	return nil
}

func (a *ACL) configureListeners(c Config, declared func(listener string) bool) error {
	paths := c.Listeners.Paths()
	if err := a.checkFormat(paths); err != nil {
		return err
	}
	changed, err := a.listeners.Configure(paths, declared,
		func(listener, path string) (*watched.File[rules], error) {
			return a.open(listenerPrefix+listener, path, c.Reload)
		},
		func(f *watched.File[rules], path string) error { return f.Watch(path, c.Reload) })
	if changed && declared != nil && a.changed != nil {
		a.changed(&Change{acl: a, before: &rules{everything: true}, Rules: unchecked})
	}
	return err
}

// Close stops watching the files. Their last content stays active.
func (a *ACL) Close() {
	a.file.Close()
	a.listeners.Close()
}

// rulesFor returns the active rules for a client.
func (a *ACL) rulesFor(c *hook.Client) *rules {
	if !a.mosquitto || c.Listener == nil {
		return a.file.Current.Load()
	}
	return a.listeners.Of(c.Listener.Name, a.file)
}

// Plugin returns a as an entry of a hook.Chain. It must be called again after Configure.
func (a *ACL) Plugin() hook.Plugin {
	p := hook.Plugin{Name: "acl", Hooks: a, Rules: true, PermitsAll: a.PermitsEverything, ByTopic: func(c *hook.Client, topic string) (hook.Decision, bool) {
		_, d := a.rulesFor(c).decide(topic, write, c)
		return d, true
	}}
	if a.mosquitto && !a.PermitsEverything() {
		p.MayReceive = func(c *hook.Client, topic string) bool {
			_, d := a.rulesFor(c).decide(topic, read, c)
			return d == hook.OK
		}
		p.Withholds = func(c *hook.Client, filter string) hook.Verdict {
			r := a.rulesFor(c)
			if line := r.mosquitto.withholds(filter, c); line != 0 {
				return hook.Verdict{Decision: hook.Deny, File: r.path, Line: line}
			}
			return hook.Verdict{}
		}
	}
	return p
}

// PermitsEverything reports whether all clients may publish and subscribe to all topics that do not
// begin with "$". Plugins after this one are then never asked, which is usually a mistake.
func (a *ACL) PermitsEverything() bool {
	r := a.file.Current.Load()
	return len(a.listeners.All()) == 0 && (r.everything || r.open[read] != 0 && r.open[write] != 0)
}

// AuthOnPublish permits a message whose topic matches a rule with write access for the client. A deny line refuses it.
func (a *ACL) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	r := a.rulesFor(p.Client)
	v := hook.Verdict{File: r.path}
	v.Line, v.Decision = r.decide(p.AsSent().Message.Topic, write, p.Client)
	switch v.Decision {
	case hook.Next:
		v.Reason = noWrite
	case hook.Deny:
		v.Reason = "a deny line matches the topic"
	}
	return v, nil
}

// Reasons for explain and traces.
const (
	noWrite = "no ACL rule allows this client to write to the topic"
	noRead  = "no ACL rule allows this client to read the whole topic filter"
	// In VerneMQ # permits $SYS too.
	noDollar = "no ACL rule allows this client to read the whole topic filter; topic # does not include topics that begin with $, which need a line such as topic read $SYS/#"
)

// AuthOnSubscribe permits each filter that a rule with read access covers, that is, matches all topics
// that the filter matches. So a/+ needs a/+, a/# or #. For "$share/NAME/FILTER" the rule may be about
// FILTER or the whole. The other filters are passed to the next plugin. Entries that are refused already
// are ignored.
func (a *ACL) AuthOnSubscribe(_ context.Context, s *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	r := a.rulesFor(s.Client)
	if r.grantsSubscriptions() {
		return hook.Verdict{Decision: hook.OK, File: r.path, Reason: "all subscriptions are granted; the ACL applies to each message"}, nil
	}
	s = s.AsSent()
	var whole hook.Verdict // that on a permitted filter, if there is one
	var each hook.EntryVerdicts
	for i := range s.Topics {
		if s.Topics[i].Code.IsError() {
			continue
		}
		v := r.decideSubscription(s.Topics[i].Filter, s.Client)
		if v.Decision == hook.OK || whole.Decision != hook.OK {
			whole = v
		}
		if v.Decision != hook.OK && len(s.Topics) > 1 {
			each.Set(s, i, v)
		}
	}
	return whole, each.Result()
}

// decideSubscription decides on one filter as the client sent it.
func (r *rules) decideSubscription(sent string, client *hook.Client) hook.Verdict {
	switch line, filter, err := r.permitSubscription(sent, client); {
	case err != nil:
		return hook.Verdict{}
	case line != 0:
		return hook.Verdict{Decision: hook.OK, File: r.path, Line: line}
	case strings.HasPrefix(filter, "$"):
		return hook.Verdict{File: r.path, Reason: noDollar}
	}
	return hook.Verdict{File: r.path, Reason: noRead}
}

// permitSubscription returns the line that permits a subscription, or 0, and the filter without its
// share name.
func (r *rules) permitSubscription(sent string, client *hook.Client) (line int32, filter string, err error) {
	if _, filter, err = topic.Split(sent); err != nil {
		return 0, "", err
	}
	for form := range acl.Forms(sent, r.system) {
		if line = r.permit(form, read, client); line != 0 {
			break
		}
	}
	return line, filter, nil
}
