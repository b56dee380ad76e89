package agent

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/gosnmp/gosnmp"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has the communities and users of the agent, and the receivers of notifications. Without
// snmp.listen the agent does not answer; without a target it sends no notifications.
type Config struct {
	_ struct{} `doc:"SNMP"`

	Listen      []value.Address            `key:"snmp.listen" port:"1161" reload:"live" doc:"UDP addresses of the SNMP agent: HOST:PORT, separated by commas. Empty = no agent. On a multihomed host, list specific addresses instead of 0.0.0.0; otherwise responses are sent from the source address of the route to the manager."`
	V1          bool                       `key:"snmp.v1" default:"off" reload:"live" doc:"Also answer SNMPv1 requests, for the same communities. SNMPv1 has no Counter64."`
	Communities map[string]CommunityConfig `key:"snmp.community.NAME" reload:"live" doc:"SNMPv1 and SNMPv2c communities, which are plain-text passwords. There is none by default."`
	Users       map[string]UserConfig      `key:"snmp.user.NAME" reload:"live" doc:"SNMPv3 users. NAME is the user name, up to 32 characters."`
	Targets     map[string]TargetConfig    `key:"snmp.target.NAME" port:"162" reload:"live" doc:"Receivers of notifications."`

	Enterprise OID    `key:"snmp.enterprise_oid" default:"1.3.6.1.4.1.8072.9999.9999.1883" reload:"restart" doc:"Root OID of all objects of the broker. The default is in net-snmp's arc for private experiments and matches the shipped MIB file. If you change it, print a matching MIB with lunemq-admin mib."`
	Contact    string `key:"snmp.contact" reload:"live" doc:"Contact for this broker, as sysContact shows it."`
	Location   string `key:"snmp.location" reload:"live" doc:"Location of the machine, as sysLocation shows it."`

	Discovery string `key:"snmp.discovery" default:"listed" enum:"listed,any,off" reload:"live" doc:"Which addresses may discover the engine ID, as most SNMPv3 managers do first. The request is not authenticated, and the response is about twice its size. listed = this host and the sources of users; any = all; off = none: managers must be configured with the engine ID, and no unauthenticated response is larger than its request."`
	Rate      int    `key:"snmp.rate_limit" default:"10000" range:"0..1000000" unit:"messages/s" reload:"live" doc:"Maximum number of messages per second answered for one IPv4 address or IPv6 /64, with bursts of ten times as many. The limit for error reports is 1/100 of this. Further messages are dropped and counted. 0 = no limit."`
}

// CommunityConfig is one snmp.community.NAME.
type CommunityConfig struct {
	Secret  value.Secret `key:"" doc:"The community: 1 to 127 characters."`
	Sources []Prefix     `key:"sources" doc:"Addresses that may use it: 192.0.2.7 or 192.0.2.0/24, separated by commas. Empty = any."`
	View    []OID        `key:"view" doc:"OID subtrees that it can read, in numeric form: 1.3.6.1.2.1.1,1.3.6.1.4.1. Empty = everything."`
}

// UserConfig is one snmp.user.NAME.
type UserConfig struct {
	Auth    value.Secret `key:"auth" protects:"snmp.target." doc:"Authentication of the SNMPv3 user NAME (up to 32 characters), as PROTOCOL:PASSPHRASE. PROTOCOL is sha, sha224, sha256, sha384 or sha512. The passphrase must have at least 8 characters."`
	Priv    value.Secret `key:"priv" protects:"snmp.target." doc:"Encryption, as PROTOCOL:PASSPHRASE. PROTOCOL is aes (128 bits), aes192 or aes256, or aes192c or aes256c for managers that use Cisco's key extension. The passphrase must have at least 8 characters."`
	Level   string       `key:"level" enum:"noauth,auth,priv" doc:"Minimum security level of messages: priv = encrypted, auth = authenticated, noauth = neither, which requires sources. Default: the highest level for which the user has passphrases."`
	Sources []Prefix     `key:"sources" doc:"Addresses that the user may come from: 192.0.2.7 or 192.0.2.0/24, separated by commas. Empty = any."`
	View    []OID        `key:"view" doc:"OID subtrees that the user can read, in numeric form: 1.3.6.1.2.1.1,1.3.6.1.4.1. Empty = everything."`
}

