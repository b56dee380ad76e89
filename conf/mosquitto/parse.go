package mosquitto

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Files gives Convert access to the machine.
type Files struct {
	// Read returns the content of a file.
	Read func(path string) ([]byte, error)
	// List returns the names of the files in a directory.
	List func(dir string) ([]string, error)
	// Addresses returns the IP addresses of a network interface, or of all interfaces for "". It returns none if
	// there is no such interface.
	Addresses func(name string) []netip.Addr
}

// System returns the Files of this machine. read is like os.ReadFile.
func System(read func(path string) ([]byte, error)) Files {
	return Files{Read: read, List: listFiles, Addresses: interfaceAddresses}
}

func listFiles(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func interfaceAddresses(name string) (list []netip.Addr) {
	all, _ := net.Interfaces() // the caller reports an interface without addresses
	for _, i := range all {
		if name != "" && name != i.Name {
			continue
		}
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				list = append(list, p.Addr())
			}
		}
	}
	return list
}

// line is an option with its value and position. The zero value stands for an absent option.
type line struct {
	file        string
	number      int // from 1
	name, value string
}

func (l line) present() bool { return l.number > 0 }

// cutOption returns the name and the value of a line. The name is empty for a comment or an empty line.
func cutOption(text string) (name, value string) {
	text = strings.Trim(text, " \t\r\n\ufeff")
	if text == "" || text[0] == '#' {
		return "", ""
	}
	if i := strings.IndexAny(text, " \t"); i >= 0 {
		return text[:i], strings.TrimLeft(text[i:], " \t")
	}
	return text, ""
}

// Recognize reports whether a file is a configuration of Mosquitto: whether more of its lines are options of
// Mosquitto than have the form KEY = VALUE. A file with neither is one if it is called mosquitto.conf.
func Recognize(path string, text []byte) bool {
	known, assignments := 0, 0
	for l := range strings.Lines(string(text)) {
		switch name, value := cutOption(l); {
		case strings.Contains(name, "=") || strings.HasPrefix(value, "=") || name == "include":
			assignments++
		case value != "" && find(name) != nil:
			known++
		}
	}
	return known > assignments || assignments == 0 && filepath.Base(path) == "mosquitto.conf"
}

// position is the listener, bridge and plugin that options refer to. As in Mosquitto, each file has its own.
type position struct {
	listener, bridge *section
	plugin           *plugin
}

// readFile sorts the options of a file into their sections.
func (c *converter) readFile(path string, main bool) error {
	text, err := c.system.Read(path)
	if err != nil {
		return err
	}
	at := position{listener: &c.implicit}
	l := line{file: path}
	for raw := range strings.Lines(string(text)) {
		l.number++
		l.name, l.value = cutOption(raw)
		if l.name == "" {
			continue
		}
		o := find(l.name)
		switch {
		case o == nil:
			c.refuse(&c.general, unknown(l), "Mosquitto 2.1 has no such option; correct or remove the line")
		case !c.normalize(o, &l):
		case l.name != "include_dir":
			c.take(o, l, &at)
		case main:
			c.include(l)
		default:
			c.ignore(l, "Mosquitto reads it only in the main file")
		}
	}
	return nil
}

var optionName = regexp.MustCompile(`^[a-z]+[._][a-z0-9_.]*`)

// unknown returns a line with an unknown option for a remark. Other text than a name may be part of a secret.
func unknown(l line) line {
	l.name = optionName.FindString(l.name)
	if l.name == "" {
		l.name = "this line"
	}
	return l
}

var leadingNumber = regexp.MustCompile(`^[-+]?[0-9]+`)

// normalize reduces the value of a line to what Mosquitto reads of it, and reports whether it is valid.
func (c *converter) normalize(o *option, l *line) bool {
	s := &c.general
	if l.value == "" {
		c.refuse(s, *l, "the value is missing")
		return false
	}
	first := strings.Fields(l.value + " .")[0]
	switch o.syntax {
	case wholeLine:
	case word:
		l.value = first
	case boolean:
		l.value = words("1", "true", "0", "false")(first)
		if l.value != "true" && l.value != "false" {
			c.refuse(s, *l, "the value must be true or false")
			return false
		}
	case integer:
		digits := leadingNumber.FindString(first)
		n, _ := strconv.ParseInt(digits, 10, 64) // 0 without digits
		l.value = strconv.FormatInt(n, 10)
		if digits != first {
			c.warn(*l, "the value is read as "+l.value+", as in Mosquitto; write a plain number")
		}
	}
	if o.values != "" && !slices.Contains(strings.Split(o.values, "|"), l.value) {
		c.refuse(s, *l, "the value must be one of "+strings.ReplaceAll(o.values, "|", ", "))
		return false
	}
	return true
}

// take adds an option to its section.
func (c *converter) take(o *option, l line, at *position) {
	switch l.name {
	case "listener":
		at.listener = &section{}
		c.listeners = append(c.listeners, at.listener)
	case "connection":
		at.bridge = &section{}
		c.bridges = append(c.bridges, at.bridge)
	case "per_listener_settings":
		c.setPerListener(l)
	}
	to := &c.general
	switch o.part {
	case general:
	case access, plugins:
		if c.perListener {
			to = at.listener
		}
	case defaultListener:
		if to = &c.implicit; at.listener != to {
			c.warn(l, "it belongs to the default listener, and the options after it to the preceding listener line, as in Mosquitto 2.0; 2.1 differs, so use listener instead")
		}
	case listener, listenerTLS:
		to = at.listener
	case bridge, bridgeTLS:
		if to = at.bridge; to == nil {
			c.refuse(&c.general, l, "a connection line must precede it in the same file")
			return
		}
	}
	if o.part == plugins {
		c.takePlugin(l, to, at)
		return
	}
	to.lines = append(to.lines, l)
}

// setPerListener handles per_listener_settings. As in Mosquitto, it cannot be switched off again.
func (c *converter) setPerListener(l line) {
	if l.value != "true" || c.perListener {
		return
	}
	c.perListener = true
	if len(c.general.plugins) > 0 || slices.ContainsFunc(c.general.lines, func(x line) bool { return find(x.name).part == access }) {
		c.refuse(&c.general, l, "it must precede all other security options")
	}
}

// include reads the files of include_dir.
func (c *converter) include(l line) {
	names, err := c.system.List(l.value)
	if err != nil {
		c.refuse(&c.general, l, "the directory cannot be read: "+err.Error())
	}
	slices.SortFunc(names, byLetters)
	for _, name := range names {
		if !strings.HasSuffix(name, ".conf") || name == ".conf" {
			continue
		}
		if err := c.readFile(filepath.Join(l.value, name), false); err != nil {
			c.refuse(&c.general, l, "a file cannot be read: "+err.Error())
		}
	}
}

// byLetters compares file names in Mosquitto's order: letter by letter, with A before a before B.
func byLetters(a, b string) int {
	for i := range min(len(a), len(b)) {
		if a[i] == b[i] {
			continue
		}
		if n := strings.Compare(strings.ToUpper(a[i:i+1]), strings.ToUpper(b[i:i+1])); n != 0 {
			return n
		}
		return int(a[i]) - int(b[i])
	}
	return len(a) - len(b)
}
