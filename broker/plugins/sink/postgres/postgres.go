package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lunemq/lunemq/broker/plugins/sink/internal/sqltable"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for postgres and postgresql URLs.
func Driver() target.Driver {
	return target.Driver{Name: "postgres", Example: "postgres://HOST/DATABASE", New: newDatabase,
		Settings: sqltable.Settings,
		Accepts:  func(c *target.Config) bool { return c.URL.Scheme() == "postgres" || c.URL.Scheme() == "postgresql" }}
}

// maxTables is the number of cached definitions at which the cache is cleared.
const maxTables = 1000

// database implements target.Target.
type database struct {
	config  *target.Config
	conn    *pgconn.PgConn    // nil while it is disconnected
	tables  map[string]*table // as read over conn
	arrays  [][]byte          // for encode
	repeats bool              // the next batch may have been written before: it follows a connect, an error or a repeat
}

// fileParameters are the parameters of a URL that name files. Only settings may do that, so that an API key cannot.
var fileParameters = []string{"sslrootcert", "sslcert", "sslkey", "sslpassword", "passfile", "service", "servicefile"}

func newDatabase(c *target.Config) (target.Target, error) {
	if err := sqltable.Check(c); err != nil {
		return nil, err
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
	u.User, u.RawQuery = nil, strings.ReplaceAll(query.Encode(), "+", "%20")
	if user != "" {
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
	c = c.Clone()
	if c.ServerName == "" {
		c.ServerName = host
	}
	return c
}

// Connect also checks the table, unless messages choose it.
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
	d.tables, d.repeats = map[string]*table{}, true
	if !d.config.Chooses() {
		if _, err := d.lookup(ctx, d.config.Table); err != nil {
			return d.fail(err)
		}
	}
	return nil
}

// lookup returns a table. For a new one it inserts an empty batch, for which the server checks the privileges.
func (d *database) lookup(ctx context.Context, name string) (*sqltable.Table, error) {
	if t := d.tables[name]; t != nil {
		return t.Table, nil
	}
	t, err := describe(ctx, d.conn, d.config, name)
	if err == nil {
		_, err = d.conn.ExecParams(ctx, t.insert+t.onConflict, make([][]byte, len(t.Columns)), nil, nil, nil).Close()
	}
	// The last two are the codes for a view that takes no rows.
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && (strings.HasPrefix(e.Code, "42") || e.Code == "55000" || e.Code == "0A000") {
		err = d.explain(e, name)
	}
	if err != nil {
		return nil, err
	}
	d.tables[name] = t
	return t.Table, nil
}

func (d *database) Write(ctx context.Context, records []*target.Record) error {
	_, err := d.write(ctx, records, d.insert)
	return err
}

// Preview implements target.Previewer.
func (d *database) Preview(ctx context.Context, rows []*target.Record) ([]string, error) {
	if err := d.Connect(ctx); err != nil {
		return nil, err
	}
	parts, err := d.write(ctx, rows, func(ctx context.Context, parts []*sqltable.Part) error {
		if err := d.conn.Exec(ctx, "BEGIN; SET CONSTRAINTS ALL IMMEDIATE").Close(); err != nil {
			return err
		}
		return cmp.Or(d.exec(ctx, parts, true), d.conn.Exec(ctx, "ROLLBACK").Close())
	})
	return sqltable.Describe(parts), err
}

// write converts and inserts records, and starts over if a table has changed.
func (d *database) write(ctx context.Context, records []*target.Record, insert func(context.Context, []*sqltable.Part) error) ([]*sqltable.Part, error) {
	if len(d.tables) >= maxTables {
		clear(d.tables)
	}
	for {
		parts, err := sqltable.Convert(d.config, records, func(name string) (*sqltable.Table, error) { return d.lookup(ctx, name) })
		if err != nil {
			return nil, d.fail(err)
		}
		if len(parts) > 0 {
			err = insert(ctx, parts)
		}
		if err == nil {
			return parts, nil
		}
		refusal, ok := errors.AsType[*pgconn.PgError](err)
		if !ok {
			return nil, d.fail(err)
		}
		changed, unknown := d.forgetChanged(ctx, parts)
		switch rejection := classify(refusal); {
		case unknown != nil || !changed && rejection == nil:
			return nil, d.fail(err)
		case !changed:
			return nil, rejection
		}
	}
}

// insert writes rows. ON CONFLICT nearly doubles the server's work for a row, so it is left out while no repeats are
// expected, and added if there is one after all.
func (d *database) insert(ctx context.Context, parts []*sqltable.Part) error {
	if !d.repeats {
		err := d.exec(ctx, parts, false)
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.HasPrefix(e.Code, "23") { // a repeat may violate any unique or exclusion constraint
			return err
		}
	}
	return d.exec(ctx, parts, true)
}

// exec writes all parts in one transaction and one round trip. Nothing is prepared, so that it works through PgBouncer.
func (d *database) exec(ctx context.Context, parts []*sqltable.Part, dropRepeats bool) error {
	var batch pgconn.Batch
	for _, p := range parts {
		t := d.tables[p.Table.Name]
		sql := t.insert
		if dropRepeats {
			sql += t.onConflict
		}
		d.arrays = encode(d.arrays, p)
		batch.ExecParams(sql, d.arrays, nil, []int16{1}, nil) // all parameters are binary
		batch.ExecParams(guardQuery, [][]byte{[]byte(t.Name), []byte(t.version)}, nil, nil, nil)
	}
	d.arrays = reusable(d.arrays)
	results, err := d.conn.ExecBatch(ctx, &batch).ReadAll()
	if err == nil && len(results) != 2*len(parts) {
		err = errAnswer
	}
	d.repeats = err != nil
	for i, p := range parts {
		d.repeats = d.repeats || results[2*i].CommandTag.RowsAffected() < int64(p.Len())
	}
	return err
}

// forgetChanged removes the tables from the cache whose definitions have changed.
func (d *database) forgetChanged(ctx context.Context, parts []*sqltable.Part) (changed bool, err error) {
	for _, p := range parts {
		now, err := query(ctx, d.conn, "SELECT "+versionOf, p.Table.Name, 1)
		if err != nil {
			return false, err
		}
		if len(now) == 0 || now[0][0] != d.tables[p.Table.Name].version {
			delete(d.tables, p.Table.Name)
			changed = true
		}
	}
	return changed, nil
}

// classify returns a Rejection if a row may have caused an error, otherwise nil.
//
// Source: PostgreSQL, appendix A, "Error Codes".
func classify(e *pgconn.PgError) *target.Rejection {
	switch class := e.Code[:min(2, len(e.Code))]; {
	case e.Routine == "ExecFindPartition", // a wrong timestamp, or nobody has created today's partition
		e.Routine == "ExecWithCheckOptions",                     // row-level security
		class == "P0",                                           // RAISE, ASSERT or INTO STRICT in a trigger
		e.Code == "42601", e.Code == "42622", e.Code == "XX000", // types such as ltree and hstore report bad input so
		e.Code == "54000": // a value is too large for an index, or transaction identifiers are about to wrap around
		return &target.Rejection{Err: e, Ambiguous: true}
	case e.Code == "2200H": // a sequence is exhausted
	case e.Code == "21000": // two keys of an upsert are equal for the index
		return &target.Rejection{Err: e, Ambiguous: true}
	case class == "22" || class == "23" || e.Code == "54001": // data exception, constraint violation, nested too deeply
		return &target.Rejection{Err: e}
	case e.Routine == "exec_stmt_raise": // RAISE with a code of its own
		return &target.Rejection{Err: e, Ambiguous: true}
	}
	return nil
}

// fail closes the connection, and returns the error for the operator.
func (d *database) fail(err error) error {
	d.Close()
	return d.explain(err, d.config.Table)
}

func (d *database) explain(err error, table string) error {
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
	case e.Code == "42501" && len(c.UpsertKey) > 0:
		return c.Errorf("username", "GRANT INSERT, SELECT, UPDATE ON "+table+" to the user", "%v", e)
	case e.Code == "42501":
		return c.Errorf("username", "GRANT INSERT, SELECT ON "+table+" to the user", "%v", e)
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
func (d *database) Warnings() []*target.Error {
	if t := d.tables[d.config.Table]; t != nil {
		return t.Warnings
	}
	return nil
}
