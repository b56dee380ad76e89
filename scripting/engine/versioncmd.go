package engine

import (
	"context"
	"errors"
	"maps"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// ifHashFlag makes a deployment a compare-and-swap.
var ifHashFlag = admin.Flag{Name: "if-hash", Kind: admin.FlagValue,
	Doc: "refuse unless the file has one of these hashes, separated by commas, as script files prints them; " + noHash + " = it does not exist"}

// baseHashes returns the values of --if-hash, nil if it was not given. An empty value matches no file: it is usually an unset
// shell variable, which must not turn the check off.
func baseHashes(c *admin.Call) []string {
	if value, given := c.Flag(ifHashFlag.Name); given && value == "" {
		return []string{`""`}
	}
	return c.List(ifHashFlag.Name)
}

// versionCommands returns the commands that list files and their versions, restore a version, and disable or enable a file.
// deploy is the command "script deploy".
func versionCommands(running func() (*Engine, error), deploy admin.Command) []admin.Command {
	path := deploy.Args[0]
	with := func(f func(context.Context, *Engine, *admin.Call) (admin.Result, error)) admin.RunFunc {
		return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			e, err := running()
			if err != nil {
				return nil, err
			}
			return f(ctx, e, c)
		}
	}
	setDisabled := func(disabled bool, done admin.Text) admin.RunFunc {
		return with(func(_ context.Context, e *Engine, c *admin.Call) (admin.Result, error) {
			if _, text, err := e.File(c.Arg("path")); err != nil {
				return nil, err
			} else if text == nil {
				return nil, errUnknown(c.Arg("path"))
			}
			switch changed, err := e.SetDisabled(c.Arg("path"), disabled); {
			case err != nil:
				return nil, err
			case !changed:
				return admin.Text(unchanged), nil
			}
			return done, nil
		})
	}
	return []admin.Command{
		{
			Path: "script files", Scope: admin.ScopeAll, Columns: fileColumns, Args: []admin.Arg{{Name: "path", Doc: "only this file"}},
			Doc: "List the files of scripts, modules, schemas and keys\n\nThe hash is that of the file, whether it is active or not. A deleted file that has a\n" +
				"history is listed as absent.",
			Run: with(func(_ context.Context, e *Engine, c *admin.Call) (admin.Result, error) {
				return e.showFiles(c.Arg("path")), nil
			}),
		},
		{
			Path: "script history", Scope: admin.ScopeSelected, Columns: historyColumns, Args: []admin.Arg{path},
			Doc: "List the versions of a script, module, schema or key, the newest first\n\nEach node keeps the last 20 versions that were deployed or replaced by a deployment.\n" +
				"script source --version prints one, and script rollback restores one.",
			Run: with(func(_ context.Context, e *Engine, c *admin.Call) (admin.Result, error) {
				return e.showHistory(c.Arg("path"))
			}),
		},
		{
			Path: "script rollback", Changes: true, Columns: deploy.Columns, Flags: deploy.Flags,
			Args: []admin.Arg{path, {Name: "version", Doc: "hash of the version, as script history prints it", Required: true}},
			Doc:  "Deploy an earlier version of a script, module, schema or key\n\nThe version is taken from the history of this node, or else of another one, and deployed\nas by script deploy.",
			Run: with(func(ctx context.Context, e *Engine, c *admin.Call) (admin.Result, error) {
				text, err := e.findVersion(ctx, c)
				if err != nil {
					return nil, err
				}
				withSource := *c
				withSource.Args = maps.Clone(c.Args)
				withSource.Args["source"] = text
				return deploy.Run(ctx, &withSource)
			}),
		},
		{
			Path: "script disable", Scope: admin.ScopeSelected, Changes: true, Args: []admin.Arg{path}, Run: setDisabled(true, "disabled"),
			Doc: "Disable a script or module, and keep its file\n\nIt stays disabled after a restart and after script deploy. A file that a script needs\ncannot be disabled.",
		},
		{
			Path: "script enable", Scope: admin.ScopeSelected, Changes: true, Args: []admin.Arg{path}, Run: setDisabled(false, "enabled"),
			Doc: "Enable a script or module that was disabled\n\nA script that fails to load stays disabled.",
		},
		{
			Path: "script lint", Secret: true, Columns: lintColumns, Args: deploy.Args,
			Doc: "List the syntax errors of a script, and its calls of unavailable functions\n\nThe script is not run.",
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				text, err := DecodeSource(c.Arg("path"), c.Arg("source"))
				if err != nil {
					return nil, err
				}
				return lint(c.Arg("path"), text), nil
			},
		},
	}
}

// lintColumns has the columns of "script lint".
var lintColumns = []string{"line", "severity", "problem"}

func lint(name, text string) admin.Table {
	t := admin.Table{Columns: lintColumns}
	var err error
	var program *sandbox.Program
	if isData(name) || isWasm(name) {
		err = checkSyntax(name, text)
	} else if program, err = sandbox.Compile(name, text); err == nil {
		for _, c := range program.Missing {
			t.Rows = append(t.Rows, []any{c.Line, "warning", c.Function + " is not available to scripts; " + c.Remedy})
		}
	}
	t.Failed = err != nil
	if t.Failed {
		var line any
		if syntax, ok := errors.AsType[*sandbox.SyntaxError](err); ok {
			line = syntax.Line
		}
		t.Rows = append(t.Rows, []any{line, "error", err.Error()})
	}
	return t
}

// findVersion returns the text of the version that a call of script rollback names, from any node that has it.
func (e *Engine) findVersion(ctx context.Context, c *admin.Call) (string, error) {
	text, missing := e.Version(c.Arg("path"), c.Arg("version"))
	if missing == nil || len(c.Others()) == 0 {
		return text, missing
	}
	replies, err := c.On(ctx, c.Others(), "script", "source", "path="+c.Arg("path"), "--version="+c.Arg("version"))
	if err != nil {
		return "", err
	}
	for _, r := range replies {
		if found, ok := r.Result.(admin.Text); ok && r.Err == nil {
			return string(found), nil
		}
	}
	return "", missing
}
