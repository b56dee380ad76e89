package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/lunemq/lunemq/broker/plugins/sink/internal/sqltable"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for mysql and mariadb URLs.
func Driver() target.Driver {
	return target.Driver{Name: "mysql", Example: "mysql://HOST/DATABASE", New: newDatabase, Settings: sqltable.Settings,
		Accepts: func(c *target.Config) bool { return c.URL.Scheme() == "mysql" || c.URL.Scheme() == "mariadb" }}
}

// database implements target.Target.
type database struct {
	config    *target.Config
	pool      *sql.DB // nil while it is disconnected
	maxPacket int     // bytes of a statement
	warnings  []*target.Error
}

func newDatabase(c *target.Config) (target.Target, error) {
	if u := c.URL.Parsed(); len(c.URL.Hosts(0)) == 0 || len(u.Path) < 2 || u.RawQuery != "" {
		return nil, c.Errorf("url", "write mysql://USER@HOST:PORT/DATABASE", "a MySQL URL has hosts, a database and no parameters")
	}
	return &database{config: c}, sqltable.Check(c)
}

// Connect uses the first host that is writable, and checks the table and the privileges.
func (d *database) Connect(ctx context.Context) (err error) {
	if d.pool != nil {
		return nil
	}
	hosts := d.config.URL.Hosts(3306)
	for _, host := range hosts {
		attempt, cancel := context.WithTimeout(ctx, d.config.Timeout/time.Duration(len(hosts)))
		err = d.open(attempt, host)
		cancel()
		if err == nil {
			break
		}
		err = d.fail(err)
	}
	if err != nil || d.config.Chooses() {
		return err
	}
	tx, err := d.pool.BeginTx(ctx, nil)
	if err != nil {
		return d.fail(err)
	}
	t, err := d.lookup(ctx, tx, d.config.Table)
	_ = tx.Rollback()
	if err != nil {
		return d.fail(err)
	}
	d.warnings = append(d.warnings, t.Warnings...)
	return nil
}

func (d *database) open(ctx context.Context, host string) (err error) {
	c := mysql.NewConfig()
	c.Net, c.Addr, c.DBName, c.Logger, c.MaxAllowedPacket = "tcp", host, d.config.URL.Parsed().Path[1:], &mysql.NopLogger{}, 0
	c.ReadTimeout, c.WriteTimeout = d.config.Timeout, d.config.Timeout // a rollback has no context
	c.User, c.Passwd = d.config.Login()
	// The defaults of the server may let it change values silently.
	c.Params = map[string]string{"sql_mode": "'STRICT_ALL_TABLES,NO_ZERO_DATE,NO_ZERO_IN_DATE,ERROR_FOR_DIVISION_BY_ZERO'",
		"time_zone": "'+00:00'", "sql_notes": "1", "unique_checks": "1"}
	if c.TLS, err = d.config.TLSConfig(); err != nil {
		return err
	} else if c.TLS == nil {
		c.TLSConfig = "preferred"
	}
	if err := c.Apply(mysql.Charset("utf8mb4", "")); err != nil {
		return err
	}
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return err
	}
	d.pool, d.warnings = sql.OpenDB(connector), nil
	var readOnly, flush string
	err = d.pool.QueryRowContext(ctx, "SELECT @@max_allowed_packet, @@read_only, @@innodb_flush_log_at_trx_commit").Scan(&d.maxPacket, &readOnly, &flush)
	if err == nil && readOnly != "0" && readOnly != "OFF" {
		return d.config.Errorf("url", "name the primary, or list all servers", "%s is read-only", host)
	}
	if flush == "0" || flush == "2" {
		d.warnings = append(d.warnings, d.config.Errorf("url", "set innodb_flush_log_at_trx_commit = 1 on the server",
			"the server confirms commits before they are on its disk, so a crash loses rows"))
	}
	return err
}

// lookup is describe, with a *target.Error for a table that is missing or forbidden.
func (d *database) lookup(ctx context.Context, tx *sql.Tx, name string) (*sqltable.Table, error) {
	t, err := describe(ctx, tx, d.config, name)
	switch e, ok := errors.AsType[*mysql.MySQLError](err); {
	case ok && (e.Number == errTableAccess || e.Number == errColumnAccess):
		err = d.config.Errorf("username", "GRANT INSERT, SELECT, UPDATE ON "+name+" to the user", "%v", e)
	case ok && string(e.SQLState[:2]) == "42":
		err = d.config.Errorf("table", "create the table, or correct the setting", "%v", e)
	}
	return t, err
}

func (d *database) Write(ctx context.Context, records []*target.Record) error {
	_, err := d.write(ctx, records, "COMMIT")
	return err
}

// Preview implements target.Previewer.
func (d *database) Preview(ctx context.Context, rows []*target.Record) ([]string, error) {
	if err := d.Connect(ctx); err != nil {
		return nil, err
	}
	parts, err := d.write(ctx, rows, "ROLLBACK")
	return sqltable.Describe(parts), err
}

