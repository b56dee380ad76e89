package hook

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Login says who has vouched for a client. Together with the client's names it makes the mqtt.Principal.
type Login struct {
	// HasClientID is set if the credential determines the client identifier, so that use_username_as_clientid does not replace it.
	HasClientID bool
	// Source is mqtt.Identity.Source; "" = the name of the plugin. A plugin with several independent sources names them
	// PLUGIN.NAME.
	Source     string
	Generation uint64 // see mqtt.Identity.Generation
	// Inherits is a source from which the operator has moved the user. The user keeps the sessions that it had there.
	// A user with a Generation needs one, of any name, to keep its sessions of mqtt.SourceUnknown.
	Inherits string
	// Bound is set if the credentials are valid for the client's mountpoint alone. Only such a login is admitted by the
	// listener of a tenant, unless it shares the plugin, see Selection.Shared.
	Bound bool
}

// Vouch describes the login of a client that the calling plugin is about to accept. It is optional.
func (reg *Register) Vouch(l Login) { reg.AsSent().login = l }

// Login describes the login after Chain.AuthOnRegister has accepted the client. It is zero if no plugin was asked. Bound is
// also set if the listener shares the plugin, or the plugin has chosen the mountpoint.
func (reg *Register) Login() Login { return reg.login }

// Authenticated sets the principal of a client. The broker calls it when the names are final.
func (c *Client) Authenticated(l Login) {
	switch {
	case c.Username == "" && l.Source != mqtt.SourceBroker:
		c.Principal = Anonymous(c.Key.Mountpoint, c.Peer.Addr())
		return
	case l.Source != "":
	case c.Proven:
		l.Source = mqtt.SourceCertificate
	default:
		l.Source = mqtt.SourceUnverified
	}
	c.Principal = mqtt.Identity{Mountpoint: c.Key.Mountpoint, Source: l.Source, Name: c.Username, Generation: l.Generation}.Principal()
}

// Anonymous returns the principal of the anonymous clients of a network, see Client.Network.
func Anonymous(mountpoint string, a netip.Addr) mqtt.Principal {
	var text [48]byte
	name := a.AppendTo(text[:0])
	if a.Is6() {
		name = netip.PrefixFrom(a, 64).Masked().AppendTo(text[:0])
	}
	return mqtt.Identity{Mountpoint: mountpoint, Source: mqtt.SourceAnonymous, Name: string(name)}.Principal()
}

// foreignSource replaces the answer of a plugin that the listener of a tenant does not accept. Its reason code is that of
// a wrong password.
func foreignSource(r *Register, plugin string) Verdict {
	return Verdict{InvalidCredentials: r.Password != nil, Reason: "its users are not bound to the tenant " + r.Client.Key.Mountpoint +
		"; only if all of them belong to it, list " + plugin + " in the listener's own auth_plugins"}
}

// Honors reports whether the chain admits the client if the calling plugin answers OK with res, which may be nil. Otherwise it asks
// the next plugin, so the calling one must keep no permissions for the client.
func (reg *Register) Honors(res *RegisterResult) bool {
	reg = reg.AsSent()
	return !reg.onlyBound || reg.bound(res)
}

// bound reports whether the plugin that accepts the client with res, which may be nil, has decided on its mountpoint.
func (reg *Register) bound(res *RegisterResult) bool {
	return reg.login.Bound || res != nil && res.Key != nil && res.Key.Mountpoint != reg.Client.Key.Mountpoint
}

// Fingerprint returns the SHA-256 of the client's certificate in lower-case hexadecimal, or "".
func (c *Client) Fingerprint() string {
	l := c.Through()
	if l.Cert == nil {
		return l.CertFingerprint
	}
	sum := sha256.Sum256(l.Cert.Raw)
	return hex.EncodeToString(sum[:])
}
