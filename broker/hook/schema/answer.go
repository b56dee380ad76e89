package schema

import (
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Bounds of what an answer may add to a packet, in bytes.
const (
	maxProperty       = 1<<16 - 1
	maxUserProperties = 1 << 20
)

// forever is store.Forever, the interval that never ends.
const forever = time.Duration(1<<63 - 1)

func (v *Values) addUser() error {
	u := v.user
	v.size += len(u.Key) + len(u.Value)
	if max(len(u.Key), len(u.Value)) > maxProperty || v.size > maxUserProperties {
		return fmt.Errorf("want at most %d bytes in a name or a value, and %d in all", maxProperty, maxUserProperties)
	}
	v.Properties.User = append(v.Properties.User, u)
	return nil
}

// beginTopic selects the topic i of the SUBSCRIBE: fields that the answer omits keep their values.
func (v *Values) beginTopic(i int) bool {
	v.topic = (hook.Topic{})
	if i >= len(v.Topics) {
		return false
	}
	v.topic = v.Topics[i]
	if v.reading {
		v.topic.Code = mqtt.Success
	}
	return true
}

// addTopic adds a topic to an answer. What the broker refuses stays refused.
func (v *Values) addTopic() error {
	out, t := v.Answer.Subscribe, v.topic
	if i := len(out.Topics); i < len(v.Topics) && v.Topics[i].Code.IsError() && v.Topics[i].Filter == t.Filter {
		out.Topics = append(out.Topics, v.Topics[i])
		return nil
	}
	err := splitFilter(&t)
	if err == nil {
		err = topic.ValidateFilter(t.Subscription.Filter, 0)
	}
	out.Topics = append(out.Topics, t)
	return err
}

// beginSubscription selects the subscription i of an answer to auth_on_register.
func (v *Values) beginSubscription(i int) bool {
	list := v.Answer.Register.Subscriptions
	v.topic = (hook.Topic{})
	if i < len(list) {
		v.topic = list[i]
	}
	return i < len(list)
}

// maxSubscriptions limits those of an answer to auth_on_register, which are made without a pause.
const maxSubscriptions = 1000

func (v *Values) addSubscription() error {
	out, t := v.Answer.Register, v.topic
	if t.Code.IsError() || len(out.Subscriptions) == maxSubscriptions {
		return fmt.Errorf("want at most %d subscriptions, each with a QoS from 0 to 2", maxSubscriptions)
	}
	if err := splitFilter(&t); err != nil {
		return err
	}
	out.Subscriptions = append(out.Subscriptions, t)
	return topic.ValidateFilter(t.Subscription.Filter, 0)
}

func splitFilter(t *hook.Topic) (err error) {
	t.Subscription.ShareName, t.Subscription.Filter, err = topic.Split(t.Filter)
	return err
}

// endSubscribe refuses topics for which the answer has no entry. Without a grant package hook does that, which
// needs the length of the answer.
func (v *Values) endSubscribe() error {
	out := v.Answer.Subscribe
	for !v.Pass && out.Topics != nil && len(out.Topics) < len(v.Topics) {
		t := v.Topics[len(out.Topics)]
		t.Code = mqtt.NotAuthorized
		out.Topics = append(out.Topics, t)
	}
	return nil
}

// endDeliver copies the message modifiers that apply to a delivery.
func (v *Values) endDeliver() error {
	p := v.Answer.Publish
	v.Answer.Deliver = &hook.DeliverResult{Topic: p.Topic, Payload: p.Payload, Properties: p.Properties}
	return nil
}

func (v *Values) endAuthProperties() error {
	out := v.Answer.Auth
	out.Data, out.UserProperties, out.ReasonString = v.own.AuthData, v.own.User, v.Answer.Verdict.ReasonString
	if m := v.own.AuthMethod; m != "" && m != v.Auth.Method {
		return within(authMethod.Name, fmt.Errorf("want the client's authentication method, %q, got %.40q", v.Auth.Method, m))
	}
	return nil
}

// endAuth derives the verdict from the reason code: continue_authentication requests another step, and an
// error code refuses.
func (v *Values) endAuth() error {
	a, code := &v.Answer, v.Answer.Verdict.Code
	switch {
	case code.IsError():
		a.Verdict = hook.Verdict{Decision: hook.Deny, Code: code, ReasonString: a.Auth.ReasonString,
			Reason: "on_auth_m5 returned reason_code " + code.String()}
		a.Auth = nil
		return nil
	case v.Pass:
		return errors.New("reason_code: want success or continue_authentication; modifiers alone do not authenticate a client")
	case code != mqtt.Success && code != mqtt.ContinueAuthentication:
		return fmt.Errorf("reason_code: want success, continue_authentication or a failure, got %s", code)
	}
	a.Verdict, a.Auth.Continue = hook.Accept, code == mqtt.ContinueAuthentication
	return nil
}

// refusal returns the field with which a plugin refuses. Its reason code must be valid in packets of the
// type by; 0 allows any error code. server is the field for a server reference.
func refusal(by packet.Type, server *Field) *Field {
	code := &Field{Name: "reason_code", Kind: Integer, at: func(v *Values) any { return &v.Answer.Verdict.Code }}
	code.done = func(v *Values) error {
		switch c := v.Answer.Verdict.Code; {
		case by != 0 && !(c.IsError() && packet.Carries(by, c)):
			return fmt.Errorf("want a failure code that %s can carry, such as quota_exceeded, got %s", by, c)
		case !c.IsError():
			return fmt.Errorf("want a failure code, such as quota_exceeded, got %s", c)
		}
		return nil
	}
	properties := &Field{Name: "properties", Kind: Object, Members: []*Field{reasonString, server}, at: itself}
	return &Field{Kind: Object,
		Members: []*Field{code, properties},
		unknown: "a result with reason_code is a refusal and accepts no modifiers except properties",
		at: func(v *Values) any {
			v.Answer.Verdict = hook.Refuse
			return v
		}}
}
