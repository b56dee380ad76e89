package docs

import (
	_ "embed"
	"strings"
)

//go:embed runbooks.md
var runbooks string

// Runbook returns the section of runbooks.md for an alarm in Markdown, without its heading. It returns "" if there is none.
func Runbook(alarm string) string {
	_, rest, _ := strings.Cut(runbooks, "\n## "+alarm+"\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	return strings.TrimSpace(section)
}
