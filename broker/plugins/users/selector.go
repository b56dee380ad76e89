package users

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// selector selects clients by their names. It is stored with the role that applies only to them.
type selector struct {
	Kind    string     `json:"kind"`            // all, username, clientid, and, or
	Value   string     `json:"value,omitempty"` // of username and clientid
	Pattern bool       `json:"re,omitempty"`    // Value is a regular expression
	Parts   []selector `json:"parts,omitempty"` // of and, or
}

type matcher func(*acl.Identity) bool

func (s selector) compile() matcher {
	parts := make([]matcher, len(s.Parts))
	for i, part := range s.Parts {
		parts[i] = part.compile()
	}
	matches := func(name string) bool { return name == s.Value }
	if s.Pattern {
		if re, err := regexp.Compile(s.Value); err == nil { // it was checked before it was stored
			matches = re.MatchString
		}
	}
	return func(id *acl.Identity) bool {
		switch s.Kind {
		case "username":
			return id.Username != "" && matches(id.Username)
		case "clientid":
			return matches(id.ClientID)
		case "and":
			return !slices.ContainsFunc(parts, func(m matcher) bool { return !m(id) })
		case "or":
			return slices.ContainsFunc(parts, func(m matcher) bool { return m(id) })
		}
		return s.Kind == "all"
	}
}

func (s selector) String() string {
	switch {
	case s.Kind == "all":
		return "all clients"
	case s.Pattern:
		return fmt.Sprintf("%s matching %q", s.Kind, s.Value)
	case s.Kind == "username" || s.Kind == "clientid":
		return fmt.Sprintf("%s %q", s.Kind, s.Value)
	}
	parts := make([]string, len(s.Parts))
	for i, part := range s.Parts {
		parts[i] = part.String()
	}
	return "(" + strings.Join(parts, " "+s.Kind+" ") + ")"
}
