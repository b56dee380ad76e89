package conn

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// permitOf returns the permit for a will or a delayed message that the plugins have permitted under a topic name. Trusted
// clients need none.
func permitOf(c *hook.Client, m *mqtt.Message, topic string, v *hook.Verdict) *mqtt.Permit {
	if c.Principal.Identity().Source == mqtt.SourceBroker {
		return nil
	}
	return &mqtt.Permit{Request: mqtt.Request{Topic: strings.Clone(topic), QoS: m.QoS, Retain: m.Retain}, ClientID: c.Key.ClientID,
		Listener: c.Through().Name, Address: c.Peer.Addr(), Grants: c.Grants().Encode(), Certificate: c.Fingerprint(), ByRules: v.ByRules}
}

// Redeem reports whether a will or a delayed message may be published now that it is due, and removes its permit. Otherwise
// it counts and records the drop. It asks no hook and does not block. The expiry of the publisher's credential does not
// matter. Called without any lock.
func (s *Server) Redeem(m *mqtt.Message) bool {
	p := m.Permit
	if !s.diverted(m) { // a will may be delayed further
		m.Permit, m.KeepOwner = nil, false
	}
	if p == nil {
		return true
	}
	for _, name := range [...]*string{&m.Mountpoint, &m.Topic, &m.Publisher.Mountpoint, &m.Publisher.ClientID} {
		*name = strings.Clone(*name) // the store reads them into one allocation with the permit, which is no longer charged
	}
	drop := s.revocation(m, p)
	if drop != nil {
		drop()
	}
	return drop == nil
}

// Revocation returns nil unless Redeem would drop a message now. It changes nothing; drop counts and records what Redeem would.
func (s *Server) Revocation(m *mqtt.Message) (drop func()) {
	if m.Permit == nil {
		return nil
	}
	return s.revocation(m, m.Permit)
}

// AwaitsRecords reports whether Redeem would drop a message although this node lacks the shared records that may permit it.
// The caller should keep the message. It does not block.
func (s *Server) AwaitsRecords(m *mqtt.Message) bool {
	return s.Admission.Blank() && s.Revocation(m) != nil
}

func (s *Server) revocation(m *mqtt.Message, p *mqtt.Permit) (drop func()) {
	c, v := s.checkPermit(m, p)
	if v.Decision == hook.OK {
		return nil
	}
	return func() {
		s.Journal.Add(trace.Refusal{At: time.Now(), Key: c.Key, User: c.Username, Peer: c.Peer, What: "publish", Topic: p.Request.Topic,
			Answer: "dropped when due", File: v.File, Line: v.Line, Reason: v.Reason})
		s.Registry.Dropped(c.Key, m, mqtt.DropNoPermission)
	}
}

// checkPermit returns the publisher of a message, and whether its permit still holds.
func (s *Server) checkPermit(m *mqtt.Message, p *mqtt.Permit) (*hook.Client, hook.Verdict) {
	c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: m.Owner.Identity().Mountpoint, ClientID: p.ClientID}, Username: m.Owner.Username(),
		Principal: m.Owner, Proven: true, Version: mqtt.V5, Peer: netip.AddrPortFrom(p.Address, 0),
		Listener: &hook.ListenerInfo{Name: p.Listener, CertFingerprint: p.Certificate}}
	c.HasUser = c.Username != ""
	c.SetGrants(acl.DecodeGrants(p.Grants))
	c.End()
	v := s.Chain().Admit(c)
	_, state := isBridgeState(m)
	switch {
	case s.Chain().Deleted(m.Owner):
		return c, hook.Verdict{Decision: hook.Deny, Reason: "the user was deleted"}
	case v.Decision != hook.OK && v.Outage == 0:
		return c, v
	case state && !p.ByRules || !s.HasACL(): // see mayPublishState
		return c, hook.Accept
	}
	return c, s.rulesOnPermit(c, p)
}

// rulesOnPermit asks the ACLs of the permit's listener. If this machine has none of that name, any other may permit it.
func (s *Server) rulesOnPermit(c *hook.Client, p *mqtt.Permit) (v hook.Verdict) {
	var all []*hook.ListenerInfo
	if s.Listeners != nil && strings.Contains(p.Listener, ".") { // not HTTP or another in-process client
		all = s.Listeners()
	}
	if i := slices.IndexFunc(all, func(l *hook.ListenerInfo) bool { return l.Name == p.Listener }); i >= 0 {
		all = all[i : i+1]
	} else {
		all = append(all, c.Listener)
	}
	for _, c.Listener = range all {
		if v = s.ChainOf(c).RulesOnPermit(c, p); v.Decision == hook.OK {
			break
		}
	}
	return v
}
