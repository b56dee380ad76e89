package listener

import (
	"cmp"
	"slices"
)

// These options let certificates name users. They bind the certificates to a tenant only if its listener sets them itself.
const (
	optionCA            = "cafile"
	optionProxyName     = "proxy_protocol_use_cn_as_username"
	optionForwardedName = "proxy_xff_use_cn_as_username"
)

// Own implements conf.Owner.
func (c *Client) Own(option string) {
	if option == optionCA || option == optionProxyName || option == optionForwardedName {
		c.own = append(c.own, option)
	}
}

// IdentityCA returns the cafile whose certificates name users, or "". inherited is set if it is the one for all listeners.
func (c *Client) IdentityCA(s *Spec) (file string, inherited bool) {
	if s.TLS == nil || !s.Identity || s.TLS.CAFile == "" {
		return "", false
	}
	return s.TLS.CAFile, !slices.Contains(c.own, optionCA)
}

// Unbound returns an option by which the listener takes user names although it does not set it itself, for clients with and without a
// certificate in the listener's own handshake; "" = none.
func (c *Client) Unbound(s *Spec) (withCertificate, without string) {
	unbound := func(option string, used bool) string {
		if used && !slices.Contains(c.own, option) {
			return option
		}
		return ""
	}
	file, _ := c.IdentityCA(s)
	ca, proxy := unbound(optionCA, file != ""), unbound(optionProxyName, s.Proxy.Header && s.Proxy.UseName)
	forwarded := unbound(optionForwardedName, s.WebSocket != nil && s.WebSocket.On && s.WebSocket.UseName)
	without = cmp.Or(forwarded, proxy, ca)
	if file == "" {
		return without, without
	}
	return cmp.Or(forwarded, ca), without // the certificate's name replaces that of a PROXY header
}
