package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Database implements lualib.Database. Safe for concurrent use.
type Database struct {
	config lualib.Settings[Config]
	pools  lualib.Pools[options, client]
}

// New returns the driver.
func New(c *Config) *Database {
	d := new(Database)
	d.config.Store(c)
	return d
}

type options struct {
	host, user, password string
	port, database, size int
}

// client is a connection pool.
type client struct{ *redis.Pool }

// Close closes the pool.
func (c client) Close() { _ = c.Pool.Close() }

// do executes a command.
func (c client) do(ctx context.Context, args []any) (any, error) {
	conn, err := c.GetContext(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // returns it to the pool
	return redis.DoContext(conn, ctx, args[0].(string), args[1:]...)
}

// Update implements lualib.Database.
func (d *Database) Update(next lualib.Database) (changed bool) {
	return d.config.Update(&next.(*Database).config)
}

// Close implements lualib.Database.
func (d *Database) Close() { d.pools.Close() }

// Functions implements lualib.Database.
func (d *Database) Functions(s *sandbox.State) map[string]lua.LGFunction {
	return map[string]lua.LGFunction{
		"ensure_pool": func(L *lua.LState) int { return d.ensure(L, s) },
		"cmd":         func(L *lua.LState) int { return d.cmd(L, s) },
	}
}

func (d *Database) ensure(L *lua.LState, s *sandbox.State) int {
	o, c := lualib.ReadOptions(L, s, "redis.ensure_pool"), d.config.Load()
	name, size := o.Pool("pool_redis", c.PoolSize)
	want := options{
		host: o.Server("host", c.Host), port: o.Port(c.Port), user: o.String("user", c.User),
		password: o.Password(c.Password), database: o.Int("database", c.Database, 0, 1000000), size: size,
	}
	o.Done()
	if err := d.pools.Ensure(name, size, want, open); err != nil {
		L.RaiseError("redis.ensure_pool: %s", err.Error())
	}
	L.Push(lua.LTrue)
	return 1
}

func open(o options) (client, error) {
	dialer := new(lualib.Dialer) // one for the pool, because it holds the back-off state
	dial := func(ctx context.Context) (redis.Conn, error) {
		socket := &lualib.MeteredConn{Cost: new(replyCost).of}
		c, err := redis.DialContext(ctx, "tcp", net.JoinHostPort(o.host, strconv.Itoa(o.port)),
			redis.DialContextFunc(func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
				socket.Conn, err = dialer.DialContext(ctx, network, addr)
				return socket, err
			}),
			redis.DialUsername(o.user), redis.DialPassword(o.password), redis.DialDatabase(o.database))
		if err != nil {
			return nil, err
		}
		return meteredConn{c.(redis.ConnWithContext), socket}, nil
	}
	return client{&redis.Pool{DialContext: dial, TestOnBorrowContext: check,
		MaxActive: o.size, MaxIdle: o.size, Wait: true}}, nil
}

// check finds connections that the server has closed.
func check(ctx context.Context, c redis.Conn, used time.Time) error {
	if time.Since(used) < time.Second {
		return nil
	}
	_, err := redis.DoContext(c, ctx, "PING")
	return err
}

// stateful has commands that change the state of a connection, which other calls use too.
var stateful = []string{"auth", "client", "discard", "exec", "hello", "monitor", "multi", "psubscribe", "psync", "punsubscribe", "quit", "reset",
	"select", "ssubscribe", "subscribe", "sunsubscribe", "sync", "unsubscribe", "unwatch", "watch"}

// unary has commands with one argument, which may contain spaces.
var unary = []string{"decr", "del", "dump", "exists", "expiretime", "get", "getdel", "hgetall", "hkeys", "hlen", "hvals", "incr", "keys", "llen", "lpop",
	"persist", "pexpiretime", "pttl", "rpop", "scard", "smembers", "spop", "srandmember", "strlen", "ttl", "type", "unlink", "zcard"}

// costWord is the memory for a command of short words, in bytes for each byte of the command.
const costWord = 24

// arguments returns those in the command string of a call.
func (d *Database) arguments(L *lua.LState, s *sandbox.State) (args []any, err error) {
	command := lua.LVAsString(L.Get(2))
	s.Charge(L, len(command))
	if d.config.Load().Split || s.Global("compatibility") == lua.LString("vernemq") {
		if words := s.Words(command); len(words) > 0 && !strings.Contains(words[0], " ") {
			for _, w := range words {
				args = flatten(L, s, args, w)
			}
			return args, nil
		}
	}
	literal := s.Mentions(command)
	if literal || !strings.Contains(command, " ") { // split may return a list of short words
		s.Charge(L, costWord*len(command))
	}
	return split(command, literal, L.GetTop() > 2)
}

