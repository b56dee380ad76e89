package core

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// listenerCommands returns listener show, start, stop, restart and delete.
func (ls *Listeners) listenerCommands() []admin.Command {
	at := []admin.Arg{{Name: "address", Doc: "host or IP address", Required: true}, {Name: "port", Doc: "port", Required: true}}
	kill := admin.Flag{Name: "kill_sessions", Short: "k", Kind: admin.FlagBool, Doc: "disconnect the listener's clients as well"}
	return []admin.Command{
		{
			Path: "listener show", Doc: "Show the listeners",
			Flags: []admin.Flag{
				{Name: "mqtt", Short: "m", Kind: admin.FlagBool, Doc: "add MQTT columns"},
				{Name: "tls", Short: "t", Kind: admin.FlagBool, Doc: "add TLS columns"},
			},
			Columns: slices.Concat(listenerColumns, mqttColumns, tlsColumns), Scope: admin.ScopeSelected,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return ls.listenerShow(c), nil },
		},
		ls.addressesCommand(),
		{
			Path: "listener start", Doc: "Start an MQTT or HTTP listener that lasts until the broker restarts", Args: at, Changes: true,
			Flags: listenerStartFlags(), SocketOnly: usesLocalFiles,
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				if ls.listenerAt(c, listener.Paused) == nil {
					return ls.listenerStart(ctx, c)
				}
				return ls.withListener(c, func(d *openListener) error { // a second listener would need the same address
					if len(c.Options) > 0 {
						return fmt.Errorf("listener %s is stopped at this address: resume it with listener restart, or remove it with listener delete", d.name)
					}
					return d.listener.Resume()
				})
			},
		},
		{
			Path: "listener stop", Doc: "Stop accepting connections; existing connections stay open", Args: at, Flags: []admin.Flag{kill}, Changes: true,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				return ls.withListener(c, func(d *openListener) error {
					d.listener.Pause()
					if c.Bool("kill_sessions", false) {
						ls.endConnections(d.name)
					}
					return nil
				})
			},
		},
		{
			Path: "listener restart", Doc: "Accept connections again", Args: at, Changes: true,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				return ls.withListener(c, func(d *openListener) error { return d.listener.Resume() })
			},
		},
		{
			Path: "listener delete", Doc: "Remove a stopped listener", Args: at, Changes: true,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				return ls.withListener(c, ls.removeListener)
			},
		},
	}
}

// The columns of listener show: the standard ones, and those that flags add.
var (
	listenerColumns = []string{"type", "status", "address", "port", "mountpoint", "max_conns", "active_conns", "all_conns", "name"}
	mqttColumns     = []string{"allowed_protocol_versions", "allow_anonymous_override"}
	tlsColumns      = []string{"tls_version", "certfile", "cafile", "keyfile", "require_certificate", "use_identity_as_username", "psk_support", "pskfile"}
)

