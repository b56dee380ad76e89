package conf

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Entry is an assignment in a source, before its key is looked up. Immutable.
type Entry struct {
	Key, Value string // without surrounding spaces; the value may be empty
	Origin     Origin
	Column     int // position of the key in its line in bytes, from 1; 0 outside files

	literal bool // $(KEY) in the value is not a reference
}

// Parse parses text in VerneMQ's file format. A line is empty, a comment that begins with #, KEY =
// VALUE, or include FILES. The value ends at a #, and may contain further =. "" is an empty value.
// A value in single quotes, or in three at each end, may contain # and line breaks, see cutQuoted.
// CRLF and a byte order mark are accepted.
//
// All other lines, and include lines, are errors. The entries of the valid lines are returned in
// any case. Their origin is from, with the line number. text is not retained.
//
// Source: cuttlefish 3.9, conf_parse.peg.
func Parse(from Origin, text []byte) ([]Entry, []Problem) {
	return parseWith(from, text, func(at Entry) ([]Entry, []Problem) {
		p := Problem{Token: "include", Column: at.Column, Text: "this file cannot include others", Remedy: "move the line into the configuration file"}
		return nil, []Problem{p.at(at.Origin)}
	})
}

// parseWith implements Parse. It calls include for each include line, in order.
func parseWith(from Origin, text []byte, include func(at Entry) ([]Entry, []Problem)) ([]Entry, []Problem) {
	var entries []Entry
	var problems []Problem
	from.Line = 1
	for rest, more := decode(text), true; more; {
		lines := statement(rest)
		e, p := parseLine(strings.TrimSuffix(lines, "\r"))
		e.Origin = from
		from.Line += 1 + strings.Count(lines, "\n")
		rest, more = strings.CutPrefix(rest[len(lines):], "\n")
		if p.Text != "" {
			p.Column = e.Column
			problems = append(problems, p.at(e.Origin))
		}
		switch {
		case p.Text != "" && p.Severity == Error || e.Key == "":
		case e.Key == includeKey:
			more, bad := include(e)
			entries, problems = append(entries, more...), append(problems, bad...)
		default:
			entries = append(entries, e)
		}
	}
	return entries, problems
}

// includeKey is the key of the Entry for an include line. No other line has this key.
const includeKey = "include "

// statement returns the first line of text, with the following lines that belong to its quoted
// value. An error applies to all these lines, because they may be parts of a secret.
func statement(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	key, value, _ := strings.Cut(line, "=")
	value = strings.TrimLeft(value, " \t")
	if strings.Contains(key, "#") {
		return line // a comment
	}
	_, after, ok := cutQuoted(text[len(line)-len(value):])
	if !ok {
		return line
	}
	last, _, _ := strings.Cut(after, "\n")
	return text[:len(text)-len(after)+len(last)]
}

// cutQuoted returns the quoted value at the beginning of text, and the text after it. ok is false
// if there is none. A value between three quotes does not include the line breaks at its ends.
func cutQuoted(text string) (value, after string, ok bool) {
	if inner, found := strings.CutPrefix(text, "'''"); found {
		if value, after, ok = strings.Cut(inner, "'''"); ok {
			return strings.Trim(value, "\r\n"), after, true
		}
	}
	if inner, found := strings.CutPrefix(text, "'"); found {
		return strings.Cut(inner, "'")
	}
	return "", text, false
}

// parseLine returns the entry of a statement and its error or warning. The key is empty for an
// empty line or a comment.
func parseLine(line string) (e Entry, p Problem) {
	body := strings.TrimLeft(line, " \t")
	if body == "" || body[0] == '#' {
		return Entry{}, p
	}
	e.Column = len(line) - len(body) + 1
	bad := func(token, format string, args ...any) (Entry, Problem) {
		return e, Problem{Token: token, Text: fmt.Sprintf(format, args...), Remedy: "write KEY = VALUE, or # before a comment"}
	}
	if !utf8.ValidString(body) {
		return bad(keyStart.FindString(body), "the line is not UTF-8")
	}
	if before, _, _ := strings.Cut(body, "#"); !strings.Contains(before, "=") {
		if words := strings.Fields(before); len(words) == 2 && words[0] == "include" {
			e.Key, e.Value = includeKey, words[1]
			return e, p
		}
	}
	key, val, ok := strings.Cut(body, "=")
	key = strings.TrimRight(key, " \t")
	if !ok {
		return bad(keyStart.FindString(body), "%s is not an assignment", quoteStart(body, "the line"))
	}
	if why := badKey(key); why != "" {
		return bad(keyStart.FindString(key), "%s is not a setting name: %s", quoteStart(key, "the text before ="), why)
	}
	e.Key = key
	e.Value, p = parseValue(key, val)
	return e, p
}