func (d *Database) cmd(L *lua.LState, s *sandbox.State) int {
	args, err := d.arguments(L, s)
	if err != nil {
		L.RaiseError("redis.cmd: %s", err.Error())
	}
	words := args[1:]
	for i := 3; i <= L.GetTop(); i++ {
		args = flatten(L, s, args, lualib.Copy(L, s, fmt.Sprintf("redis.cmd: argument #%d", i), L.Get(i)))
	}
	name := strings.ToLower(args[0].(string))
	if slices.Contains(stateful, name) {
		L.RaiseError("redis.cmd: %s changes a connection that scripts share", name)
	}
	ctx, cancel := s.Context()
	defer cancel()
	pool, release, err := d.pools.Use(ctx, lua.LVAsString(L.Get(1)))
	if err != nil {
		L.RaiseError("redis.cmd: %s", err.Error())
	}
	defer release()
	input := s.NewInput()
	defer input.Close()
	v, err := pool.do(lualib.WithInput(ctx, input), args)
	err = input.Cause(err)
	var reply redis.Error
	switch {
	case errors.As(err, &reply) && missplit(words, reply.Error()): // false would look like an answer
		L.RaiseError("redis.cmd: %.60s: %s; the command is split only at spaces that are written in the script, so pass values as further arguments", name, err.Error())
	case errors.As(err, &reply) && !fatal(reply.Error()):
		L.Push(lua.LFalse)
	case err != nil:
		L.RaiseError("redis.cmd: %.60s: %s", name, err.Error())
	default:
		L.Push(result(L, s, v))
	}
	return 1
}

// missplit reports whether an error reply may be due to how the command string was split. words are the arguments from that
// string; VerneMQ never sends one that is empty or has a space.
func missplit(words []any, reply string) bool {
	differs := func(w any) bool { return w == "" || strings.Contains(w.(string), " ") }
	return len(words) > 0 && strings.Contains(reply, "wrong number of arguments") || strings.HasPrefix(reply, "ERR ") && slices.ContainsFunc(words, differs)
}

// fatal reports whether an error concerns the server or the login, and not the command.
func fatal(text string) bool {
	code, _, _ := strings.Cut(text, " ")
	return slices.Contains([]string{"NOAUTH", "WRONGPASS", "NOPERM", "LOADING", "MASTERDOWN", "CLUSTERDOWN", "MISCONF", "OOM", "READONLY"}, code)
}

// split returns the arguments of a command string. A literal of the script is split at spaces.
// Another string may contain data of a client, so it becomes a name and one argument. If the
// command needs more arguments, that is an error.
func split(command string, literal, more bool) ([]any, error) {
	if strings.TrimSpace(command) == "" {
		return nil, errors.New("the command is empty")
	}
	if name, rest, found := strings.Cut(command, " "); found && !literal {
		if strings.Contains(rest, " ") && (more || !slices.Contains(unary, strings.ToLower(name))) {
			return nil, fmt.Errorf("the command %.20q was built at run time, so a client could add arguments to it; pass values as further arguments: redis.cmd(pool, %.20q, key, value)", name, name)
		}
		return []any{name, rest}, nil
	}
	words := strings.Fields(command)
	args := make([]any, len(words))
	for i, w := range words {
		args[i] = w
	}
	return args, nil
}

// flatten appends an argument. For a table it appends the items, then each key with its value.
func flatten(L *lua.LState, s *sandbox.State, args []any, v any) []any {
	s.Charge(L, 96) // for the growing list, and the text of a number
	switch x := v.(type) {
	case *lualib.Table:
		for _, i := range x.Items {
			args = flatten(L, s, args, i)
		}
		for _, e := range x.Keys {
			args = flatten(L, s, flatten(L, s, args, e.Key), e.Value)
		}
		return args
	case float64:
		return append(args, sandbox.Text(lua.LNumber(x)))
	case nil:
		L.RaiseError("redis.cmd: an argument is nil")
	case bool:
		return append(args, strconv.FormatBool(x))
	}
	return append(args, v)
}

// result converts a reply to a Lua value.
func result(L *lua.LState, s *sandbox.State, v any) lua.LValue {
	switch x := v.(type) {
	case []byte:
		return result(L, s, string(x))
	case string:
		if x == "OK" {
			return lua.LTrue
		}
		return lualib.Text(L, s, x)
	case int64:
		return lualib.Text(L, s, strconv.FormatInt(x, 10))
	case []any:
		t := lualib.NewTable(L, s, len(x), 0)
		for i, one := range x {
			if one != nil {
				t.RawSetInt(i+1, result(L, s, one))
			}
		}
		return t
	case error:
		return lua.LFalse
	}
	return lua.LNil
}
