package query

import (
	"context"
	"fmt"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// operator is the type of a condition.
type operator uint8

const (
	opAnd operator = iota
	opOr
	opNot
	opIn // equal to one of the values
	opLess
	opLessEqual
	opGreater
	opGreaterEqual
	opMatch
)

// condition selects rows. nil selects all. A comparison never selects a row in which the field is
// Missing. Immutable.
type condition struct {
	op     operator
	parts  []*condition // opAnd, opOr, opNot
	field  int
	values []Value
	re     *admin.Pattern
	part   string // literal text that every match contains, "" = none
	plain  bool   // re is only the literal text part
}

func (c *condition) holds(ctx context.Context, r Row) bool {
	if c == nil {
		return true
	}
	switch c.op {
	case opAnd:
		for _, p := range c.parts {
			if !p.holds(ctx, r) {
				return false
			}
		}
		return true
	case opOr:
		for _, p := range c.parts {
			if p.holds(ctx, r) {
				return true
			}
		}
		return false
	case opNot:
		return !c.parts[0].holds(ctx, r)
	}
	v := r.Value(c.field)
	if v.kind == Missing {
		return false
	}
	return c.compares(ctx, v)
}

func (c *condition) compares(ctx context.Context, v Value) bool {
	switch c.op {
	case opIn:
		return slices.Contains(c.values, v)
	case opMatch:
		text := v.String()
		return strings.Contains(text, c.part) && (c.plain || c.re.Matches(ctx, text))
	case opLess:
		return compare(v, c.values[0]) < 0
	case opLessEqual:
		return compare(v, c.values[0]) <= 0
	case opGreater:
		return compare(v, c.values[0]) > 0
	}
	return compare(v, c.values[0]) >= 0
}

// exactly returns the text that the field must have in every selected row.
func (c *condition) exactly(field int) (text string, ok bool) {
	switch {
	case c == nil:
	case c.op == opAnd:
		for _, p := range c.parts {
			if text, ok = p.exactly(field); ok {
				return text, true
			}
		}
	case c.op == opIn && c.field == field && len(c.values) == 1 && c.values[0].kind == Text:
		return c.values[0].text, true
	}
	return "", false
}

// needs sets fields[i] for each field i that the condition uses.
func (c *condition) needs(fields []bool) {
	if c == nil {
		return
	}
	if c.op > opNot {
		fields[c.field] = true
	}
	for _, p := range c.parts {
		p.needs(fields)
	}
}

// and combines conditions. It returns nil for none.
func and(list []*condition) *condition {
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0]
	}
	return &condition{op: opAnd, parts: list}
}

// value parses a value of the field's kind.
func (f Field) value(s string) (Value, error) {
	switch f.Kind {
	case Number:
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return Value{}, fmt.Errorf("%w: %s=%s: the field is a number", admin.ErrUsage, f.Name, s)
		}
		return Int(n), nil
	case Flag:
		switch s {
		case "true", "on":
			return Bool(true), nil
		case "false", "off":
			return Bool(false), nil
		}
		return Value{}, fmt.Errorf("%w: %s=%s: the field is true or false", admin.ErrUsage, f.Name, s)
	}
	return String(s), nil
}

// matches returns the condition that a field matches a regular expression.
func (s *Source) matches(field int, expr string) (*condition, error) {
	re, err := admin.CompilePattern(expr)
	if err != nil {
		return nil, fmt.Errorf("%w: %s=~%s: %v", admin.ErrUsage, s.Fields[field].Name, expr, err)
	}
	part, plain := partOf(expr)
	return &condition{op: opMatch, field: field, re: re, part: part, plain: plain}, nil
}

// partOf returns the longest literal text that every match of an expression contains, or "".
// Searching for it first is several times as fast. whole is set if the expression is only this
// text.
func partOf(expr string) (part string, whole bool) {
	re, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return "", false
	}
	parts := []*syntax.Regexp{re}
	if re.Op == syntax.OpConcat {
		parts = re.Sub
	}
	for _, p := range parts {
		if p.Op == syntax.OpLiteral && p.Flags&syntax.FoldCase == 0 && len(string(p.Rune)) > len(part) {
			part = string(p.Rune)
		}
	}
	return part, part != "" && len(parts) == 1
}
