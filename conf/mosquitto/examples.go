package mosquitto

import (
	"net/netip"
	"slices"
	"strings"
)

// Example is an option of mosquitto.conf with a value, and what replaces it. It has a setting or a remark.
type Example struct {
	Line     string    // as in mosquitto.conf
	Settings []Setting // those that the line adds to a configuration, or changes
	Remarks  []Remark
}

const (
	withListener = "listener 1883\n"
	withTLS      = "listener 8883\ncertfile /etc/mosquitto/server.crt\n"
	withBridge   = withListener + "connection office\naddress 10.0.0.2\nnotifications false\n"
	withPlugin   = withListener + "plugin_load rules mosquitto_acl_file.so\nplugin_opt_acl_file /etc/mosquitto/acl\n"
)

// contexts are the lines that an option needs before it, by its part.
var contexts = map[part]string{
	general: withListener, access: withListener, plugins: withPlugin, listener: withListener, listenerTLS: withTLS,
	bridge: withBridge, bridgeTLS: withBridge + "bridge_cafile /etc/mosquitto/ca.crt\n",
}

// around has the lines before and after an option that needs others than those of its part.
var around = map[string][2]string{
	"address":                  {withListener + "connection office\nnotifications false\n", ""},
	"addresses":                {withListener + "connection office\nnotifications false\n", ""},
	"bind_address":             {},
	"port":                     {},
	"bridge_outgoing_retain":   {withBridge + "topic sales/# out 1\n", ""},
	"capath":                   {withTLS + "require_certificate true\n", ""},
	"connection":               {withListener, "address 10.0.0.2\n"},
	"use_identity_as_username": {withTLS + "require_certificate true\n", ""},
	"use_subject_as_username":  {withTLS + "require_certificate true\n", ""},
	"websockets_origin":        {"listener 9001\nprotocol websockets\n", ""},
}

// Examples returns an example for each option, sorted by name.
func Examples() (list []Example) {
	for _, o := range options {
		lines, own := around[o.name]
		if !own {
			lines[0] = contexts[o.part]
		}
		x := Example{Line: strings.Replace(o.name, "*", "NAME", 1) + " " + o.example}
		without, with := convertText(lines[0]), convertText(lines[0]+x.Line+"\n"+lines[1])
		for _, s := range with.Settings {
			known := slices.ContainsFunc(without.Settings, func(old Setting) bool { return old.Key == s.Key && old.Value == s.Value })
			if !known && !s.Disabled {
				x.Settings = append(x.Settings, Setting{Key: s.Key, Value: s.Value})
			}
		}
		for _, r := range with.Remarks {
			if r.Line == 1+strings.Count(lines[0], "\n") && r.Option != "acl_file" {
				x.Remarks = append(x.Remarks, r)
			}
		}
		if o.name == "include_dir" {
			x.Remarks = []Remark{{Option: o.name, Text: "the files in the directory are read in the same order as by Mosquitto"}}
		}
		list = append(list, x)
	}
	slices.SortFunc(list, func(a, b Example) int { return strings.Compare(a.Line, b.Line) })
	return list
}

// convertText converts a text on a machine with empty directories and the address 10.0.0.1.
func convertText(text string) *Result {
	files := Files{
		Read:      func(string) ([]byte, error) { return []byte(text), nil },
		List:      func(string) ([]string, error) { return nil, nil },
		Addresses: func(string) []netip.Addr { return []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, 1})} },
	}
	r, _ := files.Convert("mosquitto.conf") // reading does not fail
	return r
}