func (d *database) write(ctx context.Context, records []*target.Record, end string) ([]*sqltable.Part, error) {
	parts, err := d.transact(ctx, records, end)
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		err = classify(e)
	}
	if err != nil && !errors.As(err, new(*target.Rejection)) {
		err = d.fail(err)
	}
	return parts, err
}

func (d *database) transact(ctx context.Context, records []*target.Record, end string) ([]*sqltable.Part, error) {
	tx, err := d.pool.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = tx.Rollback() }()
	parts, err := sqltable.Convert(d.config, records, func(name string) (*sqltable.Table, error) { return d.lookup(ctx, tx, name) })
	for i := 0; i < len(parts) && err == nil; i++ {
		err = d.insert(ctx, tx, parts[i])
	}
	if err == nil {
		_, err = tx.ExecContext(ctx, end)
	}
	return parts, err
}

// insert writes rows with as few statements as max_allowed_packet permits.
func (d *database) insert(ctx context.Context, tx *sql.Tx, p *sqltable.Part) error {
	head, tail := insertInto(p.Table)+" VALUES ", onDuplicate(p.Table)
	room := d.maxPacket - len(head) - len(tail) - 16
	var values, next []byte // each row begins with a comma
	for _, row := range inKeyOrder(p) {
		next = appendRow(append(next[:0], ','), p.Table, row)
		if len(next) > room {
			return &target.Rejection{Err: fmt.Errorf("the row needs %d bytes, which is too much for the server's max_allowed_packet", len(next))}
		}
		if len(values) > 0 && len(values)+len(next) > min(room, 2<<20) {
			if err := execExactly(ctx, tx, head+string(values[1:])+tail); err != nil {
				return err
			}
			values = values[:0]
		}
		values = append(values, next...)
	}
	if len(values) == 0 {
		return nil
	}
	return execExactly(ctx, tx, head+string(values[1:])+tail)
}

// execExactly runs a statement, and fails if the server has changed a value. Even in strict mode some changes are only notes.
func execExactly(ctx context.Context, tx *sql.Tx, statement string) error {
	if _, err := tx.ExecContext(ctx, statement); err != nil {
		return err
	}
	warnings, err := query(ctx, tx, "SHOW WARNINGS")
	for _, w := range warnings {
		if n, _ := strconv.ParseUint(w["Code"], 10, 16); slices.Contains(dataErrors, uint16(n)) {
			return &target.Rejection{Err: errors.New(w["Message"])}
		}
	}
	return err
}

// Source: MySQL, "Server Error Message Reference".
const (
	errDatabaseAccess = 1044
	errLogin          = 1045
	errNoDatabase     = 1049
	errTableAccess    = 1142
	errColumnAccess   = 1143
	errNotSupported   = 1235
	errNoPartition    = 1526
	errSignal         = 1644
	errOverflow       = 1690
	errAutoIncrement  = 167
)

// dataErrors concern a row, whatever their SQLSTATE: row too large, out of range, truncated, wrong value (three), CHECK
// and character set in MySQL.
var dataErrors = []uint16{1118, 1264, 1265, 1292, 1366, 1367, 3819, 3988}

// indexErrors mean that a value does not fit a functional index of MySQL: truncated, too many or too long elements, not
// a scalar. As warnings they are harmless, because the column keeps the value.
var indexErrors = []uint16{3751, 3905, 3906, 3908}

// classify returns a *target.Rejection if a row may have caused an error, otherwise e.
func classify(e *mysql.MySQLError) error {
	switch class := string(e.SQLState[:2]); {
	case e.Number == errOverflow && strings.Contains(e.Message, maxUnsigned):
		return &target.Rejection{Err: errors.New("duplicate key: another row has the same value in a unique index")}
	case e.Number == errNoPartition || e.Number == errSignal || class == "45":
		return &target.Rejection{Err: e, Ambiguous: true}
	case slices.Contains(indexErrors, e.Number), e.Number == errNotSupported && strings.Contains(e.Message, "CAST-ing JSON"):
		return &target.Rejection{Err: e}
	case e.Number != errAutoIncrement && (class == "22" || class == "23" || slices.Contains(dataErrors, e.Number)):
		return &target.Rejection{Err: e}
	}
	return e
}

// fail closes the connection, and returns the error for the operator.
func (d *database) fail(err error) error {
	d.Close()
	switch e, ok := errors.AsType[*mysql.MySQLError](err); {
	case errors.As(err, new(*target.Error)):
		return err
	case !ok:
		return d.config.Unreachable(err)
	case e.Number == errLogin:
		return d.config.Errorf("password", "check the user name, the password and the hosts of the account", "%v", e)
	case e.Number == errNoDatabase || e.Number == errDatabaseAccess:
		return d.config.Errorf("url", "create the database and grant access to it, or correct the URL", "%v", e)
	}
	return d.config.Errorf("url", "see the log of the server", "%v", err)
}

func (d *database) Close() {
	if d.pool != nil {
		_ = d.pool.Close()
		d.pool = nil
	}
}

// Warnings implements target.Warner.
func (d *database) Warnings() []*target.Error { return d.warnings }
