package mysql

import (
	"database/sql"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	driver "github.com/go-sql-driver/mysql"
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
	hashMethod string
}

// New returns the driver of the library mysql.
func New(c *Config) *Database {
	d := &Database{name: "mysql"}
	d.config.Store(&config{c.Server, c.HashMethod})
	return d
}

// New2 returns the driver of the library mysql2.
func New2(c *Config2) *Database {
	d := &Database{name: "mysql2"}
	d.config.Store(&config{c.Server, c.HashMethod})
	return d
}

type options struct {
	host, user, password, database string
	port, size                     int
	ssl                            bool
	tls                            lualib.TLS
}

// client is a connection pool.
type client struct{ *sql.DB }

// Close closes the pool.
func (c client) Close() { _ = c.DB.Close() }

// Update implements lualib.Database.
func (d *Database) Update(next lualib.Database) (changed bool) {
	return d.config.Update(&next.(*Database).config)
}

// LimitTenants sets lualib.Pools.MaxShare. The driver allocates up to 16 MB for a row before that can be metered.
func (d *Database) LimitTenants(connections func() int) { d.pools.MaxShare = connections }

// Close implements lualib.Database.
func (d *Database) Close() { d.pools.Close() }

// hashes has the SQL expressions for password_hash_method.
var hashes = map[string]string{"password": "PASSWORD(?)", "md5": "MD5(?)", "sha1": "SHA1(?)", "sha256": "SHA2(?, 256)"}

// Functions implements lualib.Database.
func (d *Database) Functions(s *sandbox.State) map[string]lua.LGFunction {
	return map[string]lua.LGFunction{
		"ensure_pool": func(L *lua.LState) int { return d.ensure(L, s) },
		"execute":     func(L *lua.LState) int { return d.execute(L, s) },
		"hash_method": func(L *lua.LState) int {
			L.Push(lua.LString(hashes[d.config.Load().hashMethod]))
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
	want.ssl, want.tls = o.TLS(c.server.SSL, c.server.TLS)
	o.Done()
	if err := d.pools.Ensure(name, size, want, open); err != nil {
		L.RaiseError("%s.ensure_pool: %s", d.name, err.Error())
	}
	L.Push(lua.LTrue)
	return 1
}

func open(o options) (client, error) {
	c := driver.NewConfig()
	c.Net, c.Addr, c.User, c.Passwd, c.DBName = "tcp", net.JoinHostPort(o.host, strconv.Itoa(o.port)), o.user, o.password,
		o.database
	c.DialFunc, c.Logger = dial(new(lualib.Dialer)), &driver.NopLogger{}
	if o.ssl {
		t, err := o.tls.Config(o.host)
		if err != nil {
			return client{}, err
		}
		c.TLS = t
	}
	plain, err := driver.NewConnector(c)
	if err != nil {
		return client{}, err
	}
	db := sql.OpenDB(connector{plain})
	db.SetMaxOpenConns(o.size)
	db.SetMaxIdleConns(o.size)
	db.SetConnMaxIdleTime(10 * time.Minute)
	return client{db}, nil
}

// loginErrors has the error numbers with which a server refuses a connection, and not a statement:
// too many connections, access denied, unknown database.
var loginErrors = []uint16{1040, 1044, 1045, 1049, 1203}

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
	values := make([]any, 0, 8)
	for i := 3; i <= L.GetTop(); i++ {
		values = append(values, d.value(L, s, i))
	}
	s.Charge(L, 2*len(lua.LVAsString(L.Get(2))))
	input := s.NewInput()
	defer input.Close()
	r, err := pool.QueryContext(lualib.WithInput(ctx, input), lua.LVAsString(L.Get(2)), values...)
	if refused := (*driver.MySQLError)(nil); errors.As(err, &refused) && !slices.Contains(loginErrors, refused.Number) {
		return lualib.Refused(L, s, err)
	}
	if err != nil {
		L.RaiseError("%s.execute: %s", d.name, input.Cause(err).Error())
	}
	defer r.Close()
	columns, err := r.ColumnTypes()
	if err == nil && len(columns) == 0 {
		err = r.Close()
	}
	if err != nil {
		L.RaiseError("%s.execute: %s", d.name, err.Error())
	}
	if len(columns) == 0 {
		L.Push(lua.LTrue)
		return 1
	}
	rows := lualib.NewTable(L, s, 0, 0)
	for n := 1; r.Next(); n++ {
		input.Reset()
		s.Spend(L, 10)
		s.Put(L, rows, lua.LNumber(n), d.row(L, s, r, columns))
	}
	if err := input.Cause(r.Err()); err != nil {
		L.RaiseError("%s.execute: %s", d.name, err.Error())
	}
	L.Push(rows)
	return 1
}

func (d *Database) value(L *lua.LState, s *sandbox.State, i int) any {
	switch x := L.Get(i).(type) {
	case *lua.LNilType:
		return nil
	case lua.LBool:
		return bool(x)
	case lua.LNumber:
		if x == lua.LNumber(int64(x)) {
			return int64(x)
		}
		return float64(x)
	case lua.LString:
		s.Charge(L, 2*len(x)) // for the copy in a packet
		return string(x)
	}
	L.RaiseError("bad argument #%d to %s.execute: want a string, number, boolean or nil, got %s", i, d.name, L.Get(i).Type().String())
	return nil
}

func (d *Database) row(L *lua.LState, s *sandbox.State, r *sql.Rows, columns []*sql.ColumnType) *lua.LTable {
	values, into := make([]any, len(columns)), make([]any, len(columns))
	for i := range values {
		into[i] = &values[i]
	}
	if err := r.Scan(into...); err != nil {
		L.RaiseError("%s.execute: %s", d.name, err.Error())
	}
	t := lualib.NewTable(L, s, 0, len(columns))
	for i, c := range columns {
		if values[i] != nil {
			s.Charge(L, len(c.Name()))
			t.RawSetString(c.Name(), column(L, s, c.DatabaseTypeName(), values[i]))
		}
	}
	return t
}

// column converts a value to Lua. Integers that Lua cannot represent become strings.
func column(L *lua.LState, s *sandbox.State, kind string, v any) lua.LValue {
	switch x := v.(type) {
	case int64:
		if x > 1<<53 || x < -1<<53 {
			return lualib.Text(L, s, strconv.FormatInt(x, 10))
		}
		return lua.LNumber(x)
	case uint64:
		if x > 1<<53 {
			return lualib.Text(L, s, strconv.FormatUint(x, 10))
		}
		return lua.LNumber(x)
	case float32:
		f, _ := strconv.ParseFloat(strconv.FormatFloat(float64(x), 'g', -1, 32), 64)
		return lua.LNumber(f)
	case float64:
		return lua.LNumber(x)
	case []byte:
		s.Charge(L, 2*len(x)) // memory of the driver
		if kind == "DECIMAL" {
			if f, err := strconv.ParseFloat(string(x), 64); err == nil {
				return lua.LNumber(f)
			}
		}
		return lualib.Text(L, s, x)
	}
	return lua.LNil
}
