package graphite

import (
	"context"
	"os"
	"strings"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Plugin returns the plugin graphite, which sends the metrics to the targets of its settings.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host   *broker.Host
	sender atomic.Pointer[Sender] // nil before Start
}

func (*plugin) Name() string    { return "graphite" }
func (*plugin) Settings() []any { return []any{&Config{}} }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	p.host = host
	p.sender.Store(Start(conf.Section[Config](host.Config()), Deps{Node: shortName(host.NodeName()), Snapshots: host.Catalogue, Log: host.Log,
		Buckets: broker.Core(host.Config()).Compatibility == "vernemq"}))
	return nil
}

// shortName returns a name for a node that differs between machines, even if they all have the default nodename.
func shortName(nodename string) string {
	short := strings.TrimPrefix(nodename, "lunemq@")
	if host, err := os.Hostname(); short == "127.0.0.1" && err == nil {
		return host
	}
	return short
}

func (p *plugin) Reload(context.Context) error {
	p.sender.Load().Configure(conf.Section[Config](p.host.Config()))
	return nil
}

func (p *plugin) Stop(context.Context) error {
	p.sender.Load().Close()
	return nil
}

func (p *plugin) Targets() (list []metric.ExporterRow) {
	sender := p.sender.Load()
	if sender == nil {
		return nil
	}
	for _, x := range sender.Stats() {
		row := metric.ExporterRow{Kind: "graphite", Name: x.Target, Address: x.Address, State: "up", Sent: x.Sent, Dropped: x.Dropped,
			Errors: x.Errors, Waiting: x.Waiting}
		if !x.Connected {
			row.State, row.Error = "down", x.LastError
		}
		list = append(list, row)
	}
	return list
}

func (p *plugin) Examine(context.Context, *conf.Result) (list []diagnose.Finding) {
	for _, x := range p.Targets() {
		list = append(list, diagnose.CheckExporter(x, "start the receiver or fix its address; it is not receiving metrics"))
	}
	return list
}
