package store

import (
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// User is the content of Session.Username: to whom a session belongs, and what decides about its messages.
type User struct {
	Principal mqtt.Principal
	Owned     bool   // only Principal may use the session: session_owner = user
	Grants    string // see acl.Grants.Encode
	Ended     string // ended subscriptions whose messages may remain, in a form of package session
	// SentBelow says that the QoS 1 messages with a lower number are in flight, even those without Entry.PacketID.
	SentBelow uint64
	Limits    uint32 // a queue.Override
}

// Session.Username is principalPrefix and fields. Earlier versions know only [ownedPrefix] NAME [grantsSeparator GRANTS].
const (
	principalPrefix = "\x00\x02"
	ownedPrefix     = "\x00="
	grantsSeparator = "\x00\x01"
)

// Owner returns Session.Username for a user name whose login source is unknown.
func Owner(name string, owned bool) string {
	if owned {
		return ownedPrefix + name
	}
	return name
}

// Encode returns the value of Session.Username. If the login source is unknown, earlier versions can read it, and it
// lacks Ended, SentBelow and Limits.
func (u User) Encode() string {
	id := u.Principal.Identity()
	if id.Source == mqtt.SourceUnknown && !strings.HasPrefix(id.Name, principalPrefix) { // a plugin may have set any name
		if u.Grants == "" && !strings.Contains(id.Name, grantsSeparator) {
			return Owner(id.Name, u.Owned)
		}
		return Owner(id.Name, u.Owned) + grantsSeparator + u.Grants
	}
	owned := uint64(0)
	if u.Owned {
		owned = 1
	}
	b := append(make([]byte, 0, 128), principalPrefix...)
	b = appendTexts(appendNumber(appendIdentity(b, id), owned), u.Grants, u.Ended)
	if u.SentBelow > 0 || u.Limits > 0 {
		b = appendNumber(b, u.SentBelow)
	}
	if u.Limits > 0 {
		b = appendNumber(b, uint64(u.Limits))
	}
	return string(b)
}

// ParseUser reads the Session.Username of a session in a mountpoint.
func ParseUser(mountpoint, s string) (u User) {
	if rest, found := strings.CutPrefix(s, principalPrefix); found {
		f := fields{rest: rest}
		return User{Principal: f.principal(mountpoint), Owned: f.number() != 0, Grants: f.text(), Ended: f.text(), SentBelow: f.number(),
			Limits: uint32(f.number())}
	}
	if i := strings.LastIndex(s, grantsSeparator); i >= 0 {
		s, u.Grants = s[:i], s[i+len(grantsSeparator):]
	}
	s, u.Owned = strings.CutPrefix(s, ownedPrefix)
	u.Principal = mqtt.Identity{Mountpoint: mountpoint, Name: s}.Principal()
	return u
}
