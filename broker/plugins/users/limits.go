package users

import (
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// Limits that bound the time of a decision. docs/guides/users.md explains them.
const (
	// These are checked when a record is changed. One that exceeds them already may be changed, but not grow.
	maxShapes = 64      // of the rules of a role for one action and namespace, see acl.Shape
	maxRoles  = 64      // of a user, of a group, and for everyone
	maxGroups = 32      // of a user
	maxUser   = 8 << 10 // bytes of its record, which each login decodes

	// These depend on several records and on the request, so they are checked when it is decided.
	maxClientRoles  = 256
	maxSteps        = 2048 // see acl.Query; a decision gets one more for each byte of its topic
	stepsPerOwnRule = 8    // and these for each rule of the client's grants
)

// limited reports whether the limits apply to a mountpoint. The default one belongs to the operator, and has what is
// imported from users.dynamic_security_file.
func limited(mountpoint string) bool { return mountpoint != "" }

// checkRefs returns an error if a list of roles or groups is too long. stored returns the list that it replaces.
func (d directory) checkRefs(k kind, l refs, stored func() refs) error {
	limit := maxRoles
	if k == kindGroup {
		limit = maxGroups
	}
	if limited(d.mountpoint) && len(l) > limit && len(l) > len(stored()) {
		return fmt.Errorf("%w: %d %ss exceed the limit of %d; combine some of them", admin.ErrUsage, len(l), k, limit)
	}
	return nil
}

// checkUserSize returns an error if the record of a user is too large. Any user can be disabled.
func (d directory) checkUserSize(name, record string) error {
	if !limited(d.mountpoint) || len(record) <= maxUser {
		return nil
	}
	size := func(record string) int { return len(strings.Replace(record, `,"disabled":true`, "", 1)) }
	if stored, _ := d.get(kindUser, name); size(record) > max(maxUser, size(stored)) {
		return fmt.Errorf("%w: the user %.100q needs %d bytes, and the limit is %d; use a shorter description, or groups in place of roles",
			admin.ErrUsage, name, len(record), maxUser)
	}
	return nil
}

// checkShapes returns an error if a topic could lead into too many branches of a role's trie.
func (d directory) checkShapes(name string, r *role) error {
	if !limited(d.mountpoint) {
		return nil
	}
	if n := r.shapes(); n > maxShapes {
		if stored, _ := d.role(name); n > stored.shapes() {
			return fmt.Errorf("%w: the rules of role %q have + and placeholders in %d different combinations of levels, and the limit is %d; "+
				"use them at the same levels, or use #", admin.ErrUsage, name, n, maxShapes)
		}
	}
	return nil
}

// shapes returns the highest number of shapes that one lookup can meet.
func (r *role) shapes() (most int) {
	type lookup struct {
		action    action
		namespace acl.Namespace
	}
	seen := map[lookup]map[string]bool{}
	for _, x := range r.Rules {
		if x.Action.literal() {
			continue
		}
		l := lookup{x.Action, acl.Classify(x.Filter)}
		if seen[l] == nil {
			seen[l] = map[string]bool{}
		}
		seen[l][acl.Shape(x.Filter)] = true
		most = max(most, len(seen[l]))
	}
	return most
}
