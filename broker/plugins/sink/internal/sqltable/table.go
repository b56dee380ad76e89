package sqltable

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Settings are those of an SQL sink, for target.Driver.
var Settings = []string{"table", "destinations", "upsert_key", "upsert_order", "max_ahead", "username", "password"}

// Check returns a *target.Error for settings that fit no table.
func Check(c *target.Config) error {
	switch {
	case c.Table == "":
		return c.Errorf("table", "set it to the table that receives the messages", "an SQL sink needs a table")
	case len(c.UpsertKey) == 0 && c.UpsertOrder != "ts":
		return c.Errorf("upsert_order", "set "+c.Key("upsert_key")+", too", "the sink makes no upserts")
	case slices.Contains(c.UpsertKey, c.UpsertOrder):
		return c.Errorf("upsert_key", "remove it, or set "+c.Key("upsert_order"), "the key contains %s, which decides what is newer", c.UpsertOrder)
	}
	fields := c.WithDefaults(c.List("field", c.Fields), implicit...)
	for i, name := range append([]string{c.UpsertOrder}, c.UpsertKey...) {
		if !slices.ContainsFunc(fields, func(f target.Field) bool { return f.Name == name }) {
			setting := "upsert_key"
			if i == 0 {
				setting = "upsert_order"
			}
			return c.Errorf(setting, "set "+c.Key("field."+name), "the column %s has no source", name)
		}
	}
	return nil
}

// Definition is what the catalog says about a table.
type Definition struct {
	Name    string
	Columns []Column
	Unique  [][]string // the column names of each unique index, the best first
	IDType  string     // the type to recommend for the source id
}

// Table is a table with the source of each column. Immutable once the driver has added its warnings.
type Table struct {
	Name    string
	Columns []*Column // those that the sink writes
	// Key has the columns of the unique index that makes a repeat conflict, or those of upsert_key. nil = there is none.
	Key []*Column
	// Order and ID decide, in this order, which of two rows with one key is newer. They are nil without upsert_key.
	Order, ID *Column
	Warnings  []*target.Error
}

// implicit are the sources that fill a column of the same name if no setting does.
var implicit = []string{"id", "ts", "topic", "client_id", "mountpoint", "qos", "retain", "payload", "user_properties"}

// New gives the columns of d their sources. The error is a *target.Error: the table does not fit the settings.
func New(c *target.Config, d *Definition) (*Table, error) {
	t := &Table{Name: d.Name}
	if err := t.assign(c, d); err != nil {
		return nil, err
	}
	if len(c.UpsertKey) > 0 {
		return t, t.planUpsert(c, d)
	}
	// In a partitioned table the index has further columns, such as the time.
	t.Key = t.index(d, func(key []*Column) bool { return slices.ContainsFunc(key, isID) })
	if t.Key == nil {
		t.Warnings = append(t.Warnings, c.Errorf("table", "add the column id "+d.IDType+" PRIMARY KEY",
			"the table %s has no unique index on a column with the source id, so it keeps the repeats that follow a failure", d.Name))
	}
	return t, nil
}

func isID(x *Column) bool { return x.Field.Source.Selector() == "id" }

