package logging

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/logs"
)

var tailColumns = []string{"time", "level", "component", "message", "details"}

// tailCommand returns the command log tail.
func (l *Log) tailCommand() admin.Command {
	return admin.Command{
		Path: "log tail", Columns: tailColumns, Timeline: "time", Scope: admin.ScopeAllByDefault,
		Settings:    true, // lines may quote the URLs of settings
		ViewOptions: []admin.Option{{Name: "no-scripts", Value: "true", Set: true}},
		Doc: fmt.Sprintf("Show recent log lines\n\nEach node keeps its last %d warnings and errors, and as many other lines, in memory until it\n"+
			"restarts. Lines below the log level are not kept, see log level.", logs.TailEvents),
		Flags: []admin.Flag{
			{Name: "level", Kind: admin.FlagValue, Doc: "only lines of at least this level, such as warning"},
			{Name: "component", Kind: admin.FlagValue, Doc: "only lines of this component; log level lists them"},
			{Name: "search", Kind: admin.FlagValue, Doc: "only lines that contain this text, ignoring case"},
			{Name: "no-scripts", Doc: "omit the lines of scripts and about them; always on for API keys with the scope view"},
			{Name: "limit", Short: "l", Kind: admin.FlagValue, Doc: "show at most this many lines of each node (default 100; 0 = all)"},
		},
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return l.tail(c) },
	}
}

func (l *Log) tail(c *admin.Call) (admin.Result, error) {
	limit, err := c.Int("limit", 100, 0)
	if err != nil {
		return nil, err
	}
	unwanted, err := tailFilter(c)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
	}
	events := slices.DeleteFunc(l.Tail(), unwanted)
	if limit > 0 {
		events = events[max(0, len(events)-limit):]
	}
	t := admin.Table{Columns: tailColumns}
	for _, e := range events {
		t.Rows = append(t.Rows, []any{e.Time, logs.LevelName(e.Level), e.Area, e.Message, e.Details})
	}
	return t, nil
}

// tailFilter returns a function that reports whether the flags of log tail exclude an event.
func tailFilter(c *admin.Call) (unwanted func(logs.Event) bool, err error) {
	least := slog.LevelDebug
	if name, given := c.Flag("level"); given {
		if least, err = logs.ParseLevel(name); err != nil {
			return nil, err
		}
	}
	area, _ := c.Flag("component")
	if area != "" && !slices.ContainsFunc(logs.Areas, func(a logs.Area) bool { return a.Name == area }) {
		return nil, fmt.Errorf("unknown component %q; log show config lists all", area)
	}
	search, _ := c.Flag("search")
	search = strings.ToLower(search)
	noScripts := c.Bool("no-scripts", false)
	return func(e logs.Event) bool {
		// The search must not find what the HTTP API hides.
		return e.Level < least || noScripts && e.Script || area != "" && e.Area != area ||
			search != "" && !strings.Contains(strings.ToLower(value.HideURLSecrets(e.Message+" "+e.Details)), search)
	}, nil
}
