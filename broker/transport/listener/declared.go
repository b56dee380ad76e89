package listener

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/lunemq/lunemq/conf/value"
)

// Declared is one listener of the configuration. Immutable.
type Declared struct {
	Spec   Spec    // without limits and callbacks
	Client *Client // nil for HTTP
	HTTP   *HTTP   // nil for MQTT
}

// ModulesOf returns the names of the modules that an HTTP listener serves. The caller must not change them.
func (c *Config) ModulesOf(h *HTTP) []string {
	if len(h.Modules) == 0 {
		return c.HTTPModules
	}
	return h.Modules
}

// Declared returns all listeners of the configuration, by kind and name.
func (c *Config) Declared() []Declared {
	var list []Declared
	add := func(d Declared) {
		d.Spec.Refresh, d.Spec.Timeout = c.Refresh, c.ConnectTimeout
		if d.Spec.WebSocket != nil {
			d.Spec.WebSocket.MaxFrame = int64(c.MaxFrame)
		}
		list = append(list, d)
	}
	for name, l := range sorted(c.TCP) {
		add(Declared{Spec: l.Spec(name), Client: &l.Client})
	}
	for name, l := range sorted(c.SSL) {
		add(Declared{Spec: l.Spec(name), Client: &l.Client})
	}
	for name, l := range sorted(c.WS) {
		add(Declared{Spec: l.Spec(name), Client: &l.Client})
	}
	for name, l := range sorted(c.WSS) {
		add(Declared{Spec: l.Spec(name), Client: &l.Client})
	}
	for name, l := range sorted(c.HTTP) {
		add(Declared{Spec: l.spec("http."+name, "http"), HTTP: &l})
	}
	for name, l := range sorted(c.HTTPS) {
		s := l.spec("https."+name, "https")
		s.TLS = &l.TLS
		add(Declared{Spec: s, HTTP: &l.HTTP})
	}
	addresses := make([]value.Address, len(list))
	for i, d := range list {
		addresses[i] = d.Spec.Address
	}
	for i, a := range addresses {
		list[i].Spec.Address = a.Beside(addresses)
	}
	return list
}

// sorted yields a map's entries by name.
func sorted[V any](m map[string]V) func(yield func(string, V) bool) {
	return func(yield func(string, V) bool) {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			if !yield(name, m[name]) {
				return
			}
		}
	}
}

// Find returns the declared listener of a name such as "tcp.default".
func (c *Config) Find(name string) (Declared, bool) {
	list := c.Declared()
	i := slices.IndexFunc(list, func(d Declared) bool { return d.Spec.Name == name })
	if i < 0 {
		return Declared{}, false
	}
	return list[i], true
}

// CheckConfig reports errors that involve several settings.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, d := range c.Declared() {
		key := "listener." + d.Spec.Name
		if d.Spec.TLS != nil {
			d.Spec.TLS.check(key, report)
		}
		if d.Spec.WebSocket != nil {
			d.Spec.WebSocket.check(key, report)
		}
	}
}

// ConfigWarnings reports TLS settings that have another effect than in OpenSSL.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, d := range c.Declared() {
		if o := d.Spec.TLS; o != nil {
			o.Ciphers.warn("listener."+d.Spec.Name+".ciphers", report)
			o.Curves.warn("listener."+d.Spec.Name+".eccs", report)
		}
	}
}

// CheckFiles reads the TLS files of all listeners and returns a *value.SettingError for each that is
// invalid.
func (c *Config) CheckFiles() (errs []error) { return c.CheckChanged(&Config{}) }

// CheckChanged is CheckFiles for listeners that are new or whose TLS settings differ from before.
func (c *Config) CheckChanged(before *Config) (errs []error) {
	for _, d := range c.Declared() {
		if d.Spec.TLS == nil {
			continue
		}
		if old, _ := before.Find(d.Spec.Name); old.Spec.Identity == d.Spec.Identity &&
			reflect.DeepEqual(old.Spec.TLS, d.Spec.TLS) {
			continue
		}
		if _, err := load(*d.Spec.TLS, d.Spec.Identity); err != nil {
			errs = append(errs, listenerError(d.Spec.Name, err))
		}
	}
	return errs
}

// listenerError adds a listener's name to an error and to the setting that the error is about.
func listenerError(name string, err error) error {
	key, k := "listener."+name, (*value.SettingError)(nil)
	if errors.As(err, &k) {
		key, err = key+"."+k.Setting, k.Err
	}
	return &value.SettingError{Setting: key, Err: fmt.Errorf("listener: %s: %w", name, err)}
}