// keyStart matches the beginning of a text that looks like a key: lower-case words, joined by dots or
// underscores.
var keyStart = regexp.MustCompile(`^[a-z]+[._][\w.@\\-]*`)

// quoteStart names a malformed text in an error: by the key at its start, or else as other. What follows
// the key may be a secret, and so may a line without a key: the rest of a value that was wrapped.
func quoteStart(text, other string) string {
	switch key := keyStart.FindString(text); key {
	case "":
		return other
	case text:
		return strconv.Quote(key)
	default:
		return strconv.Quote(key + "...")
	}
}

// parseValue returns the value after the = of a line.
func parseValue(key, text string) (value string, p Problem) {
	text = strings.TrimSpace(text)
	if value, after, ok := cutQuoted(text); ok {
		after = strings.TrimSpace(after)
		if after != "" && after[0] != '#' {
			return "", Problem{Token: key, Text: fmt.Sprintf("the value of %q has no closing quote", key), Remedy: "write KEY = 'VALUE', without further quotes"}
		}
		return value, p
	}
	value, _, comment := strings.Cut(text, "#")
	if trimmed := strings.TrimSpace(value); comment && trimmed != "" && trimmed == value {
		p = Problem{Token: key, Severity: Warning, Text: fmt.Sprintf("the value of %q is cut off at the #", key), Remedy: "put the value in single quotes if the # " +
			"is part of it, or add a space before the # if it starts a comment"}
	}
	value = written(value)
	if strings.HasPrefix(value, "'") && p.Text == "" {
		p = Problem{Token: key, Severity: Warning, Text: fmt.Sprintf("the single quote before the value of %q is part of it", key), Remedy: "remove it, or add a closing quote"}
	}
	if inner, ok := strings.CutPrefix(value, `"`); ok && p.Text == "" && strings.HasSuffix(inner, `"`) {
		p = Problem{Token: key, Severity: Warning, Text: fmt.Sprintf("the double quotes around the value of %q are part of it", key), Remedy: "remove them, or put single quotes around them if they are intended"}
	}
	return value, p
}

// written returns the value for a text. VerneMQ's files write an empty value as "".
func written(text string) string {
	text = strings.TrimSpace(text)
	if text == `""` {
		return ""
	}
	return text
}

// Line returns the line of a configuration file that assigns a value to a setting.
func Line(key, value string) string {
	text, ok := writeValue(value)
	if !ok {
		text = value
	}
	return key + " = " + text
}

// writeValue returns a text that parseValue parses as value. ok is false if there is none.
func writeValue(value string) (text string, ok bool) {
	for _, text := range []string{value, "'" + value + "'", "'''\n" + value + "\n'''"} {
		back, p := parseValue("", text)
		if p.Text == "" && back == value && (text != value || !strings.Contains(value, "\n")) {
			return text, true
		}
	}
	return "", false
}

// badKey returns the syntax error of a key, or "". Dots inside a part are written \.
func badKey(key string) string {
	for seg := range strings.SplitSeq(strings.ReplaceAll(key, `\.`, "_"), ".") {
		if seg == "" {
			return "a part between two dots is empty"
		}
		for _, r := range seg {
			letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
			if !letter && r != '_' && r != '-' && r != '@' {
				return fmt.Sprintf("%q is not allowed in it", r)
			}
		}
	}
	return ""
}

// parseAssignment parses KEY=VALUE of --set and of the command set.
func parseAssignment(from Origin, text string) (Entry, *Problem) {
	key, val, ok := strings.Cut(text, "=")
	key = strings.TrimSpace(key)
	from.Name = key
	if bad := badKey(key); !ok || bad != "" {
		if i := strings.IndexAny(key, " \t:"); i >= 0 { // the rest may be a secret
			key = key[:i] + "..."
		}
		from.Name = key
		p := Problem{Token: key, Text: fmt.Sprintf("%q is not an assignment", key), Remedy: "write KEY=VALUE"}.at(from)
		return Entry{}, &p
	}
	return Entry{Key: key, Value: written(val), Origin: from}, nil
}
