package mosquitto

import (
	"slices"
	"strings"
)

// Setting is a setting of lunemq.conf with its value.
type Setting struct {
	Key, Value string
	File       string // of the option that it comes from
	Line       int    // from 1; 0 = it follows from the absence of an option
	// Disabled is set if it belongs to a listener or bridge with an unsupported option, which must not run without it.
	Disabled bool
}

// Remark describes an option that has a different effect in LuneMQ, or none.
type Remark struct {
	File    string
	Line    int // from 1; 0 = the remark is about the absence of the option
	Option  string
	Text    string // what differs, or what replaces the option; never contains a secret
	Ignored bool   // the option has no effect and needs no replacement
	Refused bool   // the option is invalid or unsupported, and the broker must not start with it
}

// Result is a configuration of Mosquitto in the form of lunemq.conf.
type Result struct {
	Settings []Setting // each key at most once
	Remarks  []Remark
}

// section has the options of a listener, of a bridge, or of the whole broker.
type section struct {
	lines   []line // in the order of the files
	plugins []*plugin
	refused bool // it has an unsupported option
}

// all returns the lines with one of the names.
func (s *section) all(names ...string) (list []line) {
	for _, l := range s.lines {
		if slices.Contains(names, l.name) {
			list = append(list, l)
		}
	}
	return list
}

// last returns the last line with one of the names, or the zero value.
func (s *section) last(names ...string) (l line) {
	if list := s.all(names...); len(list) > 0 {
		l = list[len(list)-1]
	}
	return l
}

// is reports whether a boolean option is true.
func (s *section) is(name string) bool { return s.last(name).value == "true" }

// converter holds the state of one call of Convert.
type converter struct {
	Result
	system      Files
	main        string // path of the main file
	general     section
	implicit    section // the default listener, which has the listener options before the first listener line
	listeners   []*section
	bridges     []*section
	perListener bool               // per_listener_settings
	dynamic     line               // names the dynamic-security.json that is imported
	named       map[string]*plugin // by plugin_load
}

// Convert reads a configuration of Mosquitto. It returns an error only if the main file cannot be read.
func (f Files) Convert(path string) (*Result, error) {
	c := &converter{system: f, main: path, named: map[string]*plugin{}}
	if err := c.readFile(path, true); err != nil {
		return nil, err
	}
	c.set(line{}, "compatibility", "mosquitto")
	c.convertListeners()
	c.convertTable(&c.general, "", true)
	if l := c.general.last("max_queued_messages"); l.value == "0" {
		c.warn(l, "a queue is still limited to its fair share of memory_limit, or of the disk")
	}
	c.convertPersistence()
	c.convertLog()
	c.convertBridges()
	return &c.Result, nil
}

// convertTable converts the options of a section that need only their entry in the table. prefix is put before
// the keys. tls reports whether the listener or bridge uses TLS.
func (c *converter) convertTable(s *section, prefix string, tls bool) {
	for _, l := range s.lines {
		o := find(l.name)
		if (o.part == listenerTLS || o.part == bridgeTLS) && !tls {
			c.ignore(l, "it has no effect without TLS, in Mosquitto too")
			continue
		}
		if o.to != nil {
			for _, x := range o.to(l.value) {
				c.set(l, prefix+x.Key, x.Value)
			}
		}
		switch {
		case o.same != "" && slices.Contains(strings.Split(o.same, "|"), l.value):
		case o.unsupported != "":
			c.refuse(s, l, o.unsupported)
		case o.differs != "":
			c.warn(l, o.differs)
		case o.unneeded != "":
			c.ignore(l, o.unneeded)
		}
	}
}

// set adds a setting, or replaces its earlier value.
func (c *converter) set(from line, key, value string) {
	c.Settings = slices.DeleteFunc(c.Settings, func(old Setting) bool { return old.Key == key })
	c.Settings = append(c.Settings, Setting{Key: key, Value: value, File: from.file, Line: from.number})
}

// disable disables the settings of a listener or bridge.
func (c *converter) disable(key string) {
	for i := range c.Settings {
		if s := &c.Settings[i]; s.Key == key || strings.HasPrefix(s.Key, key+".") {
			s.Disabled = true
		}
	}
}

// warn reports that an option has a different effect.
func (c *converter) warn(l line, text string) { c.remark(l, Remark{Text: text}) }

// ignore reports that an option has no effect.
func (c *converter) ignore(l line, text string) { c.remark(l, Remark{Text: text, Ignored: true}) }

// refuse reports an invalid or unsupported option of a section.
func (c *converter) refuse(s *section, l line, text string) {
	s.refused = true
	c.remark(l, Remark{Text: text, Refused: true})
}

func (c *converter) remark(l line, r Remark) {
	r.File, r.Line, r.Option = l.file, l.number, l.name
	if !slices.Contains(c.Remarks, r) {
		c.Remarks = append(c.Remarks, r)
	}
}

// absent returns the position for a remark about an option that the configuration does not have.
func (c *converter) absent(name string) line { return line{file: c.main, name: name} }
