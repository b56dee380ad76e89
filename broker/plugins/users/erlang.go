package users

import (
	"errors"
	"fmt"
	"strings"
)

// The Erlang terms of an acl.conf are atom, tuple, string for strings and binaries, and []any for lists.
type (
	atom  string // also a number
	tuple []any
)

const maxNesting = 16

// termReader reads Erlang terms that each end with a full stop.
type termReader struct {
	rest string
	line int // at which rest begins
}

func (r *termReader) advance(n int) {
	r.line, r.rest = r.line+strings.Count(r.rest[:n], "\n"), r.rest[n:]
}

// more skips spaces and comments, and reports whether anything follows.
func (r *termReader) more() bool {
	for {
		r.advance(len(r.rest) - len(strings.TrimLeft(r.rest, " \t\r\n\ufeff")))
		if !strings.HasPrefix(r.rest, "%") {
			return r.rest != ""
		}
		comment, _, _ := strings.Cut(r.rest, "\n")
		r.advance(len(comment))
	}
}

// take skips a token if it is the next one.
func (r *termReader) take(token string) bool {
	found := r.more() && strings.HasPrefix(r.rest, token)
	if found {
		r.advance(len(token))
	}
	return found
}

func (r *termReader) expect(token string) error {
	if !r.take(token) {
		return fmt.Errorf("want %q before %.20q", token, r.rest)
	}
	return nil
}

// next returns a term with its full stop.
func (r *termReader) next() (any, error) {
	t, err := r.term(0)
	if err == nil && !r.take(".") {
		err = errors.New("the rule does not end with a full stop")
	}
	return t, err
}

func (r *termReader) term(depth int) (any, error) {
	switch {
	case depth > maxNesting:
		return nil, errors.New("the rule is nested too deeply")
	case r.take("{"):
		list, err := r.elements("}", depth)
		return tuple(list), err
	case r.take("["):
		return r.elements("]", depth)
	case r.take(`"`):
		return r.quoted('"')
	case r.take("'"):
		text, err := r.quoted('\'')
		return atom(text), err
	case r.take("<<"):
		t, err := r.term(depth + 1)
		r.take("/utf8")
		if err == nil {
			err = r.expect(">>")
		}
		return t, err
	}
	word := r.rest[:len(r.rest)-len(strings.TrimLeft(r.rest, "abcdefghijklmnopqrstuvwxyz0123456789_"))]
	r.advance(len(word))
	if word == "" {
		return nil, fmt.Errorf("want an Erlang term before %.20q", r.rest)
	}
	return atom(word), nil
}

func (r *termReader) elements(end string, depth int) (list []any, err error) {
	for !r.take(end) {
		if len(list) > 0 {
			if err := r.expect(","); err != nil {
				return nil, err
			}
		}
		t, err := r.term(depth + 1)
		if err != nil {
			return nil, err
		}
		list = append(list, t)
	}
	return list, nil
}

// quoted reads the rest of a string. It refuses the escape sequences that stand for another character.
func (r *termReader) quoted(quote byte) (string, error) {
	var text []byte
	for i := 0; i < len(r.rest); i++ {
		if r.rest[i] == quote {
			r.advance(i + 1)
			return string(text), nil
		}
		if r.rest[i] == '\\' && i+1 < len(r.rest) {
			i++
			if strings.IndexByte("bdefnrstvx^01234567", r.rest[i]) >= 0 {
				return "", fmt.Errorf(`the escape sequence \%c is not supported; in a regular expression, write \\%[1]c`, r.rest[i])
			}
		}
		text = append(text, r.rest[i])
	}
	return "", errors.New("a string does not end")
}
