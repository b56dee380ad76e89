package query

import (
	"fmt"

	"github.com/lunemq/lunemq/broker/admin"
)

// maxDepth is the maximum nesting depth of conditions.
const maxDepth = 100

// anyOf parses conditions joined by OR.
func (p *parser) anyOf() (*condition, error) {
	p.depth++
	if p.depth > maxDepth {
		return nil, fmt.Errorf("%w: conditions are nested more than %d deep", admin.ErrUsage, maxDepth)
	}
	defer func() { p.depth-- }()
	list := []*condition{}
	for more := true; more; more = p.is("OR") {
		c, err := p.allOf()
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	if len(list) == 1 {
		return list[0], nil
	}
	return &condition{op: opOr, parts: list}, nil
}

// allOf parses conditions joined by AND.
func (p *parser) allOf() (*condition, error) {
	list := []*condition{}
	for more := true; more; more = p.is("AND") {
		c, err := p.one()
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return and(list), nil
}

func (p *parser) one() (*condition, error) {
	not := false
	for p.is("NOT") {
		not = !not
	}
	var c *condition
	var err error
	if p.is("(") {
		if c, err = p.anyOf(); err == nil && !p.is(")") {
			err = p.expected("AND, OR or )")
		}
	} else {
		c, err = p.comparison()
	}
	if err == nil && not {
		c = &condition{op: opNot, parts: []*condition{c}}
	}
	return c, err
}

// comparisons has the signs between a field and a value.
var comparisons = []struct {
	sign string
	op   operator
}{{"=", opIn}, {"<", opLess}, {"<=", opLessEqual}, {"=<", opLessEqual}, {">", opGreater}, {">=", opGreaterEqual}}

// comparison parses a field, a comparison and a value.
func (p *parser) comparison() (*condition, error) {
	field, err := p.field()
	if err != nil {
		return nil, err
	}
	negate := func(c *condition, err error) (*condition, error) {
		if err != nil {
			return nil, err
		}
		return &condition{op: opNot, parts: []*condition{c}}, nil
	}
	switch {
	case p.is("NOT", "IN"):
		return negate(p.list(field))
	case p.is("IN"):
		return p.list(field)
	case p.is("NOT", "MATCH"):
		return negate(p.match(field))
	case p.is("MATCH"), p.is("=~"):
		return p.match(field)
	case p.is("!="), p.is("<>"):
		return negate(p.compare(field, opIn))
	}
	for _, x := range comparisons {
		if p.is(x.sign) {
			return p.compare(field, x.op)
		}
	}
	return nil, p.expected("=, !=, <, <=, >, >=, MATCH or IN")
}

func (p *parser) compare(field int, op operator) (*condition, error) {
	v, err := p.value(field)
	if err != nil {
		return nil, err
	}
	return &condition{op: op, field: field, values: []Value{v}}, nil
}

func (p *parser) match(field int) (*condition, error) {
	if p.tokens[0].kind != quoted {
		return nil, p.expected("a regular expression in quotes")
	}
	return p.q.source.matches(field, p.next().text)
}

func (p *parser) list(field int) (*condition, error) {
	if !p.is("(") {
		return nil, p.expected("(")
	}
	c := &condition{op: opIn, field: field}
	for more := true; more; more = p.is(",") {
		v, err := p.value(field)
		if err != nil {
			return nil, err
		}
		c.values = append(c.values, v)
	}
	if !p.is(")") {
		return nil, p.expected("a comma or )")
	}
	return c, nil
}

// value parses a value of the field's kind.
func (p *parser) value(field int) (Value, error) {
	if k := p.tokens[0].kind; k != word && k != quoted {
		return Value{}, p.expected("a value (quote strings)")
	}
	return p.q.source.Fields[field].value(p.next().text)
}
