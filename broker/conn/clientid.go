package conn

import (
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// ClientIDs are the rules of a listener for client identifiers. The zero value accepts all.
type ClientIDs struct {
	Required     bool   // allow_zero_length_clientid = off
	Prefix       string // clientid_prefix
	FromUsername bool   // use_username_as_clientid
}

// choose checks the client identifier of a CONNECT, and replaces it with the one from the certificate, or with the user name if
// the rules say so.
func (ids ClientIDs) choose(p *packet.Connect, c *hook.Client) hook.Verdict {
	switch {
	case c.Key.ClientID != "":
		p.ClientID = c.Key.ClientID
	case ids.Required && p.ClientID == "":
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.ClientIdentifierNotValid, Reason: "the client identifier is empty, and allow_zero_length_clientid is off"}
	case !strings.HasPrefix(p.ClientID, ids.Prefix):
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, Reason: "the client identifier does not begin with clientid_prefix"}
	case ids.FromUsername && c.Username == "":
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, Reason: "the client has no user name, and use_username_as_clientid is on"}
	case ids.FromUsername:
		p.ClientID = c.Username
	}
	return hook.Accept
}
