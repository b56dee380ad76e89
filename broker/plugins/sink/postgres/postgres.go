package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for postgres and postgresql URLs.
func Driver() target.Driver {
	return target.Driver{Name: "postgres", Example: "postgres://HOST/DATABASE", New: newDatabase,
		Settings: []string{"table", "username", "password"},
		Accepts:  func(c *target.Config) bool { return c.URL.Scheme() == "postgres" || c.URL.Scheme() == "postgresql" }}
}

// maxBuffer is the largest buffer of a column that is kept for the next batch, in bytes.
const maxBuffer = 4 << 20

// database implements target.Target.
type database struct {
	config  *target.Config
	conn    *pgconn.PgConn // nil while it is disconnected
	table   *table         // as read over conn
	rows    rows
	repeats bool // the next batch may have been written before: it follows a connect, an error or a repeat
}

// fileParameters are the parameters of a URL that name files. Only settings may do that, so that an API key cannot.
var fileParameters = []string{"sslrootcert", "sslcert", "sslkey", "sslpassword", "passfile", "service", "servicefile"}

func newDatabase(c *target.Config) (target.Target, error) {
	if c.Table == "" {
		return nil, c.Errorf("table", "set it to the table that receives the messages", "a PostgreSQL sink needs a table")
	}
	for name := range c.URL.Parsed().Query() {
		if slices.Contains(fileParameters, name) {
			return nil, c.Errorf("url", "use the sink's settings cafile, certfile, keyfile and password", "the parameter %s is not supported", name)
		}
	}
	d := &database{config: c}
	_, err := d.connConfig(nil)
	return d, err
}

// connConfig returns the configuration of a connection. secure, unless it is nil, overrides sslmode.
func (d *database) connConfig(secure *tls.Config) (*pgconn.Config, error) {
	u := d.config.URL.Parsed()
	query := u.Query()
	user, password := d.config.Login()
	if password == "" {
		password = query.Get("password")
	}
	query.Del("password") // errors of the library repeat the URL
	if secure != nil {
		query.Set("sslmode", "require")
	}
	if u.User, u.RawQuery = nil, strings.ReplaceAll(query.Encode(), "+", "%20"); user != "" {
		u.User = url.User(user)
	}
	c, err := pgconn.ParseConfig(u.String())
	if err != nil {
		return nil, d.config.Errorf("url", "write postgres://USER@HOST:PORT/DATABASE", "%v", err)
	}
	c.Password = password // never that of the environment, which whoever sets the URL could have sent anywhere
	c.RuntimeParams["client_encoding"], c.RuntimeParams["timezone"] = "UTF8", "UTC"
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "lunemq"
	}
	if secure != nil {
		c.TLSConfig = forHost(secure, c.Host)
		for _, f := range c.Fallbacks {
			f.TLSConfig = forHost(secure, f.Host)
		}
	}
	return c, nil
}

func forHost(c *tls.Config, host string) *tls.Config {
	if c = c.Clone(); c.ServerName == "" {
		c.ServerName = host
	}
	return c
}

// Connect reads the table's definition and inserts an empty batch, for which the server checks the privileges.
func (d *database) Connect(ctx context.Context) error {
	if d.conn != nil {
		return nil
	}
	secure, err := d.config.TLSConfig()
	if err != nil {
		return err
	}
	c, err := d.connConfig(secure)
	if err != nil {
		return err
	}
	if c.ConnectTimeout == 0 { // leave time for the other hosts
		c.ConnectTimeout = d.config.Timeout / time.Duration(max(1, len(d.config.URL.Hosts(0))))
	}
	if d.conn, err = pgconn.ConnectConfig(ctx, c); err != nil {
		return d.fail(err)
	}
	if d.table, err = describe(ctx, d.conn, d.config); err == nil {
		d.rows.encode(d.table, nil)
		d.repeats = true
		err = d.insert(ctx)
	}
	if err != nil {
		return d.fail(err)
	}
	return nil
}

