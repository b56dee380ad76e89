package luaconv

import (
	"errors"
	"strconv"
	"strings"
	"unicode"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// hidden replaces a client's password in texts.
const hidden = "[password]"

// shortSecret is the length up to which a secret is replaced only if it is a whole word. It could
// be part of any word otherwise. needle is the length of the prefix by which a longer secret is
// found, because texts may be truncated.
const (
	shortSecret = 2
	needle      = 12
)

// luaQuoted escapes a string like string.format("%q").
var luaQuoted = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", "\\\n", "\r", `\r`, "\x00", `\0`)

// RedactError removes a client's password from an error. Errors of scripts and databases often contain the
// invalid value.
func RedactError(err error, secret []byte) error {
	if _, ok := errors.AsType[*sandbox.LimitError](err); ok { // contains no data of clients
		return err
	}
	text := err.Error()
	clean := redact(text, string(secret))
	if clean == text {
		return err
	}
	stack := ""
	if inLua, ok := errors.AsType[*sandbox.ScriptError](err); ok {
		stack = redact(inLua.Stack, string(secret))
	}
	return &sandbox.ScriptError{Message: clean, Stack: stack}
}

// redact replaces a secret in a text: unchanged, in quoted form, or truncated. It does not search the
// replacements, which may contain a short secret.
func redact(text, secret string) string {
	if secret == "" {
		return text
	}
	quoted := strconv.Quote(secret)
	forms := []string{secret, quoted[1 : len(quoted)-1], luaQuoted.Replace(secret)}
	var out strings.Builder
	for {
		from, to := find(text, forms)
		if from < 0 {
			return out.String() + text
		}
		if len(secret) <= shortSecret && !isWholeWord(text, from, to) {
			out.WriteString(text[:to])
		} else {
			out.WriteString(text[:from] + hidden)
		}
		text = text[to:]
	}
}

// find returns the position of the first form of a secret in a text, which may be truncated. from is -1
// if there is none.
func find(text string, forms []string) (from, to int) {
	from = -1
	for _, form := range forms {
		n := min(len(form), needle)
		i := strings.Index(text, form[:n])
		if i < 0 || from >= 0 && i > from {
			continue
		}
		for n < len(form) && i+n < len(text) && text[i+n] == form[n] {
			n++
		}
		if i != from || i+n > to {
			from, to = i, i+n
		}
	}
	return from, to
}

// isWholeWord reports whether text[from:to] is a whole word.
func isWholeWord(text string, from, to int) bool {
	word := func(i int) bool {
		return i >= 0 && i < len(text) && (text[i] == '_' || text[i] >= 0x80 || unicode.IsLetter(rune(text[i])) ||
			unicode.IsDigit(rune(text[i])))
	}
	return !word(from-1) && !word(to)
}
