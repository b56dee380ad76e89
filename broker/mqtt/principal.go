package mqtt

import (
	"encoding/json"
	"fmt"
	"hash/maphash"
	"net/netip"
)

// Identity has the parts of a Principal.
type Identity struct {
	Mountpoint string
	// Source is the login source that vouches for Name: a plugin, such as "passwd" or "jwt.main", or one of the constants.
	Source string
	Name   string
	// Generation differs between users that a source has had under one name. It is 0 if the source does not tell them apart.
	Generation uint64
}

// Login sources other than plugins.
const (
	SourceUnknown     = ""            // data of an earlier version or another broker, which has only a name
	SourceAnonymous   = "anonymous"   // Name is the client's network
	SourceUnverified  = "unverified"  // nothing has checked the name: allow_anonymous without check_usernames
	SourceCertificate = "certificate" // the listener has taken the name from a certificate or a pre-shared key
	SourceAPIKey      = "api_key"     // Name identifies the key, and is not secret
	SourceBroker      = "broker"      // Name is a part of the broker, such as a plugin
)

// Principal is the result of authentication. Sessions, wills, retained and delayed messages belong to a principal, and
// resources are charged to it. It is one word, and == compares identities. The zero value is no identity.
type Principal struct{ identity *Identity }

// Principal returns the principal with this identity. It copies the strings.
func (id Identity) Principal() Principal {
	if id == (Identity{}) {
		return Principal{}
	}
	return Principal{identities.intern(&id, maphash.Comparable(identities.seed, id))}
}

// IsZero reports whether p is the zero value.
func (p Principal) IsZero() bool { return p == Principal{} }

// Identity returns the parts of p.
func (p Principal) Identity() Identity {
	if p.IsZero() {
		return Identity{}
	}
	return *p.identity
}

// Username returns the user name of p, which is "" for an anonymous client.
func (p Principal) Username() string {
	if id := p.Identity(); id.Source != SourceAnonymous {
		return id.Name
	}
	return ""
}

// String describes p for operators, without its mountpoint.
func (p Principal) String() string {
	switch id := p.Identity(); {
	case id.Source == SourceAnonymous && id.Name != "":
		return "anonymous from " + id.Name
	case id.Source == SourceBroker && id.Name == "":
		return "the broker"
	case id.Name == "":
		return "anonymous"
	case id.Source == SourceUnknown:
		return fmt.Sprintf("%q", id.Name)
	default:
		return fmt.Sprintf("%q (%s)", id.Name, id.Source)
	}
}

// MarshalJSON implements json.Marshaler.
func (p Principal) MarshalJSON() ([]byte, error) { return json.Marshal(p.Identity()) }

// UnmarshalJSON implements json.Unmarshaler.
func (p *Principal) UnmarshalJSON(text []byte) error {
	var id Identity
	err := json.Unmarshal(text, &id)
	*p = id.Principal()
	return err
}

// Permit records how a will or a delayed message was authorized. With Message.Owner, it lets any node authorize the
// message again when it is due. Immutable.
type Permit struct {
	Request     Request // as the client sent it, without a prefix such as $delayed/10/
	ClientID    string
	Listener    string
	Address     netip.Addr `json:",omitzero"`
	Grants      string     `json:",omitempty"` // see acl.Grants.Encode
	Certificate string     `json:",omitempty"` // see hook.Client.Fingerprint
	ByRules     bool       // an ACL has permitted it, not a hook
	Diverted    bool       `json:",omitempty"` // it is a will whose prefix was diverted when it was accepted
}
