package mosquitto

import (
	"cmp"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var notInName = regexp.MustCompile(`[^A-Za-z0-9_-]`)

// convertBridges adds the settings of all bridges.
func (c *converter) convertBridges() {
	if len(c.bridges) > 0 {
		c.set(c.bridges[0].last("connection"), "plugins.bridge", "on")
	}
	used := map[string]bool{}
	for _, s := range c.bridges {
		head := s.last("connection")
		name := notInName.ReplaceAllString(head.value, "_")
		for used[name] {
			name += "_"
		}
		used[name] = true
		if name != head.value && !s.last("remote_clientid", "clientid").present() {
			c.warn(head, "the bridge is called "+name+" here, which changes its client identifier at the other broker; set remote_clientid to keep its session")
		}
		c.convertBridge(s, name)
	}
}

func (c *converter) convertBridge(s *section, name string) {
	tls := s.last("bridge_cafile", "bridge_capath").present() || s.is("bridge_tls_use_os_certs")
	key := "bridge.tcp." + name
	if tls {
		key = "bridge.ssl." + name
	}
	if l := s.last("address", "addresses"); l.present() {
		list := bridgeAddresses(l)
		c.set(l, key, list[0])
		if len(list) > 1 {
			c.set(l, key+".fallback_addresses", strings.Join(list[1:], ", "))
		}
	} else {
		c.refuse(s, s.last("connection"), "the bridge has no address")
	}
	if l := s.last("notifications"); l.value != "false" {
		c.set(cmp.Or(l, s.last("connection")), key+".notifications", "on")
	}
	c.convertTable(s, key+".", tls)
	c.checkBridgeCAs(s)
	for i, l := range s.all("topic") {
		c.set(l, key+".topic."+strconv.Itoa(i+1), c.bridgeTopic(s, l))
	}
	if s.refused {
		c.disable(key)
	}
}

// checkBridgeCAs reports sources of trusted CAs that a bridge cannot use. It has either a file or the system's CAs.
func (c *converter) checkBridgeCAs(s *section) {
	system := s.last("bridge_capath")
	if system.present() && !slices.Contains([]string{"/etc/ssl/certs", "/etc/pki/tls/certs", "/usr/lib/ssl/certs"}, filepath.Clean(system.value)) {
		c.refuse(s, system, "concatenate the certificates in this directory into one file, and name it with bridge_cafile")
		return
	}
	if s.is("bridge_tls_use_os_certs") {
		system = s.last("bridge_tls_use_os_certs")
	}
	if system.present() && s.last("bridge_cafile").present() {
		c.warn(system, "only the CAs in bridge_cafile are trusted")
	}
}

// bridgeAddresses returns the addresses of a line as HOST:PORT. In Mosquitto the last colon always precedes the port.
func bridgeAddresses(l line) (list []string) {
	for host := range strings.FieldsSeq(l.value) {
		if list != nil && host[0] == '#' {
			break
		}
		port := "1883"
		if i := strings.LastIndexByte(host, ':'); i >= 0 {
			host, port = host[:i], host[i+1:]
		}
		list = append(list, net.JoinHostPort(strings.Trim(host, "[]"), port))
	}
	return list
}

// bridgeTopic converts "PATTERN [DIRECTION [QOS [LOCAL [REMOTE]]]]". In lunemq.conf, * stands for # and $empty for "".
func (c *converter) bridgeTopic(s *section, l line) string {
	fields := []string{"", "out", "0", "$empty", "$empty"}
	for i, f := range strings.Fields(l.value) {
		if i == len(fields) || i > 0 && f[0] == '#' {
			break
		}
		fields[i] = words(`""`, "$empty")(f)
	}
	if strings.Contains(fields[0], "*") {
		c.refuse(s, l, "the pattern of a bridge cannot contain *")
	}
	fields[0], fields[1] = strings.Replace(fields[0], "#", "*", 1), strings.ToLower(fields[1])
	if fields[0] == "$empty" && (fields[3] == "$empty" || fields[4] == "$empty") {
		c.refuse(s, l, "an empty pattern needs a local and a remote topic")
	}
	if fields[3] == "$empty" && fields[4] == "$empty" {
		fields = fields[:3]
	}
	if s.last("bridge_outgoing_retain").value != "false" || fields[1] == "in" {
		fields = slices.Insert(fields, 3, "retain")
	} else if fields[1] == "both" {
		c.warn(l, "with bridge_outgoing_retain false, incoming messages of this pattern are not retained either")
	}
	return strings.Join(fields, " ")
}
