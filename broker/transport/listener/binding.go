package listener

// These options let certificates name users. They bind the certificates to a tenant only if its listener sets them itself.
const (
	optionCA            = "cafile"
	optionProxyName     = "proxy_protocol_use_cn_as_username"
	optionForwardedName = "proxy_xff_use_cn_as_username"
)

// optionAuthPlugins shares login sources with a tenant, likewise only if its listener sets it itself.
const optionAuthPlugins = "auth_plugins"

// SharedPlugins returns the plugins whose users the listener admits even if it belongs to a tenant, or nil.
func (c *Client) SharedPlugins() []string {
	if !c.ownAuthPlugins || len(c.AuthPlugins) == 0 {
		return nil
	}
	return c.AuthPlugins
}

// unbound returns the value of Peer.Unbound.
func unbound(option string, own bool) string {
	if own {
		return ""
	}
	return option
}

// note sets own if it matches, and returns matches.
func note(own *bool, matches bool) bool {
	*own = *own || matches
	return matches
}

// Own implements conf.Owner.
func (c *Client) Own(option string) bool { return note(&c.ownAuthPlugins, option == optionAuthPlugins) }

// Own implements conf.Owner.
func (p *Proxy) Own(option string) bool { return note(&p.ownName, option == optionProxyName) }

// Own implements conf.Owner.
func (f *Forwarded) Own(option string) bool { return note(&f.ownName, option == optionForwardedName) }

// Own implements conf.Owner.
func (t *TLS) Own(option string) bool { return note(&t.ownCA, option == optionCA) }

// Own implements conf.Owner.
func (s *TCP) Own(option string) bool { return s.Client.Own(option) || s.Proxy.Own(option) }

// Own implements conf.Owner.
func (s *SSL) Own(option string) bool {
	return s.Client.Own(option) || s.Proxy.Own(option) || s.TLS.Own(option)
}

// Own implements conf.Owner.
func (s *WS) Own(option string) bool {
	return s.Client.Own(option) || s.Proxy.Own(option) || s.Forwarded.Own(option)
}

// Own implements conf.Owner.
func (s *WSS) Own(option string) bool {
	return s.Client.Own(option) || s.Proxy.Own(option) || s.TLS.Own(option) || s.Forwarded.Own(option)
}

// Unbound returns Peer.Unbound for a name from a client certificate.
func (t *TLS) Unbound() string { return unbound(optionCA, t.ownCA) }

// IdentityCA returns the cafile whose certificates name users, or "". inherited is set if it is the one for all listeners.
func (s *Spec) IdentityCA() (file string, inherited bool) {
	if s.TLS == nil || !s.Identity || s.TLS.CAFile == "" {
		return "", false
	}
	return s.TLS.CAFile, !s.TLS.ownCA
}
