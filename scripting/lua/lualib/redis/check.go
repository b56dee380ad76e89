package redis

import (
	"slices"
	"strings"

	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Warnings names the calls of redis.cmd that will raise an error, and those for which the source does not tell. programs
// are a script and its modules.
func (d *Database) Warnings(programs ...*sandbox.Program) (list []conf.Problem) {
	const separately = `pass each value as a further argument, as in redis.cmd(pool, "SET", key, value)`
	splits := d.config.Load().Split
	var commands []sandbox.Argument
	for _, p := range programs {
		splits = splits || p.Names("vernemq") // the value of the global compatibility
		commands = append(commands, p.Arguments("redis.cmd", 1)...)
	}
	for _, a := range commands {
		w := conf.Problem{File: a.File, Line: a.Line, Severity: conf.Warning}
		name, _, spaced := strings.Cut(strings.TrimSpace(a.Text), " ")
		switch _, err := split(a.Text, a.Literal, a.More); {
		case slices.Contains(stateful, strings.ToLower(name)):
			w.Text = "the Redis command " + name + " changes a connection that scripts share, so the call fails"
			w.Remedy = "give the database and the login to redis.ensure_pool, and use EVAL for a transaction"
		case err != nil && spaced && !splits:
			w.Text = "the Redis command is built at run time and has several arguments, so the call fails"
			w.Remedy = separately + ", or set script.redis.split_commands = on"
		case strings.Contains(name, sandbox.Unknown) && !spaced && !a.More:
			w.Text = "the Redis command is not known before run time; the call fails if it has several arguments from a source such as string.gsub, or is one such as SELECT"
			w.Remedy = separately
		default:
			continue
		}
		list = append(list, w)
	}
	return list
}
