package jsonpath

import (
	"encoding/binary"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// SkipSpace returns the first offset from at on that is not white space.
func SkipSpace(text string, at int) int {
	for at < len(text) && text[at] <= ' ' && (text[at] == ' ' || text[at] == '\n' || text[at] == '\t' || text[at] == '\r') {
		at++
	}
	return at
}

// Scalar scans the string, number, true, false or null at an offset, and returns the offset after it.
// end is negative if there is none. Strings must be valid UTF-8.
func Scalar(text string, at int) (kind Kind, end int) {
	if at >= len(text) {
		return Missing, invalid
	}
	word := ""
	switch text[at] {
	case '"':
		end, _ = stringEnd(text, at)
		return String, end
	case 't':
		kind, word = Bool, "true"
	case 'f':
		kind, word = Bool, "false"
	case 'n':
		kind, word = Null, "null"
	default:
		return Number, numberEnd(text, at)
	}
	if !strings.HasPrefix(text[at:], word) {
		return Missing, invalid
	}
	return kind, at + len(word)
}

// numberEnd scans -?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?.
func numberEnd(text string, at int) int {
	if text[at] == '-' {
		at++
	}
	if at < len(text) && text[at] == '0' {
		at++
	} else {
		at = digitsEnd(text, at)
		if at < 0 {
			return invalid
		}
	}
	if at < len(text) && text[at] == '.' {
		at = digitsEnd(text, at+1)
		if at < 0 {
			return invalid
		}
	}
	if at < len(text) && text[at]|0x20 == 'e' {
		at++
		if at < len(text) && (text[at] == '+' || text[at] == '-') {
			at++
		}
		return digitsEnd(text, at)
	}
	return at
}

// digitsEnd scans one or more digits.
func digitsEnd(text string, at int) int {
	end := at
	for end < len(text) && text[end]-'0' <= 9 {
		end++
	}
	if end == at {
		return invalid
	}
	return end
}

// plain has the bytes that stand for themselves in a string.
var plain = func() (is [256]bool) {
	for c := byte(' '); c < utf8.RuneSelf; c++ {
		is[c] = c != '"' && c != '\\'
	}
	return is
}()

// SkipPlain returns the first offset from at on whose byte is not ASCII, or must be escaped in a string.
func SkipPlain(text string, at int) int {
	const ones = 0x0101010101010101
	for ; at+8 <= len(text); at += 8 {
		w := binary.LittleEndian.Uint64([]byte(text[at : at+8]))
		// The first byte that is not plain gets its high bit. A borrow changes only later bytes.
		if other := (w | (w - ones*' ') | (w ^ ones*'"' - ones) | (w ^ ones*'\\' - ones)) & (ones << 7); other != 0 {
			return at + bits.TrailingZeros64(other)/8
		}
	}
	for at < len(text) && plain[text[at]] {
		at++
	}
	return at
}

// The letters of short escape sequences, and the characters that they stand for.
const (
	escapeLetters = `"\/bfnrt`
	escapedBytes  = "\"\\/\b\f\n\r\t"
)

// stringEnd scans a string, and reports whether it has escape sequences.
func stringEnd(text string, at int) (end int, escaped bool) {
	if at >= len(text) || text[at] != '"' {
		return invalid, false
	}
	for at = SkipPlain(text, at+1); at < len(text); at = SkipPlain(text, at) {
		switch c := text[at]; {
		case c == '"':
			return at + 1, escaped
		case c == '\\' && at+1 < len(text) && strings.IndexByte(escapeLetters, text[at+1]) >= 0:
			at, escaped = at+2, true
		case codeUnit(text[at:]) >= 0:
			at, escaped = at+6, true
		default:
			_, size := utf8.DecodeRuneInString(text[at:])
			if size == 1 { // a control character, a wrong escape sequence or invalid UTF-8
				return invalid, false
			}
			at += size
		}
	}
	return invalid, false
}

// Quoted scans the string at an offset like Scalar, and returns its content, which may share the memory of text.
func Quoted(text string, at int) (content string, end int) {
	switch end, escaped := stringEnd(text, at); {
	case end < 0:
		return "", end
	case escaped:
		return unquote(text[at:end]), end
	default:
		return text[at+1 : end-1], end
	}
}

// codeUnit returns the value of the \uXXXX at the beginning of text, or -1.
func codeUnit(text string) rune {
	if len(text) < 6 || text[:2] != `\u` {
		return -1
	}
	n, err := strconv.ParseUint(text[2:6], 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}

// unquote returns the content of a valid string. A surrogate without its partner becomes U+FFFD.
func unquote(quoted string) string {
	before, rest, escaped := strings.Cut(quoted[1:len(quoted)-1], `\`)
	if !escaped {
		return before
	}
	b := make([]byte, 0, len(quoted))
	for ; escaped; before, rest, escaped = strings.Cut(rest, `\`) {
		b = append(b, before...)
		if rest[0] != 'u' {
			b, rest = append(b, escapedBytes[strings.IndexByte(escapeLetters, rest[0])]), rest[1:]
			continue
		}
		n, _ := strconv.ParseUint(rest[1:5], 16, 16)
		r := rune(n)
		rest = rest[5:]
		if utf16.IsSurrogate(r) {
			r = utf16.DecodeRune(r, codeUnit(rest))
			if r != utf8.RuneError {
				rest = rest[6:]
			}
		}
		b = utf8.AppendRune(b, r)
	}
	return string(append(b, before...))
}
