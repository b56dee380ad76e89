package dashboard

import (
	"context"
	"fmt"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/docs"
)

// Commands implements broker.CommandProvider.
func (*plugin) Commands(*broker.Host) []admin.Command {
	return []admin.Command{{
		Path: "alarm runbook", Words: "ALARM", Run: runbook,
		Doc: "Show the runbook of an alarm\n\nA runbook says what the alarm means, what it costs, and how to diagnose and fix it. The text is\n" +
			"Markdown, and belongs to the version of this node.",
	}}
}

func runbook(_ context.Context, c *admin.Call) (admin.Result, error) {
	if len(c.Words) != 1 {
		return nil, fmt.Errorf("%w: alarm runbook needs the name of one alarm, such as disk_low", admin.ErrUsage)
	}
	text := docs.Runbook(c.Words[0])
	if text == "" {
		return nil, fmt.Errorf("there is no runbook for %.100q; help alarm show lists all alarms", c.Words[0])
	}
	return admin.Text(text), nil
}
