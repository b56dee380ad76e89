package archive

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/spool"
)

// Plugin returns the plugin archive, which appends to a file.
func Plugin(file string) broker.Plugin { return &plugin{file} }

type plugin struct{ file string }

func (*plugin) Name() string               { return "archive" }
func (*plugin) Stop(context.Context) error { return nil }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	return host.Consume(spool.Config{Name: "archive", Filters: []string{"sensors/#"}}, p.write)
}

func (p *plugin) write(_ context.Context, batch []spool.Entry, reject func(spool.Entry, string)) error {
	var lines []byte
	for _, e := range batch {
		line, err := json.Marshal(map[string]any{"id": e.ID.String(), "topic": e.Message.Topic, "value": json.RawMessage(e.Message.Payload)})
		if err != nil {
			reject(e, "the payload is not JSON") // the message is at fault: it becomes a dead letter
			continue
		}
		lines = append(append(lines, line...), '\n')
	}
	f, err := os.OpenFile(p.file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err // the target is at fault: the batch is retried
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Sync(), f.Close())
}