func (ls *Listeners) listenerShow(c *admin.Call) admin.Table {
	t := admin.Table{Columns: slices.Clone(listenerColumns)}
	mqtt, secure := c.Bool("mqtt", false), c.Bool("tls", false)
	if mqtt {
		t.Columns = append(t.Columns, mqttColumns...)
	}
	if secure {
		t.Columns = append(t.Columns, tlsColumns...)
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, d := range ls.all {
		l := d.listener
		host, port := split(l.Addr())
		row := []any{l.Type(), l.State().String(), host, strconv.Itoa(port), string(d.client.Mountpoint),
			l.MaxConnections(), l.Active(), l.Total(), d.name}
		if mqtt {
			row = append(row, strings.Trim(strings.ReplaceAll(fmt.Sprint(d.client.Versions), " ", ","), "[]"), d.client.Anonymous)
		}
		if secure {
			row = append(row, tlsRow(d.spec)...)
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// tlsRow returns the values of tlsColumns.
func tlsRow(s listener.Spec) []any {
	if s.TLS == nil {
		return []any{"", "", "", "", false, false, false, ""}
	}
	return []any{strings.Join(s.TLS.Versions, ","), s.TLS.CertFile, s.TLS.CAFile, s.TLS.KeyFile, s.TLS.Require,
		s.Identity, false, ""}
}

// split returns host and port of an address. For a Unix socket it returns the path and 0.
func split(a net.Addr) (host string, port int) {
	host, text, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String(), 0
	}
	port, _ = strconv.Atoi(text)
	return host, port
}

// withListener calls f with the listener that address= and port= name. The address may be written
// as in listener show or as in the configuration.
func (ls *Listeners) withListener(c *admin.Call, f func(*openListener) error) (admin.Result, error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	defer ls.stateChange()
	for _, d := range ls.all {
		if d.at(c) {
			if err := f(d); err != nil {
				return nil, err
			}
			return admin.Done, nil
		}
	}
	return nil, fmt.Errorf("%w: no listener at %s:%s; listener show lists all", admin.ErrNotFound, c.Arg("address"), c.Arg("port"))
}

// at reports whether address= and port= name the listener.
func (l *openListener) at(c *admin.Call) bool {
	host, port := split(l.listener.Addr())
	at := c.Arg("address")
	return (host == at || l.spec.Address.Host == at && at != "") && strconv.Itoa(port) == c.Arg("port")
}

// listenerAt returns the listener that address= and port= name if it is in state s, otherwise nil.
func (ls *Listeners) listenerAt(c *admin.Call, s listener.State) *openListener {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	i := slices.IndexFunc(ls.all, func(d *openListener) bool { return d.at(c) && d.listener.State() == s })
	if i < 0 {
		return nil
	}
	return ls.all[i]
}

func (ls *Listeners) removeListener(d *openListener) error {
	if d.listener.State() == listener.Running {
		return fmt.Errorf("listener %s is running; use listener stop first", d.name)
	}
	d.close()
	if info, is := ls.opened.Load(d.name); is {
		ls.deleted.Store(info, nil)
	}
	for _, n := range []alarm.Name{alarm.CertificateReloadFailed, alarm.CertificateExpiring, alarm.CertificateExpired} {
		ls.alarms.Clear(n, d.name)
	}
	for i, x := range ls.all {
		if x == d {
			ls.all = append(ls.all[:i:i], ls.all[i+1:]...)
		}
	}
	return nil
}

// endConnections disconnects all clients of one listener.
func (ls *Listeners) endConnections(name string) {
	now := time.Now()
	ls.server.Registry.Each(func(c *registry.Client) bool {
		if i, ok := c.Info(false); ok && i.Online && i.Client.Through().Name == name {
			ls.server.Registry.Disconnect(now, c.Key(), mqtt.AdministrativeAction, false)
		}
		return true
	})
}

// addressesCommand returns the command listener addresses. It uses the counts that limit the
// connections of an address, because there may be millions of clients.
func (ls *Listeners) addressesCommand() admin.Command {
	return admin.Command{
		Path: "listener addresses", Columns: addressColumns, Scope: admin.ScopeAll,
		Doc: `Show how many clients are connected from each address

Each node counts its own clients. The addresses with the most clients come first. Clients of
Unix sockets have no address.`,
		Flags: []admin.Flag{{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows (default 100, 0 = all)"}},
		Run:   func(_ context.Context, c *admin.Call) (admin.Result, error) { return ls.listenerAddresses(c) },
	}
}

var addressColumns = []string{"peer_host", "clients"}

// listenerAddresses returns the addresses with the most clients.
func (ls *Listeners) listenerAddresses(c *admin.Call) (admin.Result, error) {
	limit, err := c.Int("limit", query.DefaultLimit, 0)
	if err != nil {
		return nil, err
	}
	counts := ls.limits.ByIP()
	list := slices.SortedFunc(maps.Keys(counts), func(a, b netip.Addr) int {
		return cmp.Or(counts[b]-counts[a], a.Compare(b))
	})
	order := &admin.Order{Down: []bool{true, false}, Limit: limit, Total: len(list)}
	t := admin.Table{Columns: addressColumns, Order: order}
	for i, ip := range list {
		if limit > 0 && i == limit {
			break
		}
		t.Rows = append(t.Rows, []any{ip.String(), counts[ip]})
		order.Keys = append(order.Keys, []any{int64(counts[ip]), ip.String()})
	}
	return t, nil
}
