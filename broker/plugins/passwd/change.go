package passwd

import (
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
)

// Change is the hook.Revocation of a change of passwords. It compares with those that are active when it is asked. Safe
// for concurrent use.
type Change struct{ passwd *Passwd }

// Subscription implements hook.Revocation. Passwords do not decide about subscriptions.
func (*Change) Subscription(*hook.Client, string) bool { return false }

// Will implements hook.Revocation. Passwords do not decide about wills.
func (*Change) Will(*hook.Client, string) bool { return false }

// Connection reports whether the password of a connected client is no longer valid, because its
// user was removed or has another one.
func (ch *Change) Connection(c *hook.Client) bool {
	if c.Proof&3 == 0 { // another plugin has checked it
		return false
	}
	u := ch.passwd.usersFor(c)
	h, _, known := ch.passwd.find(u, c.Username)
	if u.everyone && !known {
		return false
	}
	return !known || !pwhash.SamePassword(h.Proof(), c.Proof)
}

// admit implements hook.Plugin.Admit, so that such a client gets no message before it is disconnected.
func (p *Passwd) admit(c *hook.Client) hook.Verdict {
	if !(&Change{p}).Connection(c) {
		return hook.Accept
	}
	return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, Reason: "its user was removed from the password file, or has a new password"}
}

// noProof is the proof of a client whose password was not checked. No hash has it.
const noProof = 1
