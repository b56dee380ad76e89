package hook

import (
	"context"
	"slices"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/telemetry/metric"
)

func only(filters ...string) func(string) func(string) bool {
	return func(string) func(string) bool { return topic.Filters(filters).Matcher() }
}

type permitsAll struct{}

func (permitsAll) AuthOnPublish(context.Context, *Publish) (Verdict, *PublishResult) {
	return Accept, nil
}

// TestTopics_NeverPermit: a plugin that permits everything it is asked about permits nothing outside its filters.
func TestTopics_NeverPermit(t *testing.T) {
	c := NewChain([]Plugin{{Name: "p", Hooks: permitsAll{}, Topics: only("a/#")}}, nil)
	for name, want := range map[string]Decision{"a/b": OK, "b": Deny} {
		var calls []Call
		v, _ := c.AuthOnPublish(context.Background(), &Publish{Client: &Client{}, Message: &mqtt.Message{Topic: name},
			Record: func(c Call) { calls = append(calls, c) }})
		if v.Decision != want || len(calls) != 1 || (calls[0].Verdict.Reason != "") != (want == Deny) {
			t.Errorf("%s: got %+v after %+v", name, v, calls)
		}
		if c.PermitsTopic(&Client{}, name, new(Counts)) {
			t.Errorf("%s is permitted without a call", name)
		}
	}
}

// TestTopics_OthersStayOnTheFastPath: for other messages a blocking plugin is neither waited for nor counted.
func TestTopics_OthersStayOnTheFastPath(t *testing.T) {
	var row metric.HookRow
	c := NewChain([]Plugin{
		{Name: "slow", Hooks: permissive{}, Topics: only("a/#"), Large: 10, Blocks: func(string) bool { return true },
			Stats: func(string) *metric.HookRow { return &row }},
		{Name: "observer", Hooks: &watcher{}, Topics: only("o")},
		{Name: "acl", Hooks: permissive{}, ByTopic: func(*Client, string) (Decision, bool) { return OK, true }},
	}, nil)
	var n Counts
	if !c.PermitsTopic(&Client{}, "b", &n) || c.BlocksPublish("b", 100) || c.SelectsPublish("b") || c.ObservesAck("b") {
		t.Error("b needs more than its topic name")
	}
	n.Permitted(5)
	if n.Flush(); row.Calls.Count() != 0 {
		t.Errorf("got %d calls of the plugin", row.Calls.Count())
	}
	if c.PermitsTopic(&Client{}, "a", &n) || !c.BlocksPublish("a", 0) || !c.SelectsPublish("a") || !c.SelectsPublish("o") {
		t.Error("a selected topic is decided by its name alone")
	}
}

func TestTopics_BlockingTopics(t *testing.T) {
	c := NewChain([]Plugin{{Name: "p", Hooks: permissive{}, Large: 10, Blocks: func(string) bool { return true }, BlockingTopics: only("a")}}, nil)
	if !c.BlocksPublish("a", 0) || c.BlocksPublish("b", 9) || !c.BlocksPublish("b", 10) {
		t.Error("want a, and large messages, outside the loop")
	}
}

func TestTopics_Observers(t *testing.T) {
	for name, want := range map[string][]string{
		"a": {"on_publish", "on_message_acked", "on_offline_message", "on_message_drop", "on_client_gone"},
		"b": {"on_client_gone"},
	} {
		w, m := &watcher{}, &mqtt.Message{Topic: name}
		c := NewChain([]Plugin{{Name: "w", Hooks: w, Topics: only("a")}}, nil)
		c.OnPublish(&Publish{Message: m})
		c.OnMessageAcked(&Ack{Message: m})
		c.OnOfflineMessage(mqtt.SessionKey{}, mqtt.Delivery{}, m)
		c.OnMessageDrop(&Drop{Message: m})
		c.OnClientGone(mqtt.SessionKey{}, Disconnect{})
		if !slices.Equal(w.told, want) {
			t.Errorf("%s: got %v, want %v", name, w.told, want)
		}
	}
}
