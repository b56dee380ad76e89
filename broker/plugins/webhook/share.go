package webhook

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf"
)

// sharedCollection has the last command with --all and --persist about each webhook.
const sharedCollection = "webhooks"

// sharedCommand is a record of sharedCollection.
type sharedCommand struct {
	Register bool              `json:"register"`
	Args     map[string]string `json:"args"`
	Options  []admin.Option    `json:"options"`
	At       time.Time         `json:"at"` // gives the order in which webhooks are called
	// Remote is set if the command came over an HTTP listener, see broker.Host.GuardLoginHook.
	Remote bool `json:"remote,omitempty"`
}

// share returns the admin.Command.Share of webhooks register or deregister.
func share(host *broker.Host, register bool) admin.ShareFunc {
	return func(ctx context.Context, c *admin.Call, run func() []admin.Reply) (recorded bool, err error) {
		w, err := fromCall(c)
		if err != nil {
			return false, err
		}
		if c.Standalone() || !c.Bool("persist", false) {
			run()
			return false, nil
		}
		err = host.Share(ctx, c, sharedCollection, run, func(tx *shared.Tx, replies []admin.Reply) error {
			if recorded = slices.ContainsFunc(replies, func(r admin.Reply) bool { return r.Err == nil }); recorded {
				sum := sha256.Sum256([]byte(c.Arg("endpoint"))) // alarms show the key, and the URL may have a password
				value, _ := json.Marshal(sharedCommand{register, c.Args, c.Options, nextTime(tx), c.From.IsValid()})
				tx.Put(fmt.Sprintf("%s %s %x", w.Hook, w.Endpoint, sum[:4]), string(value))
			}
			return nil
		})
		return recorded, err
	}
}

// nextTime returns sharedCommand.At for a new record. It is later than all others, whatever the clocks of their nodes said.
func nextTime(tx *shared.Tx) time.Time {
	next := time.Now()
	for _, text := range tx.Scan("") {
		var s sharedCommand
		if json.Unmarshal([]byte(text), &s) == nil && !s.At.Before(next) {
			next = s.At.Add(time.Nanosecond)
		}
	}
	return next
}

// applyShared returns the broker.Applier of sharedCollection.
func (p *plugin) applyShared(ctx context.Context, host *broker.Host, e *Engine) broker.Applier {
	apply := func(s sharedCommand) error {
		c, persist := &admin.Call{Args: s.Args, Options: s.Options}, persister{host, &p.persisting}
		w, err := fromCall(c)
		if err != nil {
			return err
		}
		kept, _, err := host.Persisted()
		present := persistedSettings(kept, c) != nil
		if err != nil || s.Register == present && (!present || hasOptions(kept, c)) {
			return err
		}
		if s.Register && s.Remote {
			if why := host.GuardLoginHook(&admin.Call{Args: s.Args}); why != "" {
				return errors.New("it was registered with an API key, and " + why + "; register it with lunemq-admin on a node")
			}
		}
		done := func(context.Context, *admin.Call) (admin.Result, error) { return nil, nil }
		switch {
		case !s.Register:
			_, err = persist.deregister(ctx, c, func(context.Context, *admin.Call) (admin.Result, error) { return nil, e.Deregister(w) })
		case present: // with other options: this node has missed that it was deregistered in between
			if err = e.replace(w); err == nil {
				_, err = persist.deregister(ctx, c, done)
			}
			if err == nil {
				_, err = persist.register(ctx, c, done)
			}
		case !e.find(w):
			_, err = persist.register(ctx, c, func(context.Context, *admin.Call) (admin.Result, error) { return nil, e.Register(w) })
		}
		return err
	}
	return func(records map[string]string) map[string]error {
		failed, list := map[string]error{}, map[string]sharedCommand{}
		for key, text := range records {
			var s sharedCommand
			if err := json.Unmarshal([]byte(text), &s); err != nil {
				failed[key] = err
			} else {
				list[key] = s
			}
		}
		for _, key := range slices.SortedFunc(maps.Keys(list), func(a, b string) int { return list[a].At.Compare(list[b].At) }) {
			if err := apply(list[key]); err != nil {
				failed[key] = err
			}
		}
		return failed
	}
}

// persistedSettings returns the names of the entries of the runtime file that belong to the webhook of a call.
func persistedSettings(kept []conf.Entry, c *admin.Call) (keys []string) {
	values := map[string]string{}
	for _, e := range kept {
		values[e.Key] = e.Value
	}
	for key, v := range values {
		name, ok := strings.CutSuffix(key, ".endpoint")
		if !ok || v != c.Arg("endpoint") || values[name+".hook"] != c.Arg("hook") {
			continue
		}
		for k := range values {
			if strings.HasPrefix(k, name+".") {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// hasOptions reports whether the runtime file has the webhook of a valid call with the options of that call.
func hasOptions(kept []conf.Entry, c *admin.Call) bool {
	keys := persistedSettings(kept, c)
	var has []string
	for _, e := range kept {
		if _, option, _ := strings.CutLast(e.Key, "."); slices.Contains(keys, e.Key) {
			has = append(has, option+"="+e.Value)
		}
	}
	want, _ := Options(c)
	slices.Sort(has)
	slices.Sort(want)
	return slices.Equal(has, want)
}
