package watched

import (
	"errors"
	"maps"
	"os"
	"slices"
	"sync/atomic"

	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
)

// AllowAll is a path that stands for no file, and for no restriction. File passes it to Parse with an empty text.
const AllowAll = "allow_all"

// ListenerFiles are the settings that give listeners a file of their own. Immutable.
type ListenerFiles struct {
	TCP map[string]string `key:"tcp.NAME" path:"true" doc:"File for the clients of listener.tcp.NAME, instead of the plugin's main file. allow_all = no restriction."`
	SSL map[string]string `key:"ssl.NAME" path:"true" doc:"File for the clients of listener.ssl.NAME, instead of the plugin's main file. allow_all = no restriction."`
	WS  map[string]string `key:"ws.NAME" path:"true" doc:"File for the clients of listener.ws.NAME, instead of the plugin's main file. allow_all = no restriction."`
	WSS map[string]string `key:"wss.NAME" path:"true" doc:"File for the clients of listener.wss.NAME, instead of the plugin's main file. allow_all = no restriction."`
}

// Paths returns the files by the names of their listeners, such as "tcp.default".
func (l ListenerFiles) Paths() map[string]string {
	paths := map[string]string{}
	for kind, files := range map[string]map[string]string{"tcp": l.TCP, "ssl": l.SSL, "ws": l.WS, "wss": l.WSS} {
		for name, path := range files {
			paths[kind+"."+name] = path
		}
	}
	return paths
}

// With returns the paths of all files and main, sorted, without duplicates and without those that are no files.
func (l ListenerFiles) With(main string) []string {
	paths := append(slices.Collect(maps.Values(l.Paths())), main)
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(p string) bool { return p == AllowAll || p == os.DevNull })
}

// Declared returns a function that reports whether a configuration has a listener.
func Declared(cfg *conf.Result) func(listener string) bool {
	return func(listener string) bool {
		_, ok := cfg.Get("listener." + listener)
		return ok
	}
}

// CheckNames returns an error for a file whose listener does not exist. The listener that was meant would otherwise
// use the main file. prefix is that of the settings, such as "acl.listener.".
func (l ListenerFiles) CheckNames(cfg *conf.Result, prefix string) error {
	for name := range l.Paths() {
		if !Declared(cfg)(name) {
			return &value.SettingError{Setting: prefix + name,
				Err: errors.New("there is no listener." + name + "; correct the name or remove the line")}
		}
	}
	return nil
}

// PerListener holds the Files of listeners that have their own. The zero value has none. Of is safe for concurrent
// use; the other methods must be called by one goroutine at a time.
type PerListener[T any] struct {
	files atomic.Pointer[map[string]*File[T]]
}

// All returns the files by the names of their listeners; read-only.
func (p *PerListener[T]) All() map[string]*File[T] {
	if files := p.files.Load(); files != nil {
		return *files
	}
	return nil
}

// Of returns the content of a listener's file, or that of main if it has none.
func (p *PerListener[T]) Of(listener string, main *File[T]) *T {
	if f := p.All()[listener]; f != nil {
		return f.Current.Load()
	}
	return main.Current.Load()
}

// Validate returns the error of a file in paths that is new for its listener, and has the format of main. prefix is that of the settings.
func (p *PerListener[T]) Validate(paths map[string]string, prefix string, main *File[T]) error {
	for name, path := range paths {
		if f := p.All()[name]; f != nil && *f.watched.Load() == path {
			continue
		}
		if err := main.try(prefix+name, path); err != nil {
			return err
		}
	}
	return nil
}

// Configure calls open for listeners that had no file, and update for the others. A listener that is not in paths
// loses its file only if declared reports true for it: one that was removed from the configuration accepts clients
// until the broker restarts. changed reports whether a listener got or lost a file.
func (p *PerListener[T]) Configure(paths map[string]string, declared func(listener string) bool,
	open func(listener, path string) (*File[T], error), update func(f *File[T], path string) error) (changed bool, err error) {
	next := map[string]*File[T]{}
	maps.Copy(next, p.All())
	defer p.files.Store(&next) // also after an error, so that Close finds all files
	for name, path := range paths {
		if f := next[name]; f != nil {
			if err := update(f, path); err != nil {
				return changed, err
			}
			continue
		}
		f, err := open(name, path)
		if err != nil {
			return changed, err
		}
		next[name], changed = f, true
	}
	for name, f := range next {
		if _, kept := paths[name]; !kept && declared(name) {
			f.Close()
			delete(next, name)
			changed = true
		}
	}
	return changed, nil
}

// Close stops watching all files.
func (p *PerListener[T]) Close() {
	for _, f := range p.All() {
		f.Close()
	}
}
