package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lunemq/lunemq/broker/plugins/sink/internal/sqltable"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// table is a table with its statement. Immutable.
type table struct {
	*sqltable.Table
	version string // the result of versionOf before the definition was read
	insert  string // its parameters are the result of encode
	// onConflict is the clause that drops repeats, or "". It names its index, so that a violation of another one is reported.
	onConflict string
}

const (
	// versionOf changes with the columns, the defaults and the indexes of the table $1.
	versionOf = `concat(ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 ORDER BY attnum),
	ARRAY(SELECT xmin FROM pg_index WHERE indrelid = to_regclass($1) ORDER BY indexrelid))`

	// guardQuery fails unless the table has the version $2. It follows the INSERT, whose lock keeps the table as it is.
	guardQuery = `SELECT (CASE WHEN ` + versionOf + ` = $2 THEN '0' ELSE 'the table has changed; LuneMQ will read it again' END)::int`

	tableQuery = `SELECT oid, oid::regclass::text, relpersistence, current_setting('synchronous_commit'),
	concat_ws('.', '', current_database(), (SELECT nspname FROM pg_namespace n WHERE n.oid = relnamespace), relname), ` + versionOf + `
FROM pg_class WHERE oid = to_regclass($1)`

	// columnQuery follows domains and arrays down to the base type b.
	columnQuery = `SELECT a.attname, quote_ident(a.attname), format_type(a.atttypid, a.atttypmod), t.typcategory, b.typname, b.typcategory, b.modifier,
	coalesce(pg_get_expr(d.adbin, d.adrelid), pg_get_expr(t.typdefaultbin, 0), ''), a.attidentity <> '' OR a.attgenerated <> '',
	a.attnotnull OR t.typnotnull, NOT c.collisdeterministic
FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_collation c ON c.oid = a.attcollation
	LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum,
	LATERAL (WITH RECURSIVE chain(id, modifier, depth) AS (SELECT a.atttypid, a.atttypmod, 0 UNION ALL
		SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod), depth + 1
		FROM chain JOIN pg_type ON oid = id WHERE typtype = 'd' OR typcategory = 'A')
	SELECT typname, typcategory, modifier FROM chain JOIN pg_type ON oid = id ORDER BY depth DESC LIMIT 1) b
WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`

	// indexQuery returns the columns of the unique indexes that ON CONFLICT can name, the narrowest first.
	indexQuery = `SELECT (SELECT json_agg(attname) FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]))
FROM pg_index
WHERE indrelid = $1::oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL ORDER BY indnkeyatts, indexrelid`
)

var errAnswer = errors.New("the answer of the server does not fit the query")

// query returns rows that have so many columns.
func query(ctx context.Context, conn *pgconn.PgConn, sql, parameter string, columns int) (rows [][]string, err error) {
	result := conn.ExecParams(ctx, sql, [][]byte{[]byte(parameter)}, nil, nil, nil).Read()
	for _, r := range result.Rows {
		if len(r) != columns {
			return nil, errAnswer
		}
		var row []string
		for _, v := range r {
			row = append(row, string(v))
		}
		rows = append(rows, row)
	}
	return rows, result.Err
}

// describe reads a table from the catalog. The error is a *target.Error if the table does not fit the settings.
func describe(ctx context.Context, conn *pgconn.PgConn, c *target.Config, name string) (*table, error) {
	found, err := query(ctx, conn, tableQuery, name, 6)
	if err != nil {
		return nil, err
	}
	// The server cuts long names and lowers their case, which must not lead a message to the schema or table of another.
	if len(found) == 0 || c.Chooses() && !strings.HasSuffix(found[0][4], "."+strings.ReplaceAll(name, `"`, "")) {
		return nil, c.Errorf("table", "create it, or correct the setting; a name with capitals needs double quotes", "the table %s does not exist", name)
	}
	oid, quoted, unlogged, asynchronous := found[0][0], found[0][1], found[0][2] == "u", found[0][3] == "off"
	rows, err := query(ctx, conn, columnQuery, oid, 11)
	if err != nil {
		return nil, err
	}
	d, values := &sqltable.Definition{Name: name, IDType: "uuid"}, map[string]string{}
	for _, r := range rows {
		x := sqltable.Column{Name: r[0], Quoted: r[1], Type: r[2], Array: r[3] == "A", Generated: r[8] == "t",
			Required: r[9] == "t" && r[7] == "" && r[8] != "t", Folds: r[10] == "t" || r[4] == "citext"}
		modifier, _ := strconv.Atoi(r[6])
		setClass(&x, r[4], r[5], modifier)
		d.Columns, values[x.Name] = append(d.Columns, x), expression(&x, r[3], r[7])
	}
	if rows, err = query(ctx, conn, indexQuery, oid, 1); err != nil {
		return nil, err
	}
	d.Unique = make([][]string, len(rows))
	for i, r := range rows {
		if err := json.Unmarshal([]byte(r[0]), &d.Unique[i]); err != nil {
			return nil, err
		}
	}
	t := &table{version: found[0][5]}
	if t.Table, err = sqltable.New(c, d); err != nil {
		return nil, err
	}
	if unlogged {
		t.Warnings = append(t.Warnings, c.Errorf("table", "ALTER TABLE "+name+" SET LOGGED", "the table %s is unlogged, so a crash of the server empties it", name))
	}
	t.plan(quoted, values, asynchronous)
	return t, nil
}

