package origin

import (
	"net/url"
	"slices"
	"strings"
)

// Sender collects the evidence whether a WebSocket request comes from a browser. Many MQTT libraries send an
// Origin header too, which they derive from the broker's URL. The zero value is a request without headers.
//
// A web page cannot change or remove any header of a WebSocket request (WHATWG WebSockets §2.2).
type Sender struct {
	browser bool // a header that is typical of browsers
	agent   bool // a User-Agent header
}

// browserHeaders identify a browser whose User-Agent was changed.
var browserHeaders = []string{"accept-language", "pragma", "sec-fetch-dest", "sec-fetch-mode", "sec-fetch-site"}

// AddHeader records one header of the request.
func (s *Sender) AddHeader(name, value string) {
	name = strings.ToLower(name)
	switch {
	case name == "user-agent":
		s.agent = true
		s.browser = s.browser || strings.Contains(value, "Mozilla/") || strings.Contains(value, "Opera/")
	case slices.Contains(browserHeaders, name):
		s.browser = true
	}
}

// IsProgram reports whether the request does not come from a browser, so that its origin is irrelevant.
// origin and host are the values of these headers.
//
// A CDN may replace a browser's headers by a User-Agent of its own. So a request with any User-Agent counts
// as a program's only if its origin is what libraries send: the host itself, or file://.
func (s Sender) IsProgram(origin, host string) bool {
	switch {
	case s.browser:
		return false
	case !s.agent || origin == "file://":
		return true
	}
	page, err := url.Parse(origin)
	return err == nil && hostName(page.Host) == hostName(host)
}
