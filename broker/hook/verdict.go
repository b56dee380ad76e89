package hook

import (
	"strconv"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Decision is a deciding hook's answer.
type Decision uint8

// Decisions. The zero value passes the question on to the next plugin.
const (
	Next Decision = iota // pass, with or without changes: the next plugin decides
	OK                   // granted, the chain stops
	Deny                 // refused, the chain stops
)

// Outage is a component that currently fails and may recover soon. Its values are indexes of
// metric.OutageNames.
type Outage uint8

// Outages.
const (
	PluginOutage      Outage = iota + 1 // a script, a webhook or the database behind it
	StoreOutage                         // the message store
	MemoryOutage                        // memory_limit is nearly reached
	ClusterOutage                       // other nodes cannot be reached
	ConnectionsOutage                   // the connections left are for other users and networks
	InputOutage                         // clients that are not logged in have sent too much
)

// Verdict is the answer of a deciding hook.
type Verdict struct {
	Decision Decision
	// Code is the reason code for 5.0 clients on Deny; 0 = the default of the hook
	// (BadUserNameOrPassword for AuthOnRegister, NotAuthorized else). For 3.x
	// CONNACK, BadUserNameOrPassword stands for return code 4 only when
	// InvalidCredentials is set.
	Code mqtt.ReasonCode
	// InvalidCredentials marks a password that was checked and rejected: 3.x clients get return code 4 in
	// place of 5, also when no later plugin accepts them. It must be the same for an unknown user as for a
	// wrong password, or the code reveals which users exist.
	InvalidCredentials bool
	// Changed is set by this package if a hook has changed the request and passed it on. A plugin sets it with OK if it has
	// itself applied an ACL to a SUBSCRIBE after such a change.
	Changed bool
	// NeedsGrant is set by this package if it refuses a request because a hook has changed an identity without a grant.
	NeedsGrant bool
	// ByRules is set by this package if a plugin with Plugin.Rules has permitted a message.
	ByRules bool
	// AboveLimit is set by the broker if it refuses a message for a limit of its own. No setting then acknowledges it to a 3.x client.
	AboveLimit bool
	// Temporary is set by the broker if it refuses a subscription to a stream or work queue because of their configuration.
	// An existing one then keeps its position.
	Temporary bool
	composed  bool // it comes from Answers.Result, whose modifiers are reviewed and recorded already
	// Proof identifies the password that the client authenticated with, if the plugin can later report that
	// it is no longer valid; otherwise 0. The plugin passwd sets one of the two lowest bits, and users neither. Other plugins leave it 0.
	Proof uint64
	// ReasonString and ServerReference are sent to 5.0 clients that asked for
	// problem information, on Deny.
	ReasonString    string
	ServerReference string
	// Reason is for the operator: the plugin and its reason.
	Reason string
	// File and Line are the place of the deciding rule in an ACL file, password file or script; "" and 0 =
	// unknown.
	File string
	Line int32
	// NoPlugin is set if no plugin decided, and the default is to refuse.
	NoPlugin bool
	// Undecided is set if a dry run has no answer, see Plugin.DryRun; Reason says why.
	Undecided bool
	// Outage is the failure that prevented a decision; 0 = none. With
	// Deny, a client that connects gets no CONNACK: its connection is closed.
	Outage Outage

	failed bool // the hook panicked or returned an invalid decision
}

// Where returns FILE:LINE of the deciding rule, or only the file, or "".
func (v *Verdict) Where() string {
	if v.Line == 0 {
		return v.File
	}
	return v.File + ":" + strconv.Itoa(int(v.Line))
}

// Accept and Refuse are verdicts without further information.
var (
	Accept = Verdict{Decision: OK}
	Refuse = Verdict{Decision: Deny}
)

// The verdicts without a deciding plugin.
var (
	noPlugin  = Verdict{Decision: Deny, NoPlugin: true, Reason: "no enabled plugin has this hook (no_matching_hook_found)"}
	unlisted  = Verdict{Decision: Deny, NoPlugin: true, Reason: "no plugin configured for the listener has this hook (plugin_chain_exhausted)"}
	exhausted = Verdict{Decision: Deny, NoPlugin: true, Reason: "no plugin permits it (plugin_chain_exhausted)"}
)

// passed collects the reasons of plugins that did not decide.
type passed struct {
	plugin, reason, file string
	invalidCredentials   bool
	outage               Outage // of one of the plugins
}

// changers has Plugin.ChangeRefused of the plugins that have changed a request.
type changers []func(point string)

// with returns the list with f, which may be nil, if the answer v includes a change.
func (c changers) with(f func(string), v *Verdict) changers {
	if f != nil && (v.Changed || v.composed && v.Decision == Deny) {
		return append(c, f)
	}
	return c
}

// refused reports that the request was refused with v.
func (c changers) refused(point string, v *Verdict) {
	for _, f := range c {
		if v.Outage == 0 {
			f(point)
		}
	}
}

func (p *passed) note(plugin string, v *Verdict) {
	if v.Reason != "" && !v.Changed {
		p.plugin, p.reason, p.file = plugin, v.Reason, v.File
	}
	p.outage = max(p.outage, v.Outage)
	p.invalidCredentials = p.invalidCredentials || v.InvalidCredentials
}

// undecided returns the refusal after no plugin has decided. listed says that the listener has its
// own list of plugins.
func (p *passed) undecided(asked int, listed bool) Verdict {
	switch {
	case asked > 0:
		v := exhausted
		v.InvalidCredentials = p.invalidCredentials
		if p.reason != "" {
			v.Reason, v.File = v.Reason+"; "+p.plugin+": "+p.reason, p.file
		}
		return v
	case listed:
		return unlisted
	}
	return noPlugin
}
