package postgres

import (
	"context"
	"encoding/hex"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Database implements lualib.Database. Safe for concurrent use.
type Database struct {
	name   string // of the library
	config lualib.Settings[config]
	pools  lualib.Pools[options, client]
}

// config has the settings that both libraries have. Immutable.
type config struct {
	server     Server
	ssl        bool
	hashMethod string
}

// New returns the driver of the library postgres.
func New(c *Config) *Database {
	d := &Database{name: "postgres"}
	d.config.Store(&config{c.Server, c.SSL, c.HashMethod})
	return d
}

// NewCockroach returns the driver of the library cockroachdb.
func NewCockroach(c *CockroachConfig) *Database {
	d := &Database{name: "cockroachdb"}
	d.config.Store(&config{c.Server, c.SSL, c.HashMethod})
	return d
}

type options struct {
	host, user, password, database string
	port, size                     int
	ssl                            bool
	tls                            lualib.TLS
}

// client is a connection pool.
type client struct{ *pgxpool.Pool }

// Update implements lualib.Database.
func (d *Database) Update(next lualib.Database) (changed bool) {
	return d.config.Update(&next.(*Database).config)
}

// LimitTenants sets lualib.Pools.MaxShare. The driver allocates up to 16 MB for a row before that can be metered.
func (d *Database) LimitTenants(connections func() int) { d.pools.MaxShare = connections }

// Close implements lualib.Database.
func (d *Database) Close() { d.pools.Close() }

// Functions implements lualib.Database.
func (d *Database) Functions(s *sandbox.State) map[string]lua.LGFunction {
	return map[string]lua.LGFunction{
		"ensure_pool": func(L *lua.LState) int { return d.ensure(L, s) },
		"execute":     func(L *lua.LState) int { return d.execute(L, s) },
		"hash_method": func(L *lua.LState) int {
			L.Push(lua.LString(d.config.Load().hashMethod))
			return 1
		},
	}
}

func (d *Database) ensure(L *lua.LState, s *sandbox.State) int {
	o, c := lualib.ReadOptions(L, s, d.name+".ensure_pool"), d.config.Load()
	name, size := o.Pool("pool_"+d.name, c.server.PoolSize)
	want := options{
		host: o.Server("host", c.server.Host), port: o.Port(c.server.Port), user: o.String("user", c.server.User),
		password: o.Password(c.server.Password), database: o.String("database", c.server.Database), size: size,
	}
	want.ssl, want.tls = o.TLS(c.ssl, c.server.TLS)
	o.Done()
	if err := d.pools.Ensure(name, size, want, open); err != nil {
		L.RaiseError("%s.ensure_pool: %s", d.name, err.Error())
	}
	L.Push(lua.LTrue)
	return 1
}

// connectTimeout is the time limit for connecting, including TLS and authentication.
const connectTimeout = 5 * time.Second

func open(o options) (client, error) {
	// The environment would replace missing settings, so all are given.
	c, err := pgxpool.ParseConfig("host=localhost user=nobody password=none dbname=none sslmode=disable application_name=lunemq target_session_attrs=any")
	if err != nil {
		return client{}, err
	}
	to := c.ConnConfig
	to.Host, to.Port, to.User, to.Password, to.Database, to.Fallbacks = o.host, uint16(o.port), o.user, o.password,
		o.database, nil
	to.ConnectTimeout, to.DialFunc = connectTimeout, new(lualib.Dialer).DialMetered
	if o.ssl {
		if to.TLSConfig, err = o.tls.Config(o.host); err != nil {
			return client{}, err
		}
	}
	c.MaxConns, c.MaxConnIdleTime, c.HealthCheckPeriod = int32(o.size), 10*time.Minute, time.Minute
	p, err := pgxpool.NewWithConfig(context.Background(), c)
	return client{p}, err
}

// execute runs one statement. It converts each row to Lua when it arrives, so that the memory limit
// of the call applies.
func (d *Database) execute(L *lua.LState, s *sandbox.State) int {
	ctx, cancel := s.Context()
	defer cancel()
	pool, release, err := d.pools.Use(ctx, lua.LVAsString(L.Get(1)))
	if err != nil {
		L.RaiseError("%s.execute: %s", d.name, err.Error())
	}
	defer release()
	values := make([][]byte, 0, 8)
	for i := 3; i <= L.GetTop(); i++ {
		values = append(values, d.value(L, s, i))
	}
	s.Charge(L, 2*len(lua.LVAsString(L.Get(2))))
	conn, err := pool.Acquire(ctx)
	if err != nil {
		L.RaiseError("%s.execute: %s", d.name, err.Error())
	}
	defer conn.Release()
	input, pg := s.NewInput(), conn.Conn().PgConn()
	defer input.Close()
	lualib.Meter(lualib.WithInput(ctx, input), pg.Conn())
	pg.Frontend().SetMaxBodyLen(int(min(input.Max(), math.MaxInt32))) // the driver allocates a row before it reads it
	r := pg.ExecParams(ctx, lua.LVAsString(L.Get(2)), values, nil, nil, nil)
	defer r.Close()
	fields := r.FieldDescriptions()
	rows := lualib.NewTable(L, s, 0, 0)
	for n := 1; r.NextRow(); n++ {
		input.Reset()
		s.Spend(L, 10)
		s.Put(L, rows, lua.LNumber(n), row(L, s, fields, r.Values()))
	}
	tag, err := r.Close()
	refused, tooLarge := (*pgconn.PgError)(nil), (*pgproto3.ExceededMaxBodyLenErr)(nil)
	err = input.Cause(err)
	switch {
	case errors.As(err, &tooLarge):
		L.RaiseError("%s.execute: a row has more than %d bytes (script.max_memory)", d.name, input.Max())
	case errors.As(err, &refused):
		return lualib.Refused(L, s, err)
	case err != nil:
		L.RaiseError("%s.execute: %s", d.name, err.Error())
	case fields != nil:
		L.Push(rows)
	default:
		L.Push(lua.LBool(!counts(tag) || tag.RowsAffected() > 0))
	}
	return 1
}

// counts reports whether the server returns the number of changed rows for a statement.
func counts(tag pgconn.CommandTag) bool {
	return tag.Insert() || tag.Update() || tag.Delete() || strings.HasPrefix(tag.String(), "MERGE")
}

// value returns an argument as text, or nil for nil.
func (d *Database) value(L *lua.LState, s *sandbox.State, i int) []byte {
	switch x := L.Get(i).(type) {
	case *lua.LNilType:
		return nil
	case lua.LBool:
		return []byte(strconv.FormatBool(bool(x)))
	case lua.LNumber, lua.LString:
		text := x.String()
		s.Charge(L, 3*len(text)) // for the copy in a growing buffer
		return []byte(text)
	}
	L.RaiseError("bad argument #%d to %s.execute: want a string, number, boolean or nil, got %s", i, d.name, L.Get(i).Type().String())
	return nil
}

func row(L *lua.LState, s *sandbox.State, fields []pgconn.FieldDescription, values [][]byte) *lua.LTable {
	t := lualib.NewTable(L, s, 0, len(fields))
	for i, f := range fields {
		if values[i] != nil {
			s.Charge(L, len(f.Name))
			t.RawSetString(f.Name, column(L, s, f.DataTypeOID, values[i]))
		}
	}
	return t
}

// Object identifiers of types, which are the same in all versions of PostgreSQL (pg_type.dat).
const (
	boolOID, byteaOID, int8OID, int2OID, int4OID, oidOID = 16, 17, 20, 21, 23, 26
	float4OID, float8OID, numericOID                     = 700, 701, 1700
)

// column converts a value from its text to Lua. Integers that Lua cannot represent stay strings.
func column(L *lua.LState, s *sandbox.State, oid uint32, v []byte) lua.LValue {
	s.Charge(L, len(v)) // memory of the driver
	switch oid {
	case boolOID:
		return lua.LBool(len(v) == 1 && v[0] == 't')
	case int2OID, int4OID, oidOID, int8OID:
		if n, err := strconv.ParseInt(string(v), 10, 64); err == nil && n <= 1<<53 && n >= -1<<53 {
			return lua.LNumber(n)
		}
	case float4OID, float8OID, numericOID:
		if f, err := strconv.ParseFloat(string(v), 64); err == nil {
			return lua.LNumber(f)
		}
	case byteaOID:
		s.Charge(L, 3*len(v)) // two copies and the decoded bytes
		if text, ok := strings.CutPrefix(string(v), `\x`); ok {
			if raw, err := hex.DecodeString(text); err == nil {
				return lualib.Text(L, s, raw)
			}
		}
	}
	return lualib.Text(L, s, v)
}
