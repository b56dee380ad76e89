package hook

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

type publishFunc func(*Publish) (Verdict, *PublishResult)

func (f publishFunc) AuthOnPublish(_ context.Context, q *Publish) (Verdict, *PublishResult) {
	return f(q)
}

var prefixing = Plugin{Name: "prefix", Hooks: publishFunc(func(q *Publish) (Verdict, *PublishResult) {
	return Verdict{}, &PublishResult{Topic: new("site/" + q.Message.Topic)}
})}

func TestChange_IsNoGrant(t *testing.T) {
	c := NewChain([]Plugin{prefixing, prefixing, {Name: "acl", Hooks: publishFunc(func(q *Publish) (v Verdict, _ *PublishResult) {
		if q.AsSent().Message.Topic == "own" {
			v = Accept
		}
		return v, nil
	})}}, nil)
	var calls []Call
	q := &Publish{Client: &Client{}, Message: &mqtt.Message{Topic: "own"}, Record: func(c Call) { calls = append(calls, c) }}
	if v, r := c.AuthOnPublish(t.Context(), q); v.Decision != OK || *r.Topic != "site/site/own" || q.Message.Topic != "own" {
		t.Errorf("got %+v, %+v", v, r)
	}
	if len(calls) != 3 || !calls[0].Verdict.Changed || calls[0].Verdict.Reason != `sets topic="site/own"; `+NotCheckedAgain {
		t.Errorf("recorded %+v", calls)
	}
	q.Message.Topic = "other"
	if v, r := c.AuthOnPublish(t.Context(), q); !v.NoPlugin || r != nil {
		t.Errorf("got %+v, %+v, want a refusal", v, r)
	}
}

// TestChange_IntoBlockingHook: messages that are rewritten into the filters of a blocking hook leave the event loop.
func TestChange_IntoBlockingHook(t *testing.T) {
	only := func(name string) func(string) func(string) bool {
		return func(string) func(string) bool { return func(topic string) bool { return topic == name } }
	}
	first := prefixing
	first.Topics = only("a")
	c := NewChain([]Plugin{first, {Name: "slow", Topics: only("site/a"), Blocks: func(string) bool { return true },
		Hooks: publishFunc(func(*Publish) (Verdict, *PublishResult) { return Accept, nil })}}, nil)
	v, _ := c.AuthOnPublish(t.Context(), &Publish{Client: &Client{}, Message: &mqtt.Message{Topic: "a"}})
	if v.Decision != OK || !c.BlocksPublish("a", 0) || c.BlocksPublish("b", 0) {
		t.Errorf("got %+v; a blocks: %t, b blocks: %t", v, c.BlocksPublish("a", 0), c.BlocksPublish("b", 0))
	}
}

// keepsAllFields fails if a field of R is missing from merge.
func keepsAllFields[R any](t *testing.T, merge func(earlier, later *R) *R) {
	full := new(R)
	for _, f := range reflect.ValueOf(full).Elem().Fields() {
		switch f.Kind() {
		case reflect.Pointer:
			f.Set(reflect.New(f.Type().Elem()))
		case reflect.Slice:
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
		case reflect.Int64:
			f.SetInt(1)
		default:
			f.Set(reflect.ValueOf(time.Unix(1, 0)))
		}
	}
	for _, got := range []*R{merge(full, new(R)), merge(new(R), full)} {
		if !reflect.DeepEqual(got, full) {
			t.Errorf("got %+v, want %+v", got, full)
		}
	}
}

func TestMerge(t *testing.T) {
	keepsAllFields(t, new(Register).Merge)
	keepsAllFields(t, new(Publish).Merge)
	keepsAllFields(t, new(Deliver).Merge)
	soon, late := &RegisterResult{Expires: time.Unix(1, 0)}, &RegisterResult{Expires: time.Unix(2, 0)}
	if merge := new(Register).Merge; !merge(soon, late).Expires.Equal(soon.Expires) || !merge(late, soon).Expires.Equal(soon.Expires) {
		t.Error("a hook extends the expiry of another")
	}
}
