package adminserver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// LedgerCommand returns the command ledger show.
func LedgerCommand(b *core.Broker) admin.Command {
	columns := []string{"node", "pool", "resource", "used", "limit", "largest_mountpoints", "largest_holders"}
	return admin.Command{
		Path: "ledger show", Columns: columns, Scope: admin.ScopeAllByDefault, PerNode: true,
		Doc: "Show who uses the memory, disk space and slots of each pool\n\n" +
			"Memory and disk are in bytes. A pool without a limit may still be bounded by free memory or\ndisk space.",
		Args:  []admin.Arg{{Name: "pool", Doc: "only pools whose name begins with this"}},
		Flags: []admin.Flag{{Name: "top", Kind: admin.FlagValue, Doc: "number of mountpoints and holders of each pool (default 3)"}},
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			top, err := c.Int("top", 3, 1)
			if err != nil {
				return nil, err
			}
			t, n := admin.Table{Columns: columns}, b.NodeOf(ctx)
			for _, p := range n.Ledger().Pools() {
				if !strings.HasPrefix(p.Budget().Name, c.Arg("pool")) {
					continue
				}
				var limit any
				if size := p.Capacity(); size > 0 {
					limit = size
				}
				charges := p.Charges()
				t.Rows = append(t.Rows, []any{n.Name(), p.Budget().Name, string(p.Budget().Resource), p.Used(), limit,
					largestCharges(byMountpoint(charges), top, func(name string) string { return cmp.Or(name, "(default)") }),
					largestCharges(charges, top, holderName)})
			}
			return t, nil
		},
	}
}

// byMountpoint adds up the charges of the principals of each mountpoint.
func byMountpoint(charges map[mqtt.Principal]int64) map[string]int64 {
	sums := map[string]int64{}
	for who, n := range charges {
		sums[who.Identity().Mountpoint] += n
	}
	return sums
}

func holderName(who mqtt.Principal) string {
	name, mountpoint := who.String(), who.Identity().Mountpoint
	if who == ledger.Mountpoint(mountpoint) {
		name = "shared"
	}
	if mountpoint != "" {
		name += " in " + mountpoint
	}
	return name
}

// largestCharges returns a line for each of the n largest charges.
func largestCharges[K comparable](charges map[K]int64, n int, name func(K) string) admin.Lines {
	var top []K
	for key, amount := range charges {
		if i, _ := slices.BinarySearchFunc(top, amount, func(k K, amount int64) int { return cmp.Compare(amount, charges[k]) }); i < n {
			top = slices.Insert(top[:min(len(top), n-1)], i, key)
		}
	}
	lines := admin.Lines{}
	for _, key := range top {
		lines = append(lines, fmt.Sprintf("%s: %d", name(key), charges[key]))
	}
	return lines
}

// ExporterCommand returns the command exporter show.
func ExporterCommand(targets func() []metric.ExporterRow) admin.Command {
	columns := []string{"exporter", "target", "address", "state", "sent", "waiting", "dropped", "errors", "error"}
	return admin.Command{
		Path: "exporter show", Columns: columns, Scope: admin.ScopeAllByDefault, Settings: true,
		Doc: "Show the targets that metrics and alarms are sent to\n\n" +
			"sent, waiting and dropped count points for Graphite, and notifications for SNMP. error says\n" +
			"why a target is down. SNMP traps are not acknowledged, so their target is up as long as they\n" +
			"can be sent. snmp show has the requests to the SNMP agent.",
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			t := admin.Table{Columns: columns}
			for _, x := range targets() {
				t.Rows = append(t.Rows, []any{x.Kind, x.Name, x.Address, x.State, x.Sent, x.Waiting, x.Dropped, x.Errors, x.Error})
			}
			return t, nil
		},
	}
}
