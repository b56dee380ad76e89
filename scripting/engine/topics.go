package engine

import (
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/wasm"
)

// hookTopics has the topic filters that a script declares, by slot. Only hooks of hook.MessagePoints have any.
type hookTopics [slots]topic.Filters

// maxFilters is the maximum number of topic filters of a hook. Each message is compared with all of them.
const maxFilters = 100

// set declares the topic filters of a hook point, or with "" of all that have a message.
func (t *hookTopics) set(point string, filters topic.Filters) error {
	if len(filters) == 0 || len(filters) > maxFilters {
		return fmt.Errorf("want 1 to %d topic filters, got %d", maxFilters, len(filters))
	}
	for i := range t {
		if p := pointNames[i/2]; slices.Contains(hook.MessagePoints, p) && (point == "" || point == p) {
			t[i] = filters
		}
	}
	return filters.Validate()
}

// ask reads the topic filters of a module in WebAssembly.
func (t *hookTopics) ask(name string, in *wasm.Instance) error {
	filters, declared, err := in.TopicFilters(maxFilters)
	if err == nil && declared {
		err = t.set("", filters)
	}
	if err != nil {
		return fmt.Errorf("%s: topic filters: %w", name, err)
	}
	return nil
}

// read reads the global topic_filters of a script in Lua: an array of filters, or such arrays by hook point.
func (t *hookTopics) read(global lua.LValue) error {
	if global == lua.LNil {
		return nil
	}
	table, ok := global.(*lua.LTable)
	if !ok || table.RawGetInt(1) != lua.LNil || sandbox.IsEmpty(table) {
		return t.readList("", global)
	}
	for k, list := table.Next(lua.LNil); k != lua.LNil; k, list = table.Next(k) {
		point := k.String()
		if !slices.Contains(hook.MessagePoints, point) || !slices.Contains(pointNames[:], point) {
			return fmt.Errorf("%.40q is not a hook with a message; want auth_on_publish, on_publish, on_deliver, on_message_acked "+
				"or on_offline_message, each of which includes its _m5 variant", point)
		}
		if err := t.readList(point, list); err != nil {
			return fmt.Errorf("%s: %w", point, err)
		}
	}
	return nil
}

func (t *hookTopics) readList(point string, list lua.LValue) error {
	const want = `want an array of topic filters, such as {"plant/+/temp"}`
	table, ok := list.(*lua.LTable)
	if !ok {
		return fmt.Errorf("%s, got a %s", want, list.Type())
	}
	var filters topic.Filters
	for k, v := table.Next(lua.LNil); k != lua.LNil; k, v = table.Next(k) {
		filter, ok := v.(lua.LString)
		if !ok || k.Type() != lua.LTNumber {
			return fmt.Errorf("%s, got a %s at %.40s", want, v.Type(), k.String())
		}
		filters = append(filters, strings.Clone(string(filter)))
	}
	return t.set(point, filters)
}

// pointTopics says for which messages any script is called at a hook point, and for which one may wait.
type pointTopics struct{ called, waits topic.Filters }

// topicsLocked returns the topic filters of all scripts by hook point.
func (e *Engine) topicsLocked() map[string]pointTopics {
	all := map[string]pointTopics{}
	for k := slot(0); int(k) < slots; k += 2 {
		var called, waits []topic.Filters
		if e.sampled(k) || e.sampled(k|m5) {
			called = append(called, nil)
		}
		for _, s := range *e.scripts.Load() {
			switch v := s.current.Load(); {
			case s.failsClosed(k): // its filters are not known
				called = append(called, nil)
			case v != nil && (v.has[k] || v.has[k|m5]):
				called = append(called, v.topics[k])
				if v.onWorkers.Load() {
					waits = append(waits, v.topics[k])
				}
			}
		}
		all[pointNames[k/2]] = pointTopics{topic.Union(called...), topic.Union(waits...)}
	}
	return all
}

// topicMatcher implements hook.Plugin.Topics for the filters of a point.
func (e *Engine) topicMatcher(point string, filters topic.Filters) func(string) bool {
	if point != "auth_on_publish" || len(filters) == 0 {
		return filters.Matcher()
	}
	// The cache of ACL rules decides on all topics.
	return func(name string) bool { return e.host.Cache.Used() || filters.Match(name) }
}
