package ldap

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	ldaplib "github.com/go-ldap/ldap/v3"

	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has the settings of the plugin ldap. Immutable.
type Config struct {
	_ struct{} `doc:"LDAP (plugins.ldap = on)"`

	URLs        []string     `key:"ldap.url" reload:"live" doc:"Servers of the directory, each ldaps://HOST:PORT or ldap://HOST:PORT. The first one that works is used."`
	StartTLS    bool         `key:"ldap.starttls" default:"off" reload:"live" doc:"Encrypt ldap:// connections with StartTLS. A server that does not support it is not used."`
	CAFile      string       `key:"ldap.cafile" reload:"live" doc:"CA certificates (PEM) used to verify the servers. If empty, the system CAs are used."`
	CertFile    string       `key:"ldap.certfile" reload:"live" doc:"Client certificate (PEM) presented to the servers. If empty, none is sent."`
	KeyFile     string       `key:"ldap.keyfile" reload:"live" doc:"Private key (PEM) of ldap.certfile."`
	KeyPassword value.Secret `key:"ldap.keyfile_password" protects:"none" reload:"live" doc:"Password of an encrypted ldap.keyfile."`

	BindDN       string       `key:"ldap.bind_dn" reload:"live" doc:"Account that searches for users and groups. If empty, searches are anonymous."`
	BindPassword value.Secret `key:"ldap.bind_password" reload:"live" doc:"Password of ldap.bind_dn."`

	BaseDN        string `key:"ldap.base_dn" reload:"live" doc:"Entry below which users are searched for."`
	UserFilter    string `key:"ldap.user_filter" default:"(uid=${username})" reload:"live" doc:"Search filter that finds the one entry of a user. ${username} stands for the name that the client has sent."`
	NameAttribute string `key:"ldap.username_attribute" default:"uid" reload:"live" doc:"Attribute with the user name. It replaces the name that the client has sent, which the directory may match regardless of case and spaces."`

	GroupBaseDN    string            `key:"ldap.group_base_dn" reload:"live" doc:"Entry below which the groups of a user are searched for. If empty, users have no roles."`
	GroupFilter    string            `key:"ldap.group_filter" default:"(|(member=${dn})(uniqueMember=${dn})(memberUid=${username}))" reload:"live" doc:"Search filter that finds the groups of a user. ${dn} stands for the user's entry, and ${username} for the name in it."`
	GroupAttribute string            `key:"ldap.group_name_attribute" default:"cn" reload:"live" doc:"Attribute with the name of a group."`
	Roles          map[string]string `key:"ldap.role.NAME" reload:"live" doc:"Names of the groups whose members get the role NAME, separated by semicolons. If no such setting exists, each group gives the role of its own name."`

	Timeout        time.Duration `key:"ldap.timeout" default:"3000" unit:"ms" range:"1..1min" reload:"live" doc:"Timeout of each search and each bind, including the time to connect. After it the next server is tried."`
	MaxConnections int           `key:"ldap.max_connections" default:"8" range:"1..1000" unit:"connections" reload:"live" doc:"Maximum number of connections to one server for searches, and as many again for binds. Further logins wait, up to ldap.timeout."`
}

// endpoint is a parsed ldap.url.
type endpoint struct {
	host, address string // address is HOST:PORT
	ldaps         bool
}

func parseEndpoint(text string) (e endpoint, valid bool) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") != "" {
		return e, false
	}
	usual := map[string]string{"ldap": "389", "ldaps": "636"}[u.Scheme]
	return endpoint{u.Hostname(), net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), usual)), u.Scheme == "ldaps"}, usual != ""
}

