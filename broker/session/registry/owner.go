package registry

import (
	"iter"
	"maps"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// Continues reports whether the connection is of the same user as an earlier one. Anonymous clients count as one user, since
// their addresses change. So does a name that no login source had vouched for.
func (n *Connection) Continues(earlier mqtt.Principal) bool {
	switch source := earlier.Identity().Source; {
	case earlier.Username() != n.Info.Username:
		return false
	case earlier == n.Info.Principal || n.Info.Username == "":
		return true
	case source == mqtt.SourceUnknown: // a new user may have the name of a deleted one, whose session no sweep has ended yet
		return n.Info.Principal.Identity().Generation == 0 || n.Inherits != ""
	default:
		return source == mqtt.SourceUnverified || source == n.Inherits || source == mqtt.SourceCertificate && n.Info.Proven
	}
}

// Replaces reports whether the connection ends a session of an earlier principal instead of resuming it. A new user with an old
// name starts empty. So does a user after anonymous clients, which could have subscribed to anything for it.
func (n *Connection) Replaces(earlier mqtt.Principal, owned bool) bool {
	id := n.Info.Principal.Identity()
	switch {
	case n.Continues(earlier):
		return false
	case earlier.Username() == n.Info.Username:
		source := earlier.Identity().Source
		return source == id.Source || n.Owns && (owned || source == mqtt.SourceUnknown) && id.Generation != 0
	}
	return n.Owns && owned && earlier.Username() == ""
}

// MayHave reports whether the connection may end or resume a session of an earlier principal. An owned session belongs to that
// principal alone. Sessions of anonymous clients are not protected, since these clients could otherwise block client identifiers.
func (n *Connection) MayHave(earlier mqtt.Principal, owned bool) bool {
	return !n.Owns || !owned || n.Continues(earlier) || n.Replaces(earlier, owned)
}

// hasChecked reports whether Checked has all subscriptions of a session, including ended ones that may have messages. Its user can
// subscribe while plugins decide about the others.
func (n *Connection) hasChecked(st *session.State) bool {
	for _, all := range []iter.Seq2[string, mqtt.Subscription]{st.Subscriptions(), maps.All(st.Ended())} {
		for sent := range all {
			if !n.Checked[sent] {
				return false
			}
		}
	}
	return true
}

// Owner returns the owner of the connection's session, for other nodes.
func (n *Connection) Owner() store.User {
	return store.User{Principal: n.Info.Principal, Owned: n.Owns}
}