// insert writes the rows. ON CONFLICT nearly doubles the server's work for a row, so it is left out while no repeats are
// expected, and added if there is one after all.
func (d *database) insert(ctx context.Context) error {
	if d.table.onConflict != "" && !d.repeats {
		_, err := d.exec(ctx, d.table.insert)
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.HasPrefix(e.Code, "23") { // a repeat may violate any unique or exclusion constraint
			return err
		}
	}
	inserted, err := d.exec(ctx, d.table.insert+d.table.onConflict)
	d.repeats = err != nil || inserted == 0 || inserted < d.rows.count
	return err
}

// exec runs a statement in a transaction of its own. It is not prepared, so that it works through PgBouncer.
func (d *database) exec(ctx context.Context, sql string) (inserted int, err error) {
	tag, err := d.conn.ExecParams(ctx, sql, d.rows.arrays, nil, []int16{1}, nil).Close() // all parameters are binary
	return int(tag.RowsAffected()), err
}

func (d *database) Write(ctx context.Context, records []*target.Record) error {
	d.rows.encode(d.table, records)
	if d.rows.count < len(records) { // the operator may have changed a column's type to accept such values
		changed, err := d.refresh(ctx)
		if err != nil {
			return d.fail(err)
		}
		if changed {
			d.rows.encode(d.table, records)
		}
	}
	if d.rows.count == 0 {
		return nil
	}
	err := d.insert(ctx)
	if err == nil {
		return nil
	}
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return d.fail(err)
	}
	rejection := classify(refusal)
	if rejection == nil {
		return d.fail(err)
	}
	if d.rows.count == 1 { // the table may have changed so that no row fits, for example by a new NOT NULL column
		changed, err := d.refresh(ctx)
		if err != nil {
			return d.fail(err)
		}
		if changed {
			return d.Write(ctx, records)
		}
	}
	return rejection
}

// refresh reads the table's definition again.
func (d *database) refresh(ctx context.Context) (changed bool, err error) {
	old := d.table
	if d.table, err = describe(ctx, d.conn, d.config); err != nil {
		return false, err
	}
	return d.table.onConflict != old.onConflict || !reflect.DeepEqual(d.table.columns, old.columns), nil
}

// classify returns a Rejection if a row may have caused an error, otherwise nil.
//
// Source: PostgreSQL, appendix A, "Error Codes".
func classify(e *pgconn.PgError) *target.Rejection {
	switch class := e.Code[:min(2, len(e.Code))]; {
	case e.Routine == "ExecFindPartition", // a wrong timestamp, or nobody has created today's partition
		e.Routine == "ExecWithCheckOptions", // row-level security
		e.Code == "P0001",                   // RAISE in a trigger
		e.Code == "54000":                   // a value is too large for an index, or transaction identifiers are about to wrap around
		return &target.Rejection{Err: e, Ambiguous: true}
	case e.Code == "2200H": // a sequence is exhausted
	case class == "22" || class == "23" || e.Code == "54001": // data exception, constraint violation, nested too deeply
		return &target.Rejection{Err: e}
	}
	return nil
}

// fail closes the connection, and returns the error for the operator.
func (d *database) fail(err error) error {
	d.Close()
	if _, ok := errors.AsType[*target.Error](err); ok {
		return err
	}
	c := d.config
	e, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case !ok:
		return c.Unreachable(err)
	case strings.HasPrefix(e.Code, "28"):
		return c.Errorf("password", "check the user name, the password and the server's pg_hba.conf", "%v", e)
	case e.Code == "3D000":
		return c.Errorf("url", "create the database, or correct the URL", "%v", e)
	case e.Code == "42501":
		return c.Errorf("username", "GRANT INSERT, SELECT ON "+c.Table+" to the user", "%v", e)
	case e.Code == "25006":
		return c.Errorf("url", "name the primary, or list all servers and add ?target_session_attrs=read-write", "%v", e)
	case strings.HasPrefix(e.Code, "42"):
		return c.Errorf("table", "check the name and the definition of the table", "%v", e)
	}
	return c.Errorf("url", "see the log of the server", "%v", e)
}

func (d *database) Close() {
	if d.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = d.conn.Close(ctx)
		d.conn = nil
	}
}

// Warnings implements target.Warner.
func (d *database) Warnings() []*target.Error { return d.table.warnings }
