package doctor

import (
	"context"
	"fmt"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/conf"
)

// Plugin returns the plugin doctor.
func Plugin() broker.Plugin { return plugin{} }

type plugin struct{}

func (plugin) Name() string                              { return "doctor" }
func (plugin) Start(context.Context, *broker.Host) error { return nil }
func (plugin) Stop(context.Context) error                { return nil }

func (plugin) Subcommands() []broker.Subcommand {
	return []broker.Subcommand{{Name: "doctor", Summary: "Diagnose problems and suggest fixes", Configured: true, Run: runOffline}}
}

// runOffline implements lunemq doctor, which needs no running broker.
func runOffline(ctx context.Context, p *broker.Process) int {
	if errs, _, _ := conf.Report(p.Stdout, p.Config.Problems); errs > 0 {
		fmt.Fprintln(p.Stdout, "fix the configuration first")
		return 1
	}
	t := diagnose.Table(examine(ctx, p.Program, p.Config))
	t.Note = "lunemq-admin doctor also shows the alarms of the running broker"
	_ = admin.WriteText(p.Stdout, t, admin.Screen{})
	if t.Failed {
		return 1
	}
	return 0
}

// Commands returns lunemq-admin doctor, which also reports the alarms of all nodes.
func (plugin) Commands(host *broker.Host) []admin.Command {
	return []admin.Command{{
		Path: "doctor", Columns: diagnose.Columns, Settings: true,
		Doc: `Diagnose problems and suggest fixes

Checks files and permissions, certificates, the clock, kernel limits, disk space and speed,
replicas, plugins and scripts that are never reached, scripts that have granted requests on this
node, unreachable servers, exporter targets, and alarms, including those about other nodes.`,
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			found := examine(ctx, host.Program(), host.Config())
			alarms, err := activeAlarms(ctx, c)
			return diagnose.Table(append(found, alarms...)), err
		},
	}}
}

// activeAlarms returns the alarms of all nodes as findings.
func activeAlarms(ctx context.Context, c *admin.Call) (out []diagnose.Finding, err error) {
	replies, err := c.On(ctx, c.Nodes(), "alarm", "show")
	for _, r := range replies {
		if t, ok := r.Result.(admin.Table); ok {
			out = append(out, diagnose.Alarms(r.Node, t)...)
		}
		if r.Err != nil {
			out = append(out, diagnose.Finding{Check: "alarms", What: r.Node, State: diagnose.Bad, Text: r.Err.Error(),
				Remedy: "start the node, or repair the network to it"})
		}
	}
	if len(out) == 0 {
		out = []diagnose.Finding{{Check: "alarms", State: diagnose.Good, Text: "none"}}
	}
	return out, err
}
