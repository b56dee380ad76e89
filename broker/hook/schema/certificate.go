package schema

import "github.com/lunemq/lunemq/conf/tlsconfig"

// certificateNames is the argument with the parsed fields of clientCert.
var certificateNames = &Field{Name: "certificate", Kind: Object, Optional: true, Since: 3, at: (*Values).beginCertificate,
	Doc: "names in the certificate of the client, with forward_connection_opts: cn, subject, issuer, and the lists san_dns, san_email, san_uri and san_ip",
	Members: []*Field{
		{Name: "cn", Kind: Text, Doc: "common name", at: func(v *Values) any { return &v.names.CommonName }},
		{Name: "subject", Kind: Text, Doc: "subject in the form of RFC 2253", at: func(v *Values) any { return &v.names.Subject }},
		{Name: "issuer", Kind: Text, Doc: "issuer in the form of RFC 2253", at: func(v *Values) any { return &v.names.Issuer }},
		alternativeNames("san_dns", "DNS names", func(v *Values) *[]string { return &v.names.DNS }),
		alternativeNames("san_email", "email addresses", func(v *Values) *[]string { return &v.names.Email }),
		alternativeNames("san_uri", "URIs", func(v *Values) *[]string { return &v.names.URI }),
		alternativeNames("san_ip", "IP addresses", func(v *Values) *[]string { return &v.names.IP }),
	}}

func alternativeNames(name, doc string, of func(*Values) *[]string) *Field {
	return &Field{Name: name, Kind: List, Doc: doc + " among the subject alternative names", Members: filters.Members, at: itself, list: &list{
		get: func(v *Values, i int) bool {
			names := *of(v)
			if i < len(names) {
				v.filter = names[i]
			}
			return i < len(names)
		},
		add: func(v *Values) error { *of(v) = append(*of(v), v.filter); return nil },
	}}
}

func (v *Values) beginCertificate() any {
	l := v.listener()
	if v.reading {
		l.CertNames = new(tlsconfig.Names)
	}
	switch {
	case l.CertNames != nil:
		v.names = l.CertNames
	case l.Forward && l.Cert != nil && l.Cert.RawSubject != nil:
		v.names = tlsconfig.NamesOf(l.Cert)
	default:
		return nil
	}
	return v
}