// fill returns a filter with the escaped values of its placeholders, so that a value cannot change the filter.
//
// Spec: RFC 4515 §3.
func fill(filter, username, dn string) string {
	return strings.NewReplacer("${username}", ldaplib.EscapeFilter(username), "${dn}", ldaplib.EscapeFilter(dn)).Replace(filter)
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, text := range c.URLs {
		if _, valid := parseEndpoint(text); !valid {
			report("ldap.url", "ldap.url has the invalid URL "+value.QuoteURL(text), "write ldaps://HOST:PORT or ldap://HOST:PORT")
		}
	}
	if len(c.URLs) > 0 && c.BaseDN == "" {
		report("ldap.url", "ldap.base_dn is not set", "set it to the entry above the users, such as ou=people,dc=example,dc=com")
	}
	for _, x := range [][2]string{{"ldap.base_dn", c.BaseDN}, {"ldap.group_base_dn", c.GroupBaseDN}} {
		if _, err := ldaplib.ParseDN(x[1]); x[1] != "" && err != nil {
			report(x[0], x[0]+" is not a distinguished name", "write it like ou=people,dc=example,dc=com")
		}
	}
	checkFilter := func(key, filter string, placeholders ...string) {
		rest := filter
		for _, p := range placeholders {
			rest = strings.ReplaceAll(rest, p, "x")
		}
		if _, err := ldaplib.CompileFilter(rest); err != nil || rest == filter || strings.Contains(rest, "${") {
			report(key, key+" is not a search filter with "+strings.Join(placeholders, " or "), "write it like (uid=${username})")
		}
	}
	checkFilter("ldap.user_filter", c.UserFilter, "${username}")
	checkFilter("ldap.group_filter", c.GroupFilter, "${dn}", "${username}")
	together := func(a string, hasA bool, b string, hasB bool) {
		if hasB && !hasA {
			a, b = b, a
		}
		if hasA != hasB {
			report(a, a+" is set and "+b+" is not", "set both, or neither")
		}
	}
	together("ldap.bind_dn", c.BindDN != "", "ldap.bind_password", !c.BindPassword.IsZero())
	together("ldap.certfile", c.CertFile != "", "ldap.keyfile", c.KeyFile != "")
	if len(c.Roles) > 0 && c.GroupBaseDN == "" {
		key := "ldap.role." + slices.Min(slices.Collect(maps.Keys(c.Roles)))
		report(key, key+" is set and ldap.group_base_dn is not", "set it to the entry above the groups")
	}
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, text := range c.URLs {
		e, valid := parseEndpoint(text)
		if ip, _ := netip.ParseAddr(e.host); valid && !e.ldaps && !c.StartTLS && !ip.IsLoopback() && e.host != "localhost" {
			report("ldap.url", "passwords are sent to "+text+" in clear text", "use ldaps://, or set ldap.starttls = on")
		}
	}
}

// security reads the TLS files. An error is a *value.SettingError.
func (c *Config) security(serverName string) (*tls.Config, error) {
	config, err := tlsconfig.Client{ServerName: serverName, CAFile: c.CAFile, CertFile: c.CertFile, KeyFile: c.KeyFile,
		KeyPassword: c.KeyPassword.Reveal()}.Config()
	if file, ok := errors.AsType[*tlsconfig.FileError](err); ok {
		err = &value.SettingError{Setting: "ldap." + file.Setting, Err: fmt.Errorf("ldap.%w", err)}
	}
	return config, err
}

// rolesOf returns the sorted roles of a member of groups.
func (c *Config) rolesOf(groups []string) (roles []string) {
	if len(c.Roles) == 0 {
		roles = groups
	}
	for role, list := range c.Roles {
		for name := range strings.SplitSeq(list, ";") {
			if slices.ContainsFunc(groups, func(g string) bool { return strings.EqualFold(g, strings.TrimSpace(name)) }) {
				roles = append(roles, role)
			}
		}
	}
	slices.Sort(roles)
	return slices.Clone(slices.Compact(roles)) // a session keeps them
}

// equal reports whether two configurations have the same settings.
func (c *Config) equal(o *Config) bool {
	return reflect.DeepEqual(c, o) // it compares the texts of secrets
}
