package scripting

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/scripting/engine"
)

// deployedCollection has the scripts and modules that were deployed with --all, or to a standalone broker, by name.
const deployedCollection = "scripts"

// deployment is a record of deployedCollection.
type deployment struct {
	Text []byte    `json:"text,omitempty"` // empty = the file was removed
	At   time.Time `json:"at"`             // tells repetitions apart
	// Remote is set if the command came over an HTTP listener, see broker.Host.GuardLoginHook.
	Remote bool `json:"remote,omitempty"`
	// Disabled is set after script disable.
	Disabled bool `json:"disabled,omitempty"`
}

// share returns the admin.Command.Share of the commands that change a script's file. It records the file as the command
// has left it on this node.
func (p *plugin) share(host *broker.Host) admin.ShareFunc {
	return func(ctx context.Context, c *admin.Call, run func() []admin.Reply) (recorded bool, err error) {
		var name string
		var text []byte
		var disabled bool
		var readErr error
		runAndRead := func() []admin.Reply {
			replies := run()
			if e := p.engine.Load(); e != nil && len(replies) > 0 && replies[0].Err == nil {
				name, text, readErr = e.File(c.Arg("path"))
				disabled = e.Disabled(c.Arg("path"))
			}
			return replies
		}
		err = host.Share(ctx, c, deployedCollection, runAndRead, func(tx *shared.Tx, _ []admin.Reply) error {
			if recorded = name != "" && readErr == nil; recorded {
				value, _ := json.Marshal(deployment{text, time.Now(), c.From.IsValid(), disabled}) // it always encodes
				tx.Put(name, string(value))
			}
			return readErr
		})
		return recorded, err
	}
}

// applyDeployments returns the broker.Applier of deployedCollection.
func applyDeployments(host *broker.Host, e *engine.Engine) broker.Applier {
	write := func(name string, d deployment) error {
		if _, now, err := e.File(name); err == nil && string(now) == string(d.Text) {
			return nil
		}
		if len(d.Text) == 0 {
			return e.Undeploy(name)
		}
		if d.Remote {
			if why := host.GuardLoginHook(new(admin.Call)); why != "" {
				return errors.New("it was deployed with an API key, and " + why + "; deploy it with lunemq-admin on a node")
			}
		}
		_, err := e.Deploy(name, string(d.Text))
		return err
	}
	apply := func(name, value string) error {
		var d deployment
		if err := json.Unmarshal([]byte(value), &d); err != nil {
			return err
		}
		if d.Disabled { // first, so that the new text is never active
			if _, err := e.SetDisabled(name, true); err != nil {
				return err
			}
		}
		if err := write(name, d); err != nil {
			return err
		}
		_, err := e.SetDisabled(name, d.Disabled)
		return err
	}
	return func(records map[string]string) map[string]error {
		defer host.AwaitHooks()
		// A script may need a module that comes later, so the failed ones are tried again while others succeed.
		for names := slices.Sorted(maps.Keys(records)); ; {
			failed := map[string]error{}
			for _, name := range names {
				if err := apply(name, records[name]); err != nil {
					failed[name] = err
				}
			}
			if len(failed) == len(names) {
				return failed
			}
			names = slices.Sorted(maps.Keys(failed))
		}
	}
}

// forgetCommand returns the command that deletes the record of a deployed script.
func forgetCommand(host *broker.Host) admin.Command {
	return admin.Command{
		Path: "script forget", Changes: true,
		Doc: "Delete the shared record of a deployed script or module\n\nThe files stay as they are. Nodes that join or return no longer receive it, and backups\n" +
			"no longer contain it. Use this when other tools manage the file from now on.",
		Args: []admin.Arg{{Name: "path", Doc: "name of the script or module, as it was deployed", Required: true}},
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			receipt, err := host.Shared(deployedCollection).Update(ctx, func(tx *shared.Tx) error {
				if _, ok := tx.Get(c.Arg("path")); !ok {
					return fmt.Errorf("%w: %s has no shared record", admin.ErrNotFound, c.Arg("path"))
				}
				tx.Delete(c.Arg("path"))
				return nil
			})
			if err != nil {
				return nil, err
			}
			return admin.Text(receipt.Text(string(admin.Done))), nil
		},
	}
}
