package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// deployCommands returns the commands that show, check and replace scripts.
func deployCommands(running func() (*Engine, error)) []admin.Command {
	path := admin.Arg{Name: "path", Doc: "name of the script as script show prints it, or that of a new one; a module is in a subdirectory: lib/util.lua; a schema or public key ends with " + strings.Join(dataExtensions, ", "), Required: true}
	text := admin.Arg{Name: "source", Doc: "text of the script; lunemq-admin reads it from a file: source=@FILE", Required: true, Secret: true}
	type run = func(context.Context, *admin.Call) (admin.Result, error)
	with := func(f func(e *Engine, c *admin.Call) (string, error)) run {
		return func(_ context.Context, c *admin.Call) (admin.Result, error) {
			e, err := running()
			if err != nil {
				return nil, err
			}
			out, err := f(e, c)
			if err != nil {
				return nil, err
			}
			return admin.Text(out), nil
		}
	}
	deployLocal := with(func(e *Engine, c *admin.Call) (string, error) {
		source, err := DecodeSource(c.Arg("path"), c.Arg("source"))
		if err != nil {
			return "", err
		}
		changed, err := e.Deploy(c.Arg("path"), source, baseHashes(c)...)
		if !changed {
			return unchanged, err
		}
		return "deployed", err
	})
	deploy := deployCommand(path, text, deployLocal)
	return append(versionCommands(running, deploy), []admin.Command{
		{
			Path: "script source", Doc: "Print a script\n\nA WebAssembly module is printed in base64.", Args: []admin.Arg{path}, Scope: admin.ScopeSelected,
			Flags: []admin.Flag{{Name: "before", Kind: admin.FlagBool, Doc: "the version that script revert would restore"},
				{Name: "version", Kind: admin.FlagValue, Doc: "the version with this hash, as script history prints it"}},
			Changes: true, Secret: true, // scripts hold passwords of databases
			Run: with(func(e *Engine, c *admin.Call) (string, error) {
				if hash, given := c.Flag("version"); given {
					return e.Version(c.Arg("path"), hash)
				}
				return e.Source(c.Arg("path"), c.Bool("before", false))
			}),
		},
		{
			Path: "script check", Args: []admin.Arg{path, text}, Scope: admin.ScopeSelected, Changes: true,
			Doc:   "Check whether a script loads, and list its hooks\n\nIt is loaded as by script reload, but not activated.",
			Flags: []admin.Flag{{Name: "syntax", Kind: admin.FlagBool, Doc: "only check the syntax, without running the script"}, ifHashFlag},
			Run: with(func(e *Engine, c *admin.Call) (string, error) {
				source, err := DecodeSource(c.Arg("path"), c.Arg("source"))
				if err != nil {
					return "", err
				}
				if c.Bool("syntax", false) {
					return "syntax is valid", checkSyntax(c.Arg("path"), source)
				}
				if bases := baseHashes(c); bases != nil {
					_, current, err := e.File(c.Arg("path"))
					err = cmp.Or(err, checkBase(c.Arg("path"), current, []byte(source), bases))
					if err != nil {
						return "", err
					}
				}
				hooks, unknown, err := e.Try(c.Arg("path"), source)
				return describeHooks(hooks, unknown), err
			}),
		},
		deploy,
		{
			Path: "script undeploy", Doc: "Remove the file of a script, module, schema or key\n\nscript revert restores it. A file that a script needs cannot be removed.", Args: []admin.Arg{path}, Scope: admin.ScopeSelected, Changes: true,
			Run: with(func(e *Engine, c *admin.Call) (string, error) {
				name, text, err := e.File(c.Arg("path"))
				if err != nil || text == nil {
					return unchanged, err
				}
				return "removed", e.Undeploy(name)
			}),
		},
		{
			Path: "script revert", Doc: "Restore the version of a script from before the last script deploy\n\nA second call undoes the first.", Args: []admin.Arg{path}, Scope: admin.ScopeSelected, Changes: true,
			Run: with(func(e *Engine, c *admin.Call) (string, error) { return "returned", e.Revert(c.Arg("path")) }),
		},
	}...)
}

// deployCommand returns the command "script deploy". deployLocal deploys on this node.
func deployCommand(path, text admin.Arg, deployLocal func(context.Context, *admin.Call) (admin.Result, error)) admin.Command {
	return admin.Command{
		Path: "script deploy", Args: []admin.Arg{path, text}, Changes: true, Columns: []string{"node", "result"},
		Doc: "Replace a script, module, schema or key, or create a new one\n\nOnly this node gets it, unless --all or --node is given. With --all, all nodes check it\n" +
			"first: if one refuses it, no node deploys it. Nodes that do not answer are listed and\n" +
			"receive it when they are back. script revert restores the previous version. With\n" +
			"--if-hash it refuses to overwrite a version that you have not seen.",
		Flags: []admin.Flag{{Name: "node", Kind: admin.FlagValue, Doc: "on this node of the cluster"}, {Name: "all", Kind: admin.FlagBool, Doc: "on all nodes of the cluster"}, ifHashFlag},
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			node, given := c.Flag("node")
			switch all := c.Nodes(); {
			case c.Command.Share != nil && (c.Bool("all", false) || c.Standalone() && !given):
				return deployShared(ctx, c, deployLocal)
			case c.Bool("all", false):
				return deployOn(ctx, c, all)
			case !given:
				return deployLocal(ctx, c)
			case !slices.Contains(all, node):
				return nil, fmt.Errorf("%w: unknown node %q%s", admin.ErrUsage, node, admin.Suggest(node, all))
			}
			return deployOn(ctx, c, []string{node})
		},
	}
}

