package tlsconfig

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// Names are the names in a certificate, as text.
type Names struct {
	Subject, Issuer     string // as openssl x509 -nameopt RFC2253 prints them
	CommonName          string
	DNS, Email, URI, IP []string // subject alternative names
}

// NamesOf returns the names in a parsed certificate. They share memory with it.
func NamesOf(c *x509.Certificate) *Names {
	n := &Names{Subject: distinguishedName(c.RawSubject), Issuer: distinguishedName(c.RawIssuer), CommonName: c.Subject.CommonName,
		DNS: c.DNSNames, Email: c.EmailAddresses}
	for _, u := range c.URIs {
		n.URI = append(n.URI, u.String())
	}
	for _, ip := range c.IPAddresses {
		n.IP = append(n.IP, ip.String())
	}
	return n
}

// Identity returns one field of a certificate: cn (or ""), subject, or the first alternative name of the type san_dns, san_email,
// san_uri or san_ip. It returns an error if the field is missing, or is not a valid string of MQTT.
func Identity(c *x509.Certificate, field string) (string, error) {
	name, what := c.Subject.CommonName, "common name"
	if field != "" && field != "cn" {
		n := NamesOf(c)
		list := map[string][]string{"subject": {n.Subject}, "san_dns": n.DNS, "san_email": n.Email, "san_uri": n.URI, "san_ip": n.IP}[field]
		name, what = cmp.Or(list...), field
	}
	if name == "" {
		return "", fmt.Errorf("the client's certificate has no %s", what)
	}
	if len(name) > math.MaxUint16 || !utf8.ValidString(name) || strings.ContainsRune(name, 0) {
		return "", fmt.Errorf("the client's certificate has an invalid %s", what)
	}
	return name, nil
}

// attributeNames are OpenSSL's short names, by OID.
var attributeNames = map[string]string{
	"2.5.4.3": "CN", "2.5.4.4": "SN", "2.5.4.5": "serialNumber", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "street",
	"2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.12": "title", "2.5.4.13": "description", "2.5.4.15": "businessCategory",
	"2.5.4.17": "postalCode", "2.5.4.41": "name", "2.5.4.42": "GN", "2.5.4.43": "initials", "2.5.4.44": "generationQualifier",
	"2.5.4.46": "dnQualifier", "2.5.4.65": "pseudonym", "2.5.4.72": "role", "2.5.4.97": "organizationIdentifier",
	"1.2.840.113549.1.9.1": "emailAddress", "1.2.840.113549.1.9.2": "unstructuredName",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

// attributeSET is a relative distinguished name. The suffix of its name selects the ASN.1 type.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// distinguishedName formats a name in DER, and returns "" if it is malformed. pkix.Name.String would change the order of the
// attributes, so that ACL files written for Mosquitto would not match.
//
// Spec: RFC 2253 §2.
func distinguishedName(der []byte) string {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(der, &sets); err != nil {
		return ""
	}
	var all []string
	for _, set := range slices.Backward(sets) {
		var parts []string
		for _, a := range slices.Backward(set) {
			var text string
			_, err := asn1.Unmarshal(a.Value.FullBytes, &text)
			if name := attributeNames[a.Type.String()]; name != "" && err == nil {
				parts = append(parts, name+"="+escapeAttribute(text))
			} else {
				parts = append(parts, fmt.Sprintf("%s=#%X", cmp.Or(name, a.Type.String()), a.Value.FullBytes))
			}
		}
		all = append(all, strings.Join(parts, "+"))
	}
	return strings.Join(all, ",")
}

func escapeAttribute(text string) string {
	var out []byte
	for i, c := range []byte(text) {
		switch {
		case c < ' ' || c > '~':
			out = fmt.Appendf(out, `\%02X`, c)
		case strings.IndexByte(`,+"\<>;`, c) >= 0, i == 0 && c == '#', c == ' ' && (i == 0 || i == len(text)-1):
			out = append(out, '\\', c)
		default:
			out = append(out, c)
		}
	}
	return string(out)
}
