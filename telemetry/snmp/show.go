package snmp

import (
	"context"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/snmp/agent"
)

// showCommand returns the command snmp show.
func (p *plugin) showCommand() admin.Command {
	columns := []string{"state", "address", "requests", "responses", "refused", "reasons"}
	return admin.Command{
		Path: "snmp show", Columns: columns, Scope: admin.ScopeAllByDefault,
		Doc: "Show whether the SNMP agent listens, and how many requests it has answered and refused\n\n" +
			"The state is listening or off. exporter show has the targets of notifications.",
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			t, a := admin.Table{Columns: columns}, p.agent.Load()
			if a == nil {
				return t, nil
			}
			state, stats := "off", a.Stats()
			var addresses []string
			for _, at := range a.Addresses() {
				state, addresses = "listening", append(addresses, at.String())
			}
			refused, reasons := refusals(stats)
			t.Rows = [][]any{{state, strings.Join(addresses, ", "), int64(stats.InPackets), int64(stats.OutPackets), refused, reasons}}
			return t, nil
		},
	}
}

// refusals returns the number of requests that the agent has refused, and a line for each reason.
func refusals(s agent.Stats) (total int64, reasons admin.Lines) {
	for _, x := range []struct {
		count  uint64
		reason string
	}{
		{s.UnlistedSources, "source address not allowed"}, {s.BadVersions, "SNMP version disabled"},
		{s.BadCommunityNames, "unknown community"}, {s.BadCommunityUses, "attempt to write"}, {s.UnknownUserNames, "unknown user"},
		{s.UnsupportedSecLevels, "wrong security level"}, {s.WrongDigests, "wrong authentication passphrase"},
		{s.DecryptionErrors, "wrong encryption passphrase"}, {s.RateLimited, "too many requests"}, {s.ParseErrors, "not SNMP"},
	} {
		total += int64(x.count)
		if x.count > 0 {
			reasons = append(reasons, fmt.Sprintf("%s: %d", x.reason, x.count))
		}
	}
	return total, reasons
}