var classes = map[string]sqltable.Class{"bytea": sqltable.Bytes, "json": sqltable.JSON, "jsonb": sqltable.JSON, "uuid": sqltable.UUID,
	"bool": sqltable.Boolean, "int2": sqltable.Integer, "int4": sqltable.Integer, "int8": sqltable.Integer, "numeric": sqltable.Decimal,
	"money": sqltable.Decimal, "float4": sqltable.Float, "float8": sqltable.Float, "timestamp": sqltable.Timestamp,
	"timestamptz": sqltable.Timestamp, "date": sqltable.Date, "time": sqltable.TimeOfDay, "interval": sqltable.Interval}

var sizes = map[string]int{"int8": 64, "float4": 32, "float8": 64, "char": 1, "name": 63}

// setClass describes a base type. modifier is its atttypmod: -1, or for texts and numerics 4 more than their limits.
func setClass(x *sqltable.Column, base, category string, modifier int) {
	x.Class, x.Size, x.Scale = classes[base], sizes[base], sqltable.AnyScale
	switch {
	case category == "S":
		x.Class, x.Size, x.Padded = sqltable.Text, max(x.Size, modifier-4), base == "bpchar"
	case base == "money":
		x.Scale = 2
	case base == "numeric" && modifier >= 0:
		x.Scale = ((modifier-4)&0x7ff ^ 1024) - 1024 // 11 bits with a sign
	case category == "D" && modifier >= 0:
		x.Scale = modifier
	case category == "D":
		x.Scale = 6
	}
}

// expression returns the SQL that converts a column's text in the row r to its type. Texts are left to INSERT, and some
// types go through JSON, because a cast would cut what is too long.
//
// Source: PostgreSQL, "typcategory Codes".
func expression(x *sqltable.Column, category, fallback string) string {
	const viaJSON = `(SELECT v FROM json_to_record(json_build_object('v', %s)) AS j(v %s))`
	sql := "r." + x.Quoted
	switch {
	case category == "A" || category == "C":
		sql = fmt.Sprintf(viaJSON, sql+"::json", x.Type)
	case category == "V":
		sql = fmt.Sprintf(viaJSON, sql, x.Type)
	case x.Class == sqltable.Bytes:
		sql = "decode(" + sql + ", 'hex')"
	case x.Class != sqltable.Text:
		sql += "::" + x.Type
	}
	if fallback != "" {
		return "coalesce(" + sql + ", " + fallback + ")"
	}
	return sql
}

// plan makes the statement. values has the expression of each column.
func (t *table) plan(name string, values map[string]string, asynchronous bool) {
	names, key := sqltable.Names(t.Columns), sqltable.Names(t.Key)
	rows := fmt.Sprintf("SELECT %s FROM unnest(%s) AS r(%s)", sqltable.Join(t.Columns, func(x *sqltable.Column) string { return values[x.Name] }),
		sqltable.Join(t.Columns, func(x *sqltable.Column) string { return fmt.Sprintf("$%d::text[]", slices.Index(t.Columns, x)+1) }), names)
	if asynchronous { // the sink deletes what is confirmed, so the commit must wait for the disk
		rows += ", set_config('synchronous_commit', 'local', true)"
	}
	if t.Order != nil {
		// One statement cannot change a row twice. The order of the keys also prevents deadlocks between nodes.
		rows = fmt.Sprintf(`SELECT DISTINCT ON (%[1]s) * FROM (%[2]s) AS batch(%[3]s) ORDER BY %[1]s, %[4]s DESC, %[5]s DESC
ON CONFLICT (%[1]s) DO UPDATE SET %[6]s WHERE ((stored.%[4]s, stored.%[5]s) >= (excluded.%[4]s, excluded.%[5]s)) IS NOT TRUE`,
			key, rows, names, t.Order.Quoted, t.ID.Quoted+`::text COLLATE "C"`,
			sqltable.Join(t.Columns, func(x *sqltable.Column) string { return x.Quoted + " = excluded." + x.Quoted }))
	} else if t.Key != nil {
		t.onConflict = " ON CONFLICT (" + key + ") DO NOTHING"
	}
	t.insert = fmt.Sprintf("INSERT INTO %s AS stored (%s) %s", name, names, rows)
}
