package acl

import (
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

// Change is the hook.Revocation of a change of the ACL file. It compares with the rules that are active when it is
// asked. Safe for concurrent use.
type Change struct {
	// Rules is the text of the file after this change.
	Rules string

	acl    *ACL
	file   *watched.File[rules] // that has changed; nil = any
	before *rules
}

// Since returns the change from an earlier text of the ACL file, or nil if the text is
// the same.
func (a *ACL) Since(text string) *Change {
	now := a.file.Current.Load()
	if text == now.text {
		return nil
	}
	if text == unchecked || now.grantsSubscriptions() {
		return &Change{acl: a, before: &rules{everything: true}, Rules: now.text}
	}
	before, err := a.file.Parse(now.path, text)
	if err != nil && !a.file.SkipBad { // an older version may have accepted other lines
		return nil
	}
	return &Change{acl: a, before: before, Rules: now.text}
}

// Text returns the content of the ACL file.
func (a *ACL) Text() string { return a.file.Current.Load().text }

// Connection implements hook.Revocation. ACL rules do not decide about connections.
func (*Change) Connection(*hook.Client) bool { return false }

// Subscription reports whether the file permitted a subscription before the change and does not any
// more.
func (ch *Change) Subscription(c *hook.Client, sent string) bool {
	now := ch.acl.rulesFor(c)
	if now.grantsSubscriptions() { // only a rewritten subscription can be lost, see hook.Plugin.Withholds
		return now.mosquitto.withholds(sent, c) != 0 && ch.before.mosquitto.withholds(sent, c) == 0
	}
	if line, _, err := now.permitSubscription(sent, c); line != 0 || err != nil {
		return false
	}
	line, _, _ := ch.before.permitSubscription(sent, c)
	return line != 0 || ch.before.grantsSubscriptions()
}

// Will reports whether the file permitted the topic of a will before the change and does not any
// more.
func (ch *Change) Will(c *hook.Client, topic string) bool {
	now := ch.acl.rulesFor(c)
	if ch.file != nil && ch.file.Current.Load() != now || c.Listener == nil && len(ch.acl.listeners.All()) > 0 {
		return false // the client has another file, or it is not known which
	}
	_, is := now.decide(topic, write, c)
	_, was := ch.before.decide(topic, write, c)
	return is != hook.OK && was == hook.OK
}
