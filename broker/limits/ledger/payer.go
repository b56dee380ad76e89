package ledger

import (
	"cmp"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Payer returns the principal to charge for what p holds in a mountpoint. An unverified name identifies no user, so all
// of those pay as one. What has no known owner still counts for its tenant.
func Payer(mountpoint string, p mqtt.Principal) mqtt.Principal {
	id := p.Identity()
	if id.Source == mqtt.SourceUnverified {
		id = mqtt.Identity{Source: mqtt.SourceAnonymous}
	} else if id.Mountpoint == mountpoint {
		return p
	}
	id.Mountpoint = mountpoint
	return id.Principal()
}

// PayerOf is Payer for a message that is stored for its owner, in the mountpoint that PaidBy returns.
func PayerOf(m *mqtt.Message) mqtt.Principal {
	return Payer(PaidBy(m.Mountpoint, m.Publisher.Mountpoint), m.Owner)
}

// PaidBy returns the mountpoint that is charged with a message, given its own and its publisher's. If a hook has moved it out of a
// mountpoint other than the default one, it still counts there: otherwise it would escape the limits of a tenant.
func PaidBy(mountpoint, publisher string) string { return cmp.Or(publisher, mountpoint) }

// Mountpoint returns the principal that stands for all clients of a mountpoint. That of the default one is zero.
func Mountpoint(name string) mqtt.Principal { return mqtt.Identity{Mountpoint: name}.Principal() }

// Party returns who competes with others at the level below the broker: the Mountpoint of a principal's tenant, or else
// the principal itself.
func (l *Ledger) Party(who mqtt.Principal) mqtt.Principal {
	if mountpoint := who.Identity().Mountpoint; l.isTenant(mountpoint) {
		return Mountpoint(mountpoint)
	}
	return who
}

// UsedByParty returns the charges of a principal's tenant, or else its own.
func (p *Pool) UsedByParty(who mqtt.Principal) int64 {
	if mountpoint := who.Identity().Mountpoint; p.ledger.isTenant(mountpoint) {
		return p.UsedIn(mountpoint)
	}
	return p.UsedBy(who)
}

func (l *Ledger) isTenant(mountpoint string) bool {
	return mountpoint != "" && l.IsTenant != nil && l.IsTenant(mountpoint)
}