func (t *Table) assign(c *target.Config, d *Definition) error {
	all := d.Columns
	for _, f := range c.List("field", c.Fields) {
		i := slices.IndexFunc(all, func(x Column) bool { return x.Name == f.Name })
		if i < 0 { // as SQL does with a name without quotes
			i = slices.IndexFunc(all, func(x Column) bool { return strings.EqualFold(x.Name, f.Name) })
		}
		switch {
		case i < 0:
			var names []string
			for _, x := range all {
				names = append(names, x.Name)
			}
			return &target.Error{Setting: f.Setting, Text: fmt.Sprintf("the table %s has no column %s", d.Name, f.Name),
				Remedy: "add it, or use one of " + strings.Join(names, ", ")}
		case !all[i].Field.Source.IsZero():
			return &target.Error{Setting: f.Setting, Text: all[i].Field.Setting + " names the same column", Remedy: "remove one of them"}
		case !all[i].accepts(f.Source):
			return &target.Error{Setting: f.Setting, Text: fmt.Sprintf("the column %s (%s) cannot take values of the source %s", f.Name, all[i].Type, f.Source),
				Remedy: "choose another source, or a column of a fitting type that is not generated"}
		}
		all[i].Field = f
	}
	for i := range all {
		x := &all[i]
		if x.Field.Source.IsZero() && slices.Contains(implicit, x.Name) && x.accepts(target.Builtin(x.Name)) {
			x.Field = c.WithDefaults(nil, x.Name)[0]
		}
		switch {
		case !x.Field.Source.IsZero():
			t.Columns = append(t.Columns, x)
		case x.Required && x.Name == "id":
			return c.Errorf("field.id", "give it the type "+d.IDType+", a default or another source", "the column id of %s is NOT NULL and cannot take IDs", d.Name)
		case x.Required:
			return c.Errorf("field."+x.Name, "set its source, or give the column a default", "the column %s of %s is NOT NULL and has no source", x.Name, d.Name)
		}
	}
	if len(t.Columns) == 0 {
		return c.Errorf("table", "set "+c.Key("field.COLUMN")+" for each column", "no column of %s has a source", d.Name)
	}
	return nil
}

// index returns the first unique index that fits, and all of whose columns the sink writes, or nil.
func (t *Table) index(d *Definition, fits func([]*Column) bool) []*Column {
	for _, names := range d.Unique {
		key := slices.DeleteFunc(slices.Clone(t.Columns), func(x *Column) bool { return !slices.Contains(names, x.Name) })
		if len(key) == len(names) && fits(key) {
			return key
		}
	}
	return nil
}

func (t *Table) planUpsert(c *target.Config, d *Definition) error {
	t.Key = t.index(d, func(key []*Column) bool {
		return len(key) == len(c.UpsertKey) && !slices.ContainsFunc(key, func(x *Column) bool { return !slices.Contains(c.UpsertKey, x.Field.Name) })
	})
	for _, x := range t.Columns {
		if x.Field.Name == c.UpsertOrder {
			t.Order = x
		} else if isID(x) && !slices.Contains(t.Key, x) {
			t.ID = x
		}
	}
	switch {
	case t.Key == nil:
		return c.Errorf("upsert_key", "add PRIMARY KEY ("+strings.Join(c.UpsertKey, ", ")+")", "the table %s has no unique index on exactly these columns", d.Name)
	case t.Order == nil || t.Order.Array || !t.Order.isNumber() && t.Order.Class != Timestamp && t.Order.Class != Date:
		return c.Errorf("upsert_order", "add it, or name another", "the table %s has no column %s with a time or a number", d.Name, c.UpsertOrder)
	case t.ID == nil:
		return c.Errorf("upsert_key", "add the column id "+d.IDType, "the table %s needs a column with the source id, to order messages with the same %s", d.Name, c.UpsertOrder)
	}
	t.Order.Required = true
	for _, x := range t.Key {
		x.Required = true
		if x.Folds {
			return c.Errorf("upsert_key", `give it an exact type or collation: COLLATE utf8mb4_bin, or text COLLATE "C" in PostgreSQL`,
				"the column %s of %s may take different texts for equal, such as a and A, so one key would overwrite another", x.Name, d.Name)
		}
	}
	return nil
}

// Join returns the results of f for columns, separated by commas.
func Join(columns []*Column, f func(*Column) string) string {
	var list []string
	for _, x := range columns {
		list = append(list, f(x))
	}
	return strings.Join(list, ", ")
}

// Names returns the quoted names of columns, separated by commas.
func Names(columns []*Column) string {
	return Join(columns, func(x *Column) string { return x.Quoted })
}
