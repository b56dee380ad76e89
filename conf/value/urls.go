package value

import (
	"regexp"
	"strconv"
	"strings"
)

// Parts of URLs that may be secret: the user name with or without a password, and the query.
var (
	userinfo = regexp.MustCompile(`(?i)([a-z]://)[^\s/?#@"]*@`)
	queries  = regexp.MustCompile(`(?i)([a-z]://[^\s?]*\?)\S+?("?(?:\s|$))`)
)

// HideURLSecrets hides the user name, password and query of each URL in a text, for logs, metrics
// and read-only API keys. It cannot recognize a token in the path.
func HideURLSecrets(text string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	return queries.ReplaceAllString(userinfo.ReplaceAllString(text, "${1}"+Hidden+"@"), "${1}"+Hidden+"${2}")
}

// QuoteURL quotes a text that should be a URL but is not, for an error. Its parts cannot be told apart,
// so it hides everything up to the last @ and from the first ? on.
func QuoteURL(text string) string {
	at, query := strings.LastIndexByte(text, '@'), strings.IndexByte(text, '?')
	switch {
	case query >= 0 && query < at:
		return strconv.Quote(Hidden)
	case query >= 0:
		text = text[:query+1] + Hidden
	}
	if at >= 0 {
		text = Hidden + text[at:]
	}
	return strconv.Quote(text)
}
