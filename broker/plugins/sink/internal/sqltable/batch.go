package sqltable

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Part is the rows of a batch for one table.
type Part struct {
	Table    *Table
	cells    []Cell // row by row
	unfit    error  // why there is no Table
	complete int    // cells of the messages that were valid
}

// Len returns the number of rows.
func (p *Part) Len() int { return len(p.cells) / len(p.Table.Columns) }

// Rows returns the cells of each row, in the order of Table.Columns.
func (p *Part) Rows() iter.Seq[[]Cell] { return slices.Chunk(p.cells, len(p.Table.Columns)) }

// Convert returns the rows of the valid messages, and sets Invalid in the other records. Parts may be empty. They are
// sorted by name, so that all nodes lock tables in one order.
//
// lookup is called once for each table, and its error is returned. But a *target.Error about a table that a message has
// chosen only makes that message invalid.
func Convert(c *target.Config, records []*target.Record, lookup func(name string) (*Table, error)) (parts []*Part, err error) {
	byName := map[string]*Part{}
	add := func(r *target.Record) error {
		p := byName[r.Destination]
		if p == nil {
			p = new(Part)
			byName[r.Destination] = p
			p.Table, p.unfit = lookup(cmp.Or(r.Destination, c.Table))
			if p.unfit == nil {
				parts = append(parts, p)
				if !c.Chooses() {
					p.cells = make([]Cell, 0, len(records)*len(p.Table.Columns))
				}
			} else if !c.Chooses() || !errors.As(p.unfit, new(*target.Error)) {
				err = p.unfit
			}
		}
		if p.unfit != nil {
			return p.unfit
		}
		return p.add(c, r)
	}
	for rows := range target.Messages(records) {
		valid := target.Validate(rows, add)
		if err != nil {
			target.Validate(rows, func(*target.Record) error { return nil }) // it is not their fault
			return nil, err
		}
		for _, p := range parts {
			if valid {
				p.complete = len(p.cells)
			}
			p.cells = p.cells[:p.complete]
		}
	}
	slices.SortFunc(parts, func(a, b *Part) int { return strings.Compare(a.Table.Name, b.Table.Name) })
	return parts, nil
}

func (p *Part) add(c *target.Config, r *target.Record) error {
	for _, x := range p.Table.Columns {
		cell, err := x.cell(r)
		if err != nil {
			return err
		}
		p.cells = append(p.cells, cell)
	}
	if x := p.Table.Order; x != nil && c.MaxAhead > 0 { // one wrong clock would block all later values of its key
		if v, _ := r.Value(&x.Field); v.Kind == target.Time || !x.isNumber() {
			if t, err := earliest(v, r.Arrival); err == nil && t.Sub(r.Arrival) > c.MaxAhead {
				return x.Field.Errorf("%s is further in the future than %s permits", v.Quoted(), c.Key("max_ahead"))
			}
		}
	}
	return nil
}

// earliest is Value.AsTime, but also takes a date without a zone, which begins first at UTC+14.
func earliest(v target.Value, arrival time.Time) (time.Time, error) {
	t, err := v.AsTime(arrival)
	if err != nil {
		t, err = time.Parse(time.DateOnly, v.Decoded().Text)
		t = t.Add(-14 * time.Hour)
	}
	return t, err
}

// Describe returns a line for each row, for target.Previewer.
func Describe(parts []*Part) (lines []string) {
	for _, p := range parts {
		for row := range p.Rows() {
			line := p.Table.Name + ":"
			for i, x := range p.Table.Columns {
				text := row[i].Text
				if row[i].Missing {
					text = "DEFAULT"
				} else if x.Class == Text || x.Class == Other {
					text = strconv.Quote(text)
				}
				line += " " + x.Name + "=" + text
			}
			lines = append(lines, line)
		}
	}
	return lines
}