// deployShared deploys a script on all nodes through admin.Command.Share.
func deployShared(ctx context.Context, c *admin.Call, deployLocal admin.RunFunc) (admin.Result, error) {
	var res admin.Result
	var failed error
	var replies []admin.Reply
	recorded, err := c.Command.Share(ctx, c, func() []admin.Reply {
		if c.Standalone() {
			res, failed = deployLocal(ctx, c)
			replies = []admin.Reply{{Node: c.LocalNode(), Result: res, Err: failed}}
		} else {
			replies, failed = deployToNodes(ctx, c, c.Nodes())
		}
		return replies
	})
	switch {
	case err != nil || failed != nil:
		return nil, errors.Join(failed, err)
	case !c.Bool("all", false):
		return res, nil
	}
	if !recorded {
		return deployTable(replies), nil
	}
	for i := range replies {
		replies[i].Later()
	}
	t := deployTable(replies)
	t.Note = "" // there is no need to deploy it again
	return t, nil
}

// unchanged is the result of a node that has the same script already.
const unchanged = "unchanged"

func describeHooks(hooks, unknown []string) string {
	text := "valid, without hooks"
	if len(hooks) > 0 {
		text = "valid: " + strings.Join(hooks, " ")
	}
	for _, name := range unknown {
		text += "\nunknown hook " + name + ": its function is never called"
	}
	return text
}

// deployOn deploys a script on some nodes, and returns the table of their answers.
func deployOn(ctx context.Context, c *admin.Call, nodes []string) (admin.Result, error) {
	replies, err := deployToNodes(ctx, c, nodes)
	if err != nil {
		return nil, err
	}
	return deployTable(replies), nil
}

// deployToNodes deploys a script on all nodes that answer. If one of them refuses it, none keeps it.
func deployToNodes(ctx context.Context, c *admin.Call, nodes []string) ([]admin.Reply, error) {
	path, text := "path="+c.Arg("path"), "source="+c.Arg("source")
	args := []string{path, text}
	if bases, given := c.Flag(ifHashFlag.Name); given {
		args = append(args, "--"+ifHashFlag.Name+"="+bases)
	}
	checked, err := c.On(ctx, nodes, append([]string{"script", "check"}, args...)...)
	if err != nil {
		return nil, err
	}
	up, bad := splitReplies(checked)
	if bad != nil {
		return nil, fmt.Errorf("not deployed anywhere: %w", bad)
	}
	done, err := c.On(ctx, up, append([]string{"script", "deploy"}, args...)...)
	if err != nil {
		return nil, err
	}
	if _, bad := splitReplies(done); bad != nil {
		var changed []string
		for _, r := range done {
			if r.Err == nil && r.Result != admin.Text(unchanged) {
				changed = append(changed, r.Node)
			}
		}
		back, _ := c.On(ctx, changed, "script", "revert", path)
		_, stuck := splitReplies(back)
		return nil, fmt.Errorf("not deployed; the previous version is active again: %w", errors.Join(bad, stuck))
	}
	return append(done, slices.DeleteFunc(checked, func(r admin.Reply) bool { return !r.NoAnswer })...), nil
}

func deployTable(replies []admin.Reply) admin.Table {
	t := admin.Table{Columns: []string{"node", "result"}}
	for _, r := range replies {
		switch text, ok := r.Result.(admin.Text); {
		case r.Err != nil:
			t.Failed, t.Rows = true, append(t.Rows, []any{r.Node, r.Err.Error()})
		case ok:
			t.Rows = append(t.Rows, []any{r.Node, string(text)})
		default: // an older release has answered for a node that has failed over
			t.Failed, t.Rows = true, append(t.Rows, []any{r.Node, "not deployed: its machine did not run the command"})
		}
	}
	if t.Failed {
		t.Note = "deploy it again when all nodes answer; until then script show lists the difference"
	}
	return t
}

// splitReplies returns the nodes that have succeeded, and the errors of those that have refused. It omits
// nodes that have not answered.
func splitReplies(list []admin.Reply) (done []string, refused error) {
	for _, r := range list {
		switch {
		case r.Err == nil:
			done = append(done, r.Node)
		case !r.NoAnswer:
			refused = errors.Join(refused, r.Err)
		}
	}
	return done, refused
}

// noteDifferences adds a note to the table of script show for scripts that differ between nodes.
func noteDifferences(t *admin.Table, nodes []string) {
	node, script, hash := slices.Index(t.Columns, "node"), slices.Index(t.Columns, "path"), slices.Index(t.Columns, "hash")
	if node < 0 || script < 0 || hash < 0 {
		return
	}
	found := map[string]map[string]string{} // hashes by script and node
	var names []string
	for _, row := range t.Rows {
		n, s := fmt.Sprint(row[node]), fmt.Sprint(row[script])
		if found[s] == nil {
			found[s], names = map[string]string{}, append(names, s)
		}
		found[s][n] = fmt.Sprint(row[hash])
	}
	for _, s := range names {
		var parts []string
		same := true
		for _, n := range nodes {
			h, there := found[s][n]
			if !there {
				h = "missing"
			}
			same = same && h == found[s][nodes[0]]
			parts = append(parts, n+" "+h)
		}
		if !same {
			t.Note = strings.TrimPrefix(t.Note+"\n"+s+" differs: "+strings.Join(parts, ", "), "\n")
		}
	}
}