// TargetConfig is one snmp.target.NAME. It has a user or a community.
type TargetConfig struct {
	Address   value.Address `key:"" doc:"HOST:PORT of the receiver."`
	User      string        `key:"user" doc:"SNMPv3 user (the NAME of snmp.user.NAME) that sends the notifications. A trap receiver must have this user configured for the broker's engine ID, which lunemq-admin doctor shows; otherwise it silently drops the traps. With kind = inform, it needs only the user."`
	Community value.Secret  `key:"community" doc:"SNMPv2c community for the notifications. It grants no read access."`
	Kind      string        `key:"kind" default:"trap" enum:"trap,inform" doc:"inform = send until the receiver acknowledges, so that it ends up with exactly the alarms that are active, also after a restart of either side; its handler may take ten seconds for each. trap = send once: neither side can notice that a trap was lost, and an alarm may then stay unknown, or open, at the receiver. After a restart of the broker, or a change of the target, active alarms are sent again."`
}

// Prefix is a range of addresses. Written 192.0.2.0/24, 2001:db8::/32, one
// address, or any. A prefix of no bits contains the addresses of both families.
type Prefix struct{ netip.Prefix }

// Contains reports whether a lies within p.
func (p Prefix) Contains(a netip.Addr) bool {
	return p.any() || p.Prefix.Contains(a.Unmap().WithZone(""))
}

func (p Prefix) any() bool { return p.IsValid() && p.Bits() == 0 }

// UnmarshalText reads the written form.
func (p *Prefix) UnmarshalText(text []byte) error {
	s := string(text)
	if s == "any" {
		s = "0.0.0.0/0"
	}
	prefix, err := netip.ParsePrefix(s)
	if err != nil {
		a, err2 := netip.ParseAddr(s)
		if err2 != nil || a.Zone() != "" {
			return fmt.Errorf("snmp: %q is not a range of addresses; accepted: ADDRESS, ADDRESS/BITS or any", s)
		}
		prefix = netip.PrefixFrom(a, a.BitLen())
	}
	if prefix.Addr().Is4In6() {
		if prefix.Bits() < 96 {
			return fmt.Errorf("snmp: %q mixes IPv4 and IPv6; accepted: ADDRESS, ADDRESS/BITS or any", s)
		}
		prefix = netip.PrefixFrom(prefix.Addr().Unmap(), prefix.Bits()-96)
	}
	p.Prefix = prefix.Masked()
	return nil
}

// MarshalText returns the written form.
func (p Prefix) MarshalText() ([]byte, error) {
	if p.any() {
		return []byte("any"), nil
	}
	return []byte(p.String()), nil
}

// level is a security level.
//
// Spec: RFC 3411 §3.4.3.
type level uint8

const (
	noAuthNoPriv level = iota
	authNoPriv
	authPriv
)

// flags returns the level's bits in msgFlags.
func (l level) flags() gosnmp.SnmpV3MsgFlags {
	return [...]gosnmp.SnmpV3MsgFlags{gosnmp.NoAuthNoPriv, gosnmp.AuthNoPriv, gosnmp.AuthPriv}[l]
}

var levels = map[string]level{"noauth": noAuthNoPriv, "auth": authNoPriv, "priv": authPriv}

// Protocols by their names in the configuration. MD5 and DES are not offered.
var (
	authProtocols = map[string]gosnmp.SnmpV3AuthProtocol{
		"sha": gosnmp.SHA, "sha1": gosnmp.SHA, "sha224": gosnmp.SHA224, "sha256": gosnmp.SHA256, "sha384": gosnmp.SHA384, "sha512": gosnmp.SHA512,
	}
	privProtocols = map[string]gosnmp.SnmpV3PrivProtocol{
		"aes": gosnmp.AES, "aes128": gosnmp.AES, "aes192": gosnmp.AES192, "aes256": gosnmp.AES256, "aes192c": gosnmp.AES192C, "aes256c": gosnmp.AES256C,
	}
)

// credentials are the protocols and passphrases of a user. level is the highest level that they
// allow.
type credentials struct {
	auth             gosnmp.SnmpV3AuthProtocol
	priv             gosnmp.SnmpV3PrivProtocol
	authPass, encKey string
	level            level
}

// credentials returns the credentials; CheckConfig has checked the protocols.
func (u UserConfig) credentials() credentials {
	c := credentials{auth: gosnmp.NoAuth, priv: gosnmp.NoPriv}
	if name, pass, ok := strings.Cut(u.Auth.Reveal(), ":"); ok {
		c.auth, c.authPass, c.level = authProtocols[name], pass, authNoPriv
	}
	if name, pass, ok := strings.Cut(u.Priv.Reveal(), ":"); ok {
		c.priv, c.encKey, c.level = privProtocols[name], pass, authPriv
	}
	return c
}

// minLevel is the lowest level that messages of the user may have.
func (u UserConfig) minLevel() level {
	if l, ok := levels[u.Level]; ok {
		return l
	}
	return u.credentials().level
}
