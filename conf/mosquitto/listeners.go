package mosquitto

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// convertListeners adds the settings of all listeners, and those that decide what their clients may do.
func (c *converter) convertListeners() {
	list := c.activeListeners()
	names := map[string]bool{}
	var shared security
	for _, s := range list {
		if p := s.last("protocol"); p.value == "http_api" {
			c.warn(p, "this listener is not opened, because LuneMQ has a different HTTP API; see listener.http.NAME")
			continue
		}
		x := c.securityOf(s)
		if c.isLocal(s) && !x.anonymous.present() {
			x.anonymous.value = "true"
		}
		if !c.ownSecurity() {
			shared = x
		}
		c.setDynamicSecurity(s, x)
		c.warnOfSecurity(x, s.last("listener", "port"))
		for _, address := range c.addresses(s) {
			c.convertListener(s, c.listenerName(s, address, names), address, x)
		}
	}
	if c.ownSecurity() { // the main files are for clients without a listener
		c.set(line{}, "passwd.password_file", os.DevNull)
		c.set(line{}, "acl.acl_file", os.DevNull)
	} else {
		c.setSharedSecurity(shared)
	}
	c.setForAll(list, "max_qos", 2, "max_qos", "maximum_qos")
	c.setForAll(list, "topic_alias_max_client", 10, "max_topic_alias")
	c.setForAll(list, "topic_alias_max_broker", 0, "max_topic_alias_broker")
}

// isLocal reports whether s is the listener on the loopback interface that a configuration without listeners has.
func (c *converter) isLocal(s *section) bool {
	return s == &c.implicit && len(c.listeners) == 0 && !s.last("port", "bind_address").present()
}

// activeListeners returns the listeners to open, with the default listener if there is one.
func (c *converter) activeListeners() []*section {
	s := &c.implicit
	opening := slices.IndexFunc(s.lines, opensDefaultListener)
	switch {
	case c.isLocal(s):
		if opening >= 0 {
			c.warn(s.lines[opening], "without a listener line, LuneMQ accepts connections only from this machine; add one before this line")
		}
		if l := cmp.Or(s.last("allow_anonymous"), c.general.last("allow_anonymous")); l.value == "false" {
			c.warn(l, "LuneMQ applies it although there is no listener line; Mosquitto 2.0.11 does not")
		}
	case s.last("port", "bind_address").present():
	case opening >= 0:
		c.warn(s.lines[opening], "no listener line precedes it in its file, so it opens the default listener on port 1883 of all interfaces, as in Mosquitto")
	default:
		for _, l := range s.lines {
			c.ignore(l, "no listener line precedes it in its file, so it has no effect, as in Mosquitto 2.0")
		}
		for _, p := range s.plugins {
			c.refuse(&c.general, p.loaded, "a listener line must precede it in the same file")
		}
		return c.listeners
	}
	return append([]*section{s}, c.listeners...)
}

// opensDefaultListener reports whether Mosquitto 2.0 opens the default listener because of an option.
func opensDefaultListener(l line) bool {
	switch l.name {
	case "bind_interface", "cafile", "capath", "certfile", "keyfile", "ciphers", "crlfile", "mount_point", "password_file",
		"psk_file", "psk_hint", "socket_domain", "tls_engine", "tls_engine_kpass_sha1":
		return true
	case "require_certificate", "use_identity_as_username", "use_subject_as_username", "use_username_as_clientid":
		return l.value == "true"
	case "allow_zero_length_clientid":
		return l.value == "false"
	case "max_connections":
		return !strings.HasPrefix(l.value, "-")
	case "max_qos", "maximum_qos":
		return l.value != "2"
	}
	return l.name == "protocol" && l.value != "mqtt"
}

// endpoint returns the port of a listener, and its host or the path of its Unix socket if the port is 0.
func endpoint(s *section) (port, host string) {
	fields := strings.Fields(s.last("listener").value)
	switch {
	case len(fields) == 0:
		return cmp.Or(s.last("port").value, "1883"), s.last("bind_address").value
	case len(fields) > 1 && fields[1][0] != '#':
		host = fields[1]
	}
	return fields[0], host
}

