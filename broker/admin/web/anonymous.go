package web

import (
	"context"
	"net/http"
	"regexp"
)

// anonymousKey is the context key that marks a request of Anonymous. Its value says whether the request may be a tenant's, see UnlessTenants.
type anonymousKey struct{}

func asAnonymous(r *http.Request, maybeTenant bool) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), anonymousKey{}, maybeTenant))
}

// Anonymous reports whether a request has reached a listener's module that needs no API key. The response should not
// reveal paths of this machine.
func Anonymous(r *http.Request) bool { return r.Context().Value(anonymousKey{}) != nil }

// slashed matches the words that contain a slash.
var slashed = regexp.MustCompile(`[^\s"'(=]*/[^\s"':;,)]*`)

// withoutPaths replaces the absolute and relative paths in the text of an error.
func withoutPaths(text string) string {
	return slashed.ReplaceAllStringFunc(text, func(word string) string {
		if word == "input/output" || word == "i/o" || word == "I/O" {
			return word
		}
		return "[path]"
	})
}
