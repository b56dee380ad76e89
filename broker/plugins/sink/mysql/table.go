package mysql

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/plugins/sink/internal/sqltable"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// query returns the values of each row by the names of their columns, without NULLs.
func query(ctx context.Context, tx *sql.Tx, statement string) (list []map[string]string, err error) {
	rows, err := tx.QueryContext(ctx, statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	values := make([]any, len(names))
	for i := range values {
		values[i] = new(sql.NullString)
	}
	for rows.Next() {
		if err := rows.Scan(values...); err != nil {
			return nil, err
		}
		row := map[string]string{}
		for i, name := range names {
			if v := values[i].(*sql.NullString); v.Valid {
				row[name] = v.String
			}
		}
		list = append(list, row)
	}
	return list, rows.Err()
}

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// quoteTable quotes TABLE or DATABASE.TABLE, which may have quotes already.
func quoteTable(name string) string {
	return strings.Replace(quote(strings.ReplaceAll(name, "`", "")), ".", "`.`", 1)
}

var transactional = regexp.MustCompile(`(?mi)^\) ENGINE=(InnoDB|RocksDB|ndbcluster)\b`)

// describe reads a table, whose definition then stays the same until the transaction ends, and checks the privileges. The
// error is a *target.Error if the table does not fit the settings.
func describe(ctx context.Context, tx *sql.Tx, c *target.Config, name string) (_ *sqltable.Table, err error) {
	ask := func(format string) (rows []map[string]string) {
		if err == nil {
			rows, err = query(ctx, tx, fmt.Sprintf(format, quoteTable(name)))
		}
		return rows
	}
	ask("SELECT 1 FROM %s LIMIT 0 FOR UPDATE") // takes the metadata lock
	created, columns, indexes := ask("SHOW CREATE TABLE %s"), ask("SHOW FULL COLUMNS FROM %s"), ask("SHOW INDEX FROM %s")
	if err != nil {
		return nil, err
	}
	if len(created) == 0 || !transactional.MatchString(created[0]["Create Table"]) {
		return nil, c.Errorf("table", "use a table with ENGINE=InnoDB", "%s is a view or has no transactions, so a failed batch could leave rows behind", name)
	}
	d := &sqltable.Definition{Name: name, IDType: "CHAR(32)"}
	for _, r := range columns {
		x := newColumn(r)
		if strings.Contains(created[0]["Create Table"], "CHECK (json_valid("+x.Quoted+"))") { // JSON in MariaDB
			x.Class = sqltable.JSON
		}
		d.Columns = append(d.Columns, x)
	}
	unique := map[string][]string{}
	for _, r := range indexes {
		if r["Sub_part"] != "" { // an index on a prefix takes different values for equal
			r["Column_name"] = ""
		}
		if r["Non_unique"] == "0" {
			unique[r["Key_name"]] = append(unique[r["Key_name"]], r["Column_name"])
		}
	}
	for _, index := range slices.Sorted(maps.Keys(unique)) {
		d.Unique = append(d.Unique, unique[index])
	}
	slices.SortStableFunc(d.Unique, func(a, b []string) int { return len(a) - len(b) })
	t, err := sqltable.New(c, d)
	if err != nil {
		return nil, err
	}
	for _, x := range t.Key {
		x.Padded = x.Padded || t.Order != nil && x.Class == sqltable.Text // even binary collations ignore spaces at the end
	}
	_, err = tx.ExecContext(ctx, insertInto(t)+" SELECT NULL"+strings.Repeat(", NULL", len(t.Columns)-1)+" FROM DUAL WHERE FALSE"+onDuplicate(t))
	return t, err
}

var (
	typeParts  = regexp.MustCompile(`^(\w*)(?:\((\d+)(?:,(\d+))?\))?`)
	quotedWord = regexp.MustCompile(`'((?:[^']|'')*)'`)
	generated  = regexp.MustCompile(`auto_increment|(VIRTUAL|STORED) GENERATED`)
)

// newColumn converts a row of SHOW FULL COLUMNS. The UUID of MariaDB has the class Other, because it refuses some IDs.
func newColumn(r map[string]string) sqltable.Column {
	x := sqltable.Column{Name: r["Field"], Quoted: quote(r["Field"]), Type: r["Type"], Generated: generated.MatchString(r["Extra"])}
	_, hasDefault := r["Default"]
	x.Required = r["Null"] == "NO" && !hasDefault && !x.Generated
	parts := typeParts.FindStringSubmatch(x.Type)
	size, _ := strconv.Atoi(parts[2])
	x.Scale, _ = strconv.Atoi(parts[3])
	if parts[3] == "" {
		x.Scale = sqltable.AnyScale
	}
	switch base := parts[1]; base {
	case "char", "varchar", "tinytext", "text", "mediumtext", "longtext":
		x.Class, x.Size, x.Padded, x.Folds = sqltable.Text, size, base == "char", !strings.HasSuffix(r["Collation"], "_bin")
	case "binary", "varbinary", "tinyblob", "blob", "mediumblob", "longblob":
		x.Class, x.Size, x.Padded = sqltable.Bytes, size, base == "binary"
	case "json":
		x.Class = sqltable.JSON
	case "tinyint", "smallint", "mediumint", "int", "bit":
		x.Class = sqltable.Integer
	case "bigint":
		x.Class, x.Size = sqltable.Integer, 64
	case "decimal":
		x.Class = sqltable.Decimal
	case "float":
		x.Class, x.Size = sqltable.Float, 32
	case "double":
		x.Class, x.Size = sqltable.Float, 64
	case "datetime", "timestamp":
		x.Class, x.Scale = sqltable.Timestamp, size
	case "date":
		x.Class = sqltable.Date
	case "time":
		x.Class, x.Scale = sqltable.TimeOfDay, size
	case "enum", "set": // the server would take a number for a position
		for _, m := range quotedWord.FindAllStringSubmatch(x.Type, -1) {
			x.Words = append(x.Words, strings.ReplaceAll(m[1], "''", "'"))
		}
	case "year": // the server would guess the century
		for year := 1901; year <= 2155; year++ {
			x.Words = append(x.Words, strconv.Itoa(year))
		}
	}
	return x
}

func insertInto(t *sqltable.Table) string {
	return "INSERT INTO " + quoteTable(t.Name) + " (" + sqltable.Names(t.Columns) + ")"
}

const maxUnsigned = "18446744073709551615"

// onDuplicate returns the clause that drops repeats or keeps the newer row. The clause cannot name its index, so an
// overflow makes the statement fail if the conflict is in another one.
func onDuplicate(t *sqltable.Table) string {
	if t.Key == nil {
		return ""
	}
	clause := fmt.Sprintf(" ON DUPLICATE KEY UPDATE %[1]s = IF(%[2]s + (NOT ((%[3]s) <=> (%[4]s))), %[1]s, NULL)", t.Key[0].Quoted, maxUnsigned,
		sqltable.Names(t.Key), sqltable.Join(t.Key, func(x *sqltable.Column) string { return "VALUES(" + x.Quoted + ")" }))
	if t.Order == nil {
		return clause
	}
	// An assignment sees the results of those before it, so the columns of the condition come last.
	others := slices.DeleteFunc(slices.Clone(t.Columns), func(x *sqltable.Column) bool { return x == t.ID || x == t.Order || slices.Contains(t.Key, x) })
	return clause + ", " + sqltable.Join(append(others, t.ID, t.Order), func(x *sqltable.Column) string {
		return fmt.Sprintf("%[1]s = IF((%[2]s, CAST(%[3]s AS BINARY)) >= (VALUES(%[2]s), CAST(VALUES(%[3]s) AS BINARY)), %[1]s, VALUES(%[1]s))",
			x.Quoted, t.Order.Quoted, t.ID.Quoted)
	})
}

// inKeyOrder returns the rows. Those of an upsert are sorted, to avoid deadlocks between nodes.
func inKeyOrder(p *sqltable.Part) [][]sqltable.Cell {
	rows := slices.Collect(p.Rows())
	if t := p.Table; t.Order != nil {
		for _, x := range slices.Backward(t.Key) {
			i := slices.Index(t.Columns, x)
			slices.SortStableFunc(rows, func(a, b []sqltable.Cell) int { return strings.Compare(a[i].Text, b[i].Text) })
		}
	}
	return rows
}

// appendRow appends a row of literals. Texts are hexadecimal, so that no escaping depends on the state of the session.
func appendRow(b []byte, t *sqltable.Table, row []sqltable.Cell) []byte {
	b = append(b, '(')
	for i, x := range t.Columns {
		switch text := row[i].Text; {
		case row[i].Missing:
			b = append(b, "DEFAULT"...)
		case x.Class == sqltable.Integer: // BIT would store the characters of a string
			b = append(b, text...)
		case x.Class == sqltable.Bytes:
			b = append(append(append(b, "X'"...), text...), '\'')
		case x.Class == sqltable.Timestamp || x.Class == sqltable.Decimal || x.Class == sqltable.Float:
			b = append(append(append(b, '\''), strings.TrimSuffix(text, "Z")...), '\'')
		default:
			b = append(hex.AppendEncode(append(b, "_utf8mb4 X'"...), []byte(text)), '\'')
		}
		b = append(b, ',')
	}
	b[len(b)-1] = ')'
	return b
}