// addresses returns the addresses of a listener in the form of lunemq.conf. Each needs a listener of its own.
func (c *converter) addresses(s *section) (list []string) {
	port, host := endpoint(s)
	from, device := s.last("listener", "port", "bind_address"), s.last("bind_interface")
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 && (host == "" || from.name != "listener") {
		c.refuse(s, from, "it needs a port from 1 to 65535, or 0 and the path of a Unix socket")
		return nil
	} else if n == 0 {
		return []string{"local:" + host + ":0"}
	}
	_, notIP := netip.ParseAddr(host)
	family := s.last("socket_domain").value
	var hosts []string
	switch {
	case device.present():
		hosts = c.interfaceHosts(s, device, device.value, host)
	case c.isLocal(s):
		hosts = []string{"127.0.0.1"}
		if slices.Contains(c.system.Addresses(""), netip.IPv6Loopback()) {
			hosts = append(hosts, "::1")
		}
	case host == "":
		hosts = []string{words("ipv4", "0.0.0.0", "ipv6", "::")(family)}
	case notIP == nil:
		hosts = []string{host}
	case len(c.system.Addresses(host)) > 0: // libwebsockets accepts the name of an interface
		hosts = c.interfaceHosts(s, from, host, "")
	default:
		c.warn(from, "LuneMQ listens on only one address of a host name; write an IP address, and a listener for each further one")
		hosts = []string{host}
	}
	for _, h := range hosts {
		list = append(list, net.JoinHostPort(h, port))
	}
	return list
}

// interfaceHosts returns the first IPv4 and the first IPv6 address of an interface, as far as socket_domain permits.
// only selects one address, unless it is empty.
func (c *converter) interfaceHosts(s *section, l line, name, only string) (hosts []string) {
	family := s.last("socket_domain").value
	taken := map[bool]bool{true: family == "ipv6", false: family == "ipv4"} // by Is4
	for _, a := range c.system.Addresses(name) {
		if !taken[a.Is4()] && (a.Is4() || !a.IsLinkLocalUnicast()) && (only == "" || only == a.String()) {
			taken[a.Is4()] = true
			hosts = append(hosts, a.String())
		}
	}
	if len(hosts) == 0 {
		c.refuse(s, l, "the interface "+name+" has no suitable address on this machine")
		return nil
	}
	c.warn(l, "LuneMQ listens on "+strings.Join(hosts, " and ")+", which the interface "+name+" has now; restart it when that changes")
	return hosts
}

// listenerName returns an unused name such as "tcp.default". A reload finds running listeners by name. So one with TLS
// or with security options of its own is named after its address, and cannot get the settings of another one.
func (c *converter) listenerName(s *section, address string, used map[string]bool) string {
	kind := "tcp"
	switch ws, tls := s.last("protocol").value == "websockets", usesTLS(s); {
	case ws && tls:
		kind = "wss"
	case ws:
		kind = "ws"
	case tls:
		kind = "ssl"
	}
	base := kind + ".default"
	if port, _ := endpoint(s); c.isLocal(s) {
		base = kind + ".local"
	} else if usesTLS(s) || c.ownSecurity() {
		base = kind + ".port" + port
		if host := address[:strings.LastIndexByte(address, ':')]; host != "" {
			base += "_" + notInName.ReplaceAllString(strings.Trim(host, "[]"), "_")
		}
	} else if used[base] {
		base = kind + ".port" + port
	}
	name := base
	for n := 2; used[name]; n++ {
		name = base + "_" + strconv.Itoa(n)
	}
	used[name] = true
	return name
}

func usesTLS(s *section) bool { return s.last("certfile", "keyfile").present() }

