package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
)

// Limits of script sample.
const (
	samplesPerSecond = 5 // for each hook, so that frequent messages do not hide rare logins
	maxSamplers      = 8 // commands at a time
	maxSampleBytes   = 32 << 10
)

// sampler receives the arguments of hooks, whether a script has them or not. Safe for concurrent use.
type sampler struct {
	wants    [slots]bool
	clientID string        // "" = any
	topics   topic.Filters // nil = any; it applies to hooks with a message

	taken  [slots]atomic.Int32 // in this second
	events chan map[string]any
}

// newSampler returns a sampler for hook points, or for single variants such as auth_on_publish_m5.
func newSampler(hooks []string, clientID string, topics topic.Filters) (*sampler, error) {
	s := &sampler{clientID: clientID, topics: topics, events: make(chan map[string]any, slots*samplesPerSecond)}
	for _, name := range hooks {
		known := false
		for variant, k := range slotsByName {
			// The mere presence of on_auth changes how the broker answers a CONNECT.
			if (variant == name || pointNames[k/2] == name) && k&^m5 != onAuth {
				s.wants[k], known = true, true
			}
		}
		if !known {
			return nil, fmt.Errorf("%w: %q is not a hook that can be sampled", admin.ErrUsage, name)
		}
	}
	if err := topics.Validate(); err != nil {
		return nil, fmt.Errorf("%w: --topic: %w", admin.ErrUsage, err)
	}
	return s, nil
}

// sampled reports whether a sampler wants a hook.
func (e *core) sampled(k slot) bool {
	list := e.samplers.Load()
	return list != nil && slices.ContainsFunc(*list, func(s *sampler) bool { return s.wants[k] })
}

// offer passes the arguments of a call to the samplers that want them. It does not block.
func offer(samplers []*sampler, k slot, a about, fill func(*schema.Values)) {
	for _, s := range samplers {
		if !s.wants[k] || s.taken[k].Load() >= samplesPerSecond || s.clientID != "" && s.clientID != a.client.ClientID ||
			a.topic != "" && !s.topics.Match(a.topic) {
			continue
		}
		values := new(schema.Values)
		fill(values)
		if values.Message != nil && len(values.Message.Payload) > maxSampleBytes {
			continue
		}
		s.taken[k].Add(1)
		fields := luaconv.Event(k.hook(), values)
		fields["hook"] = k.name()
		select {
		case s.events <- fields:
		default: // the reader is slow
		}
	}
}

// changeSamplers replaces the list of samplers by the result of change, and updates the hook chain.
func (e *Engine) changeSamplers(change func([]*sampler) []*sampler) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var list []*sampler
	if old := e.samplers.Load(); old != nil {
		list = slices.Clone(*old)
	}
	list = change(list)
	if len(list) == 0 {
		e.samplers.Store(nil)
	} else {
		e.samplers.Store(&list)
	}
	e.announceLocked()
}

// sample writes a comment line, and then a line for each event of s, until ctx ends or it has written limit events.
func (e *Engine) sample(ctx context.Context, s *sampler, limit int, w io.Writer) error {
	added := false
	e.changeSamplers(func(list []*sampler) []*sampler {
		if added = len(list) < maxSamplers; added {
			list = append(list, s)
		}
		return list
	})
	if !added {
		return fmt.Errorf("scripting: %d samplings are running already; stop one of them", maxSamplers)
	}
	defer e.changeSamplers(func(list []*sampler) []*sampler {
		return slices.DeleteFunc(list, func(o *sampler) bool { return o == s })
	})
	e.deps.AwaitChain()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	_, err := io.WriteString(w, "# waiting for events\n")
	for err == nil && limit > 0 {
		select {
		case <-ctx.Done():
			return nil
		case <-e.watch.Done():
			return errors.New("scripting: the plugin lua has stopped")
		case <-tick.C:
			for k := range s.taken {
				s.taken[k].Store(0)
			}
		case fields := <-s.events:
			redactEvent(fields)
			line, _ := json.Marshal(fields) // Event returns only values that can be encoded
			_, err = io.WriteString(w, ascii(string(line))+"\n")
			limit--
		}
	}
	return err
}

// sampleCommand returns the command "script sample".
func sampleCommand(running func() (*Engine, error)) admin.Command {
	defaults := []string{"auth_on_register", "auth_on_publish", "auth_on_subscribe"}
	return admin.Command{
		Path: "script sample", Scope: admin.ScopeAll, Streams: true,
		Changes: true, // it shows data of clients, and puts the plugin into the hook chain
		Doc: fmt.Sprintf("Print live events for script try, whether a script has their hooks or not\n\n"+
			"Each line is a JSON object; in a cluster the name of the node precedes it. Each node\n"+
			"prints about %d events per second and hook at most. Passwords and tokens are removed.\n"+
			"Messages larger than %d KiB are left out, and so are requests that an earlier plugin decides.", samplesPerSecond, maxSampleBytes>>10),
		Flags: []admin.Flag{
			{Name: "hook", Kind: admin.FlagValue, Doc: "hooks, separated by commas; by default " + strings.Join(defaults, ",")},
			{Name: "client_id", Kind: admin.FlagValue, Doc: "only this client"},
			{Name: "topic", Kind: admin.FlagValue, Doc: "of the hooks with a message, only calls that match this topic filter"},
			{Name: "limit", Kind: admin.FlagValue, Doc: "stop after this many events of each node, 100 by default"},
		},
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			e, err := running()
			if err != nil {
				return nil, err
			}
			limit, err := c.Int("limit", 100, 1)
			if err != nil {
				return nil, err
			}
			hooks := c.List("hook")
			if hooks == nil {
				hooks = defaults
			}
			var topics topic.Filters
			if filter, _ := c.Flag("topic"); filter != "" {
				topics = topic.Filters{filter}
			}
			clientID, _ := c.Flag("client_id")
			s, err := newSampler(hooks, clientID, topics)
			if err != nil {
				return nil, err
			}
			return admin.Stream{Run: func(ctx context.Context, w io.Writer) error { return e.sample(ctx, s, limit, w) }}, nil
		},
	}
}
