package alarm

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Cause holds the known details of an alarm's cause. Fields that do not apply are zero. Immutable.
type Cause struct {
	Limit   string   // the limit that was reached, with its value: "max_offline_messages = 1000"
	Cost    string   // how many messages are lost or wait because of it, and since when
	Clients []Client // the most affected clients, in descending order
	Command []string // words of the admin command that helps; nil = the catalogue's command
}

// Client is a client that an alarm affects.
type Client struct {
	ID, Mountpoint string
	Events         int64 // messages or refusals; 0 = unknown
}

// String returns the client identifier and, if it is known, the number of events: "meter-1 (12)".
func (c Client) String() string {
	if c.Events == 0 {
		return c.ID
	}
	return fmt.Sprintf("%s (%d)", c.ID, c.Events)
}

// Remedy returns what to do about the alarm.
func (a *Alarm) Remedy() string { return a.Name.Entry().Remedy }

// CommandLine returns the admin command that helps as a line for a shell. program calls lunemq-admin.
func (a *Alarm) CommandLine(program string) string {
	words := a.Command
	if words == nil {
		for w := range strings.FieldsSeq(a.Name.Entry().Command) {
			words = append(words, strings.ReplaceAll(w, "SUBJECT", a.Subject))
		}
	}
	line := program
	for _, w := range words {
		line += " " + Quote(w)
	}
	return line
}

// Summary returns the text with the cause in one line, for the log and notifications.
func (a *Alarm) Summary() string {
	parts := []string{a.Text}
	if a.Limit != "" && !strings.Contains(a.Text, a.Limit) {
		parts = append(parts, "limit "+a.Limit)
	}
	if a.Cost != "" {
		parts = append(parts, a.Cost)
	}
	if len(a.Clients) > 0 {
		parts = append(parts, "clients "+a.ClientList())
	}
	return strings.Join(parts, "; ")
}

// ClientList returns the clients in one line.
func (c *Cause) ClientList() string {
	names := make([]string, len(c.Clients))
	for i, x := range c.Clients {
		names[i] = x.String()
	}
	return strings.Join(names, ", ")
}

// Quote returns a word for the command line of a POSIX shell. The result has printable characters only.
//
// Spec: POSIX.1-2024, Shell Command Language §2.2.
func Quote(word string) string {
	plain := func(r rune) bool {
		return r < 0x80 && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_=./:@%+,", r))
	}
	switch {
	case word != "" && strings.IndexFunc(word, func(r rune) bool { return !plain(r) }) < 0:
		return word
	case strings.IndexFunc(word, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) < 0:
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for i, r := range word {
		size := len(string(r))
		switch {
		case slices.Contains([]rune{'\\', '\''}, r):
			b.WriteString(`\` + string(r))
		case unicode.IsPrint(r) && r != unicode.ReplacementChar:
			b.WriteRune(r)
		case r == unicode.ReplacementChar && !strings.HasPrefix(word[i:], string(r)): // no UTF-8
			size = 1
			fallthrough
		default:
			for _, c := range []byte(word[i : i+size]) {
				fmt.Fprintf(&b, `\%03o`, c)
			}
		}
	}
	return "$'" + b.String() + "'"
}
