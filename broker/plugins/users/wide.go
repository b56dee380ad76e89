package users

import (
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// wideDenials has the deny rules of a role that cover more in the broker they come from than their filters do here. Filters
// and topics get a leading "/", which makes "$" ordinary text. Immutable.
type wideDenials struct {
	dollar acl.Trie // see rule.Dollar
	// username and clientID have the rules of acl.conf with that placeholder, with "#" from its level on. They apply if
	// the value has a wildcard, which EMQX may insert into the filter.
	username, clientID acl.Trie
}

// wideEntries collects the entries of wideDenials.
type wideEntries struct{ dollar, username, clientID []acl.Entry }

// add adds the wide forms of a rule, whose ordinary entry is e.
func (w *wideEntries) add(x rule, e acl.Entry) {
	e.Filter = "/" + e.Filter
	if x.Dollar {
		w.dollar = append(w.dollar, e)
	}
	if e.Syntax == acl.MosquittoDeny {
		w.username, w.clientID = appendSubtree(w.username, e, "%u"), appendSubtree(w.clientID, e, "%c")
	}
}

func appendSubtree(list []acl.Entry, e acl.Entry, placeholder string) []acl.Entry {
	before, _, found := strings.Cut(e.Filter, placeholder)
	if !found {
		return list
	}
	e.Filter = before[:strings.LastIndex(before, "/")] + "/#"
	return append(list, e)
}

// compile returns nil if there are no entries.
func (w *wideEntries) compile() *wideDenials {
	if len(w.dollar)+len(w.username)+len(w.clientID) == 0 {
		return nil
	}
	return &wideDenials{acl.Compile(w.dollar), acl.Compile(w.username), acl.Compile(w.clientID)}
}

// covering is like acl.Trie.Covering.
func (w *wideDenials) covering(q *acl.Query, a action, topic string) int32 {
	rank := int32(acl.NoMatch)
	if topic == "#" { // Mosquitto 2.0 takes it for "/#"
		rank = w.dollar.Covering(q, a.kind(), "//#")
	} else if a > receive {
		rank = w.dollar.Covering(q, a.kind(), "/"+topic)
	}
	if hasWildcardLevel(q.ID.Username) {
		rank = min(rank, w.username.Covering(q, a.kind(), "/"+topic))
	}
	if hasWildcardLevel(q.ID.ClientID) {
		rank = min(rank, w.clientID.Covering(q, a.kind(), "/"+topic))
	}
	return rank
}

func hasWildcardLevel(name string) bool {
	for level := range strings.SplitSeq(name, "/") {
		if level == "+" || level == "#" {
			return true
		}
	}
	return false
}
