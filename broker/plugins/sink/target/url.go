package target

import (
	"errors"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/conf/value"
)

// URL is the address of a target. It may list several hosts. Its text forms hide the password and the values of
// parameters that may be secret. Immutable. The zero value means no URL.
type URL struct{ text value.Secret }

// publicParameters are the parameters of a URL whose values are no secrets.
var publicParameters = []string{"db", "rp", "org", "orgID", "bucket", "precision", "consistency", "u", "database", "query", "extra_label",
	"host", "port", "user", "dbname", "sslmode", "application_name", "connect_timeout", "target_session_attrs", "search_path"}

// UnmarshalText parses SCHEME://[USER[:PASSWORD]@]HOST[:PORT][,HOST[:PORT]...][/PATH][?QUERY]. Its errors do not repeat
// the text, in which a password may be anywhere.
func (u *URL) UnmarshalText(text []byte) error {
	*u = (URL{})
	if len(text) == 0 {
		return nil
	}
	parsed, hosts := split(string(text))
	if parsed == nil {
		return errors.New("this is not a valid URL; accepted: SCHEME://HOST:PORT/PATH, with special characters of a password percent-encoded")
	}
	for _, h := range hosts {
		if n, err := strconv.ParseUint(h.Port(), 10, 16); h.Port() != "" && (err != nil || n == 0) {
			return errors.New("the URL has an invalid port; accepted: 1 to 65535")
		}
	}
	u.text = value.NewSecret(string(text))
	return nil
}

// split returns the parts of a URL, and a URL for each of its hosts. It returns nil if the text is invalid. Package url
// does not accept lists of hosts.
func split(text string) (parsed *url.URL, hosts []*url.URL) {
	scheme, rest, ok := strings.Cut(text, "://")
	end := strings.IndexAny(rest+"/", "/?#")
	start := strings.LastIndexByte(rest[:end], '@') + 1
	parsed, err := url.Parse(scheme + "://" + rest[:start] + "host" + rest[end:])
	// A # is most likely part of a password, whose beginning would then be shown as the host.
	if !ok || err != nil || parsed.Host != "host" || strings.Contains(text, "#") {
		return nil, nil
	}
	parsed.Host = rest[start:end]
	for name := range strings.SplitSeq(parsed.Host, ",") {
		h, err := url.Parse("http://" + name)
		if err != nil {
			return nil, nil
		}
		hosts = append(hosts, h)
	}
	return parsed, hosts
}

// IsZero reports whether there is no URL.
func (u URL) IsZero() bool { return u.text.IsZero() }

// Parsed returns the parts of the URL, secrets included. Host has the whole list. The caller may change the result.
func (u URL) Parsed() *url.URL {
	if parsed, _ := split(u.text.Reveal()); parsed != nil {
		return parsed
	}
	return &url.URL{}
}

// Scheme returns the scheme in lower case.
func (u URL) Scheme() string { return u.Parsed().Scheme }

// Hosts returns HOST:PORT of each host that has a name. If port is 0, hosts without a port stay without.
func (u URL) Hosts(port int) (list []string) {
	_, hosts := split(u.text.Reveal())
	for _, h := range hosts {
		switch {
		case h.Hostname() == "":
		case h.Port() == "" && port != 0:
			list = append(list, net.JoinHostPort(h.Hostname(), strconv.Itoa(port)))
		default:
			list = append(list, h.Host)
		}
	}
	return list
}

// Server returns the scheme and the hosts. Unlike the path, they never contain a secret.
func (u URL) Server() string { return u.Scheme() + "://" + strings.Join(u.Hosts(0), ",") }

// secrets returns the texts that String hides.
func (u URL) secrets() (list []string) {
	parsed := u.Parsed()
	if password, ok := parsed.User.Password(); ok {
		list = append(list, password)
	}
	for name, values := range parsed.Query() {
		for _, v := range values {
			if !slices.Contains(publicParameters, name) && (len(v) >= 6 || name == "p" || name == "password") { // not "1" or "true"
				list = append(list, v, url.QueryEscape(v))
			}
		}
	}
	return list
}

// String returns the URL without its secrets.
func (u URL) String() string {
	if u.IsZero() {
		return ""
	}
	parsed, user := u.Parsed(), ""
	if _, ok := parsed.User.Password(); ok {
		user = url.User(parsed.User.Username()).String() + ":" + value.Hidden + "@"
	} else if parsed.User != nil {
		user = parsed.User.String() + "@"
	}
	text := parsed.Scheme + "://" + user + parsed.Host + strings.NewReplacer("%7B", "{", "%7D", "}").Replace(parsed.EscapedPath())
	if parsed.RawQuery == "" {
		return text
	}
	parameters := strings.Split(parsed.RawQuery, "&")
	for i, p := range parameters {
		if name, _, ok := strings.Cut(p, "="); !ok {
			parameters[i] = value.Hidden
		} else if !slices.Contains(publicParameters, name) {
			parameters[i] = name + "=" + value.Hidden
		}
	}
	return text + "?" + strings.Join(parameters, "&")
}

// MarshalText returns String.
func (u URL) MarshalText() ([]byte, error) { return []byte(u.String()), nil }
