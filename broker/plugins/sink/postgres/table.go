package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// table is the definition of the sink's table, with the source of each column. Immutable.
type table struct {
	columns []column // those that the sink writes
	insert  string   // its parameters are rows.arrays
	// onConflict is the clause that drops repeats, or "". It names its index, so that a violation of another one is reported.
	onConflict string
	warnings   []*target.Error
}

// column is a column of the table.
type column struct {
	name, quoted string
	number       string // attnum
	sqlType      string // with its length or precision
	base         string // name of the type, or of the base type of a domain
	category     byte   // pg_type.typcategory
	fallback     string // expression of its default, "" = none
	generated    bool   // the server computes it
	required     bool   // NOT NULL without a default

	field target.Field
	key   string // its name in the statement
}

// implicit are the sources that fill a column of the same name if no setting does.
var implicit = []string{"id", "ts", "topic", "client_id", "mountpoint", "qos", "retain", "payload", "user_properties"}

const (
	tableQuery = `SELECT oid, oid::regclass::text, relpersistence, current_setting('synchronous_commit') FROM pg_class WHERE oid = to_regclass($1)`

	columnQuery = `SELECT a.attname, quote_ident(a.attname), a.attnum, format_type(a.atttypid, a.atttypmod), coalesce(b.typname, t.typname),
	t.typcategory, coalesce(pg_get_expr(d.adbin, d.adrelid), pg_get_expr(t.typdefaultbin, 0), ''), a.attidentity <> '' OR a.attgenerated <> '',
	a.attnotnull OR t.typnotnull
FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_type b ON b.oid = t.typbasetype
	LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`

	// indexQuery returns the columns of the unique indexes that ON CONFLICT can name, the narrowest first.
	indexQuery = `SELECT array_to_string((indkey::int2[])[0:indnkeyatts - 1], ' ') FROM pg_index
WHERE indrelid = $1::oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL ORDER BY indnkeyatts, indexrelid`
)

func query(ctx context.Context, conn *pgconn.PgConn, sql string, parameter []byte) ([][][]byte, error) {
	result := conn.ExecParams(ctx, sql, [][]byte{parameter}, nil, nil, nil).Read()
	return result.Rows, result.Err
}

// describe reads the table from the catalog. The error is a *target.Error if the table does not fit the settings.
func describe(ctx context.Context, conn *pgconn.PgConn, c *target.Config) (*table, error) {
	found, err := query(ctx, conn, tableQuery, []byte(c.Table))
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, c.Errorf("table", "create it, or correct the setting; a name with capitals needs double quotes", "the table %s does not exist", c.Table)
	}
	oid, name, unlogged, asynchronous := found[0][0], string(found[0][1]), string(found[0][2]) == "u", string(found[0][3]) == "off"
	rows, err := query(ctx, conn, columnQuery, oid)
	if err != nil {
		return nil, err
	}
	var all []column
	for _, r := range rows {
		generated := string(r[7]) == "t"
		all = append(all, column{name: string(r[0]), quoted: string(r[1]), number: string(r[2]), sqlType: string(r[3]), base: string(r[4]),
			category: r[5][0], fallback: string(r[6]), generated: generated, required: string(r[8]) == "t" && len(r[6]) == 0 && !generated})
	}
	t := &table{}
	if t.columns, err = assign(c, all); err != nil {
		return nil, err
	}
	indexes, err := query(ctx, conn, indexQuery, oid)
	if err != nil {
		return nil, err
	}
	if unique := t.uniqueKey(indexes); unique != nil {
		t.onConflict = " ON CONFLICT (" + strings.Join(unique, ", ") + ") DO NOTHING"
	} else {
		t.warnings = append(t.warnings, c.Errorf("table", "add the column id uuid PRIMARY KEY",
			"the table %s has no unique index on a column with the source id, so it keeps the repeats that follow a failure", c.Table))
	}
	if unlogged {
		t.warnings = append(t.warnings, c.Errorf("table", "ALTER TABLE "+c.Table+" SET LOGGED", "the table %s is unlogged, so a crash of the server empties it", c.Table))
	}
	t.insert = t.statement(name, asynchronous)
	return t, nil
}

// assign returns the columns that have a source.
func assign(c *target.Config, all []column) (columns []column, err error) {
	for _, f := range c.List("field", c.Fields) {
		i := slices.IndexFunc(all, func(x column) bool { return x.name == f.Name })
		if i < 0 { // as SQL does with a name without quotes
			i = slices.IndexFunc(all, func(x column) bool { return x.name == strings.ToLower(f.Name) })
		}
		if i < 0 {
			var names []string
			for _, x := range all {
				names = append(names, x.name)
			}
			return nil, &target.Error{Setting: f.Setting, Text: fmt.Sprintf("the table %s has no column %s", c.Table, f.Name),
				Remedy: "add it, or use one of " + strings.Join(names, ", ")}
		}
		if !all[i].accepts(f.Source) {
			return nil, &target.Error{Setting: f.Setting, Text: fmt.Sprintf("the column %s (%s) cannot take values of the source %s", f.Name, all[i].sqlType, f.Source),
				Remedy: "choose another source, or a column of a fitting type that is not generated"}
		}
		all[i].field = f
	}
	for _, x := range all {
		if x.field.Source.IsZero() && slices.Contains(implicit, x.name) && x.accepts(target.Builtin(x.name)) {
			x.field = c.WithDefaults(nil, x.name)[0]
		}
		switch {
		case !x.field.Source.IsZero():
			x.key = fmt.Sprintf("c%d", len(columns))
			columns = append(columns, x)
		case x.required:
			return nil, c.Errorf("field."+x.name, "set its source, or give the column a default", "the column %s of %s is NOT NULL and has no source", x.name, c.Table)
		}
	}
	if len(columns) == 0 {
		return nil, c.Errorf("table", "set "+c.Key("field.COLUMN")+" for each column", "no column of %s has a source", c.Table)
	}
	return columns, nil
}

// uniqueKey returns the columns of an index that makes repeats conflict, or nil. In a partitioned table it has further
// columns, such as the time.
func (t *table) uniqueKey(indexes [][][]byte) []string {
	for _, index := range indexes {
		numbers, hasID := strings.Fields(string(index[0])), false
		var names []string
		for _, x := range t.columns {
			if slices.Contains(numbers, x.number) {
				names, hasID = append(names, x.quoted), hasID || x.field.Source.String() == "id"
			}
		}
		if hasID && len(names) == len(numbers) {
			return names
		}
	}
	return nil
}

// statement returns the INSERT.
func (t *table) statement(name string, asynchronous bool) string {
	var names, values, arrays, keys []string
	for i, x := range t.columns {
		names, values = append(names, x.quoted), append(values, x.expression())
		arrays, keys = append(arrays, fmt.Sprintf("$%d::text[]", i+1)), append(keys, x.key)
	}
	sql := fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM unnest(%s) AS r(%s)",
		name, strings.Join(names, ", "), strings.Join(values, ", "), strings.Join(arrays, ", "), strings.Join(keys, ", "))
	if asynchronous { // the sink deletes what is confirmed, so the commit must wait for the disk
		sql += ", set_config('synchronous_commit', 'local', true)"
	}
	return sql
}