// convertListener adds the settings of a listener at one address.
func (c *converter) convertListener(s *section, name, address string, x security) {
	key, from := "listener."+name, s.last("listener", "port", "bind_address")
	c.set(from, key, address)
	if strings.HasPrefix(address, "[::]") {
		c.set(from, key+".ipv6_only", "on")
	}
	c.convertTable(s, key+".", usesTLS(s))
	c.convertOrigins(s, key)
	if l := c.general.last("max_packet_size"); l.present() && s.last("protocol").value == "websockets" {
		c.warn(l, "it applies to WebSocket clients too; Mosquitto 2.0.11 does not limit their packets")
	}
	if l := cmp.Or(s.last("allow_zero_length_clientid"), c.general.last("allow_zero_length_clientid")); l.value == "false" {
		c.set(l, key+".allow_zero_length_clientid", "off")
	}
	if l := c.general.last("clientid_prefixes"); l.present() {
		c.set(l, key+".clientid_prefix", l.value)
	}
	switch {
	case c.checkCertificates(s): // Mosquitto checks no password then
		option := identityOption(s)
		if option == "use_subject_as_username" {
			c.set(s.last(option), key+".use_identity_as_username", "on")
			c.set(s.last(option), key+".identity_field", "subject")
		}
		c.set(s.last(option), key+".allow_anonymous_override", "on")
	case x.anonymous.value == "true" && (c.ownSecurity() || !x.anonymous.present()):
		c.set(x.anonymous, key+".allow_anonymous_override", "on")
	}
	if c.ownSecurity() {
		c.setOwnSecurity(name, x)
	}
	if s.refused || c.general.refused {
		for _, k := range []string{key, "acl." + key, "passwd." + key} {
			c.disable(k)
		}
	}
}

// identityOption returns the option that decides whether certificates name the users of a listener.
func identityOption(s *section) string {
	if s.is("use_identity_as_username") { // it has priority
		return "use_identity_as_username"
	}
	return "use_subject_as_username"
}

// checkCertificates reports unsupported uses of client certificates, and returns whether they identify the users.
func (c *converter) checkCertificates(s *section) (identify bool) {
	required, identity := s.is("require_certificate"), s.is(identityOption(s))
	switch capath := s.last("capath"); {
	case !usesTLS(s):
		if l := s.last("enable_proxy_protocol"); l.present() && (required || identity) {
			c.refuse(s, l, "LuneMQ cannot require a client certificate in the PROXY header; require it at the proxy, and see proxy_protocol_use_cn_as_username")
		}
		return false
	case identity && !required:
		c.refuse(s, s.last(identityOption(s)), "it needs require_certificate true; without that, Mosquitto refuses all clients")
	case capath.present() && required:
		c.refuse(s, capath, "concatenate the certificates in this directory into one file, and name it with cafile")
	case capath.present():
		c.ignore(capath, "clients are not asked for certificates; append intermediate CAs to certfile")
	}
	return required && identity
}

// convertOrigins converts the websockets_origin lines of a listener.
func (c *converter) convertOrigins(s *section, key string) {
	var origins []string
	for _, l := range s.all("websockets_origin") {
		if s.last("protocol").value != "websockets" {
			c.ignore(l, "the listener does not use WebSocket")
			continue
		}
		origins = append(origins, l.value)
		c.set(l, key+".allowed_origins", strings.Join(origins, ","))
		c.warn(l, "clients that are not browsers, and pages from the broker's own host, may connect too")
	}
}

// setForAll converts a limit that Mosquitto has for each listener and LuneMQ only once. The highest value applies.
func (c *converter) setForAll(listeners []*section, key string, fallback int, names ...string) {
	highest, from := -1, line{}
	for _, s := range listeners {
		l, n := s.last(names...), fallback
		if l.present() {
			n, _ = strconv.Atoi(l.value)
		}
		if n > highest {
			highest, from = n, l
		}
	}
	if from.present() {
		c.set(from, key, from.value)
	}
	for _, s := range listeners {
		switch l := s.last(names...); {
		case l.present() && l.value != strconv.Itoa(highest):
			c.warn(l, key+" applies to all listeners, so this one gets the highest value, "+strconv.Itoa(highest))
		case !l.present() && fallback != highest:
			c.warn(from, key+" applies to all listeners, also to those without this option")
		}
	}
}
