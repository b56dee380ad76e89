package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf/value"
)

// maxBody is the maximum size of a request's body in bytes. The admin socket accepts modules of
// scripts, which are larger.
const (
	maxBody      = 1 << 20
	maxLocalBody = 64 << 20
)

// The memory of a request, in bytes.
const (
	RequestBytes = 256 << 10 // its connection, and a small answer
	bodyCopies   = 5         // while it is read, unescaped and logged
	tokenBytes   = 256
)

// serveCommand runs the command that the path names. A malformed call gets 400. Like VerneMQ, a failed
// command gets 200 with an alert. X-LuneMQ-Scope tells the dashboard whether the key may change anything, and
// X-LuneMQ-Mountpoint whether it is that of a tenant.
func (o Options) serveCommand(w http.ResponseWriter, r *http.Request) {
	if !slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodPost}, r.Method) {
		w.Header().Set("Allow", "HEAD, GET, POST, OPTIONS")
		Answer(w, r, http.StatusMethodNotAllowed, admin.Alert{"method " + r.Method + " is not allowed"})
		return
	}
	w.Header().Set("X-LuneMQ-Scope", "mgmt")
	if readOnly(r) {
		w.Header().Set("X-LuneMQ-Scope", admin.ViewScope)
	}
	if mountpoint := Mountpoint(r); mountpoint != "" {
		w.Header().Set("X-LuneMQ-Mountpoint", url.PathEscape(mountpoint))
	}
	most := int64(maxBody)
	if o.local {
		most = maxLocalBody
	}
	tokens, err := tokensOf(w, r, most)
	if errors.Is(err, admin.ErrNoMemory) {
		_, _ = io.CopyN(io.Discard, r.Body, most) // many clients read no answer before they have sent the body
		Answer(w, r, http.StatusTooManyRequests, AlertOf(r, err.Error()))
		return
	}
	var call *admin.Call
	if err == nil {
		call, err = o.Registry.ParseFor(r.Context(), Mountpoint(r), tokens)
	}
	if err != nil {
		Answer(w, r, http.StatusBadRequest, AlertOf(r, err.Error()))
		return
	}
	if c := call.Command; c != nil && (!o.mayRun(w, r, call) || call.Changes() && !o.MayChange(w, r)) {
		return
	}
	answer := Answer
	switch call.Format {
	case admin.FormatJSON:
		answer = answerPlainJSON
	case admin.FormatVerneMQ:
		r.Header.Del("Accept")
	case admin.FormatCSV:
		r.Header.Set("Accept", "text/csv")
	}
	call.From, _ = netip.ParseAddrPort(r.RemoteAddr)
	allowProgress(w, r, call)
	result, err := o.Run(r, call)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	if media, _ := accepted(r); err == nil && call.Command != nil && !call.Changes() {
		err = o.Registry.CheckOutput(r.Context(), result, media == "text/plain" && call.Format != admin.FormatJSON)
	}
	switch {
	case errors.Is(err, admin.ErrNoMemory):
		answer(w, r, http.StatusTooManyRequests, AlertOf(r, err.Error()))
	case errors.Is(err, admin.ErrForbidden):
		answer(w, r, http.StatusForbidden, AlertOf(r, err.Error()))
	case errors.Is(err, admin.ErrUsage):
		answer(w, r, http.StatusBadRequest, admin.Alert{value.HideURLSecrets(AlertOf(r, err.Error())[0])})
	case err != nil:
		answer(w, r, http.StatusOK, admin.Alert{value.HideURLSecrets(AlertOf(r, err.Error())[0])})
	default:
		if s, ok := result.(admin.Stream); ok {
			o.stream(w, r, s, call.Format)
			return
		}
		o.writeInTurn(w, r, func(w http.ResponseWriter) {
			if readOnly(r) || !o.local && call.Command != nil && call.Command.Settings {
				result = withoutURLSecrets(result)
			}
			answer(w, r, http.StatusOK, result)
		})
	}
}

// writeInTurn calls write for one answer of a tenant at a time, because formatting a large one takes long. Others get their turn while
// data is sent to the client.
func (o Options) writeInTurn(w http.ResponseWriter, r *http.Request, write func(http.ResponseWriter)) {
	mountpoint := Mountpoint(r)
	if mountpoint == "" {
		write(w)
		return
	}
	t := &turnWriter{w, o.Registry, mountpoint, o.Registry.AwaitFormatting(mountpoint)}
	defer func() { t.end() }()
	write(t)
}

// turnWriter is the writer of writeInTurn.
type turnWriter struct {
	http.ResponseWriter
	registry   *admin.Registry
	mountpoint string
	end        func() // of its turn
}

// Write implements io.Writer.
func (t *turnWriter) Write(p []byte) (int, error) {
	t.end()
	defer func() { t.end = t.registry.AwaitFormatting(t.mountpoint) }()
	return t.ResponseWriter.Write(p)
}

// AlertOf returns the answer for an error. That for a tenant fits into RequestBytes, however much of the request it quotes.
func AlertOf(r *http.Request, text string) admin.Alert {
	if Mountpoint(r) != "" {
		text = admin.Abbreviate(text, RequestBytes/32)
	}
	return admin.Alert{text}
}

// mayRun reports whether a call is allowed over HTTP. If not, it sends the response.
func (o Options) mayRun(w http.ResponseWriter, r *http.Request, call *admin.Call) bool {
	c, why := call.Command, ""
	switch {
	case o.local:
		return true
	case c.Internal:
		why = "only other nodes of the cluster may run " + c.Path
	case c.Secret && readOnly(r):
		why = "the API key is read-only (scope view); " + c.Path + " requires a key with scope mgmt"
	case Mountpoint(r) != "" && c.Confine == nil: // Run refuses it; the reason of SocketOnly would tell of other settings
	case c.SocketOnly != nil:
		if what := c.SocketOnly(call); what != "" {
			why = what + ": run lunemq-admin on the node itself, which uses the admin socket"
		}
	}
	if why != "" {
		Answer(w, r, http.StatusForbidden, admin.Alert{"forbidden: " + why})
	}
	return why == ""
}

// HowToChange is the response to a request that must not change state because of its method.
const HowToChange = "this command changes state: send it as POST (curl -X POST), or put the key in the header x-api-key; a GET with the key as user name is not accepted from browsers"

// MayChange reports whether a request may change state. If not, it sends the response. The request
// must be a POST, or a GET that no link or form of a foreign page can cause.
func (o Options) MayChange(w http.ResponseWriter, r *http.Request) bool {
	switch {
	case readOnly(r):
		Answer(w, r, http.StatusForbidden, admin.Alert{"forbidden: the API key is read-only (scope view); this requires a key with scope mgmt"})
	case r.Method == http.MethodHead, r.Method != http.MethodPost && forgeable(r):
		w.Header().Set("Allow", "POST, OPTIONS")
		Answer(w, r, http.StatusMethodNotAllowed, admin.Alert{HowToChange})
	case crossOrigin(r):
		Answer(w, r, http.StatusForbidden, admin.Alert{"forbidden: cross-origin requests that change state require the header x-api-key"})
	default:
		return true
	}
	return false
}

// forgeable reports whether a foreign web page may have caused this GET request. Browsers add the
// key of a basic authentication that they remember, but never the header x-api-key. Without TLS
// they may omit the headers about the page, so a browser is also recognized by its User-Agent. A
// request without a valid key may come from any program that follows a link.
func forgeable(r *http.Request) bool {
	if r.Header.Get("X-Api-Key") != "" {
		return false
	}
	for _, name := range []string{"Sec-Fetch-Site", "Origin", "Referer", "Accept-Language"} {
		if r.Header.Values(name) != nil {
			return true
		}
	}
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") || !hasKey(r)
}

// aliases are short forms for the first word of a path: for the whole path, and as prefix of a
// longer one.
var aliases = map[string]struct{ alone, prefix string }{
	"cluster":   {"cluster show", "cluster"},
	"sessions":  {"session show", "session"},
	"listeners": {"listener show", "listener"},
	"plugins":   {"plugin show", "plugin"},
}

// tokensOf returns a request as the words of a command line: the words of the path, then the pairs
// of the query and of a form in the body, in their order. It returns an error for malformed escapes
// and bodies, for a body with more than most bytes, and that of admin.Reserve.
func tokensOf(w http.ResponseWriter, r *http.Request, most int64) ([]string, error) {
	size := r.ContentLength
	if size < 0 || size > most {
		size = most
	}
	if err := admin.Reserve(r.Context(), RequestBytes+bodyCopies*size); err != nil {
		return nil, err
	}
	var tokens []string
	for s := range strings.SplitSeq(strings.TrimPrefix(r.URL.EscapedPath(), "/api/v1/"), "/") {
		word, err := url.PathUnescape(s)
		if err != nil {
			return nil, fmt.Errorf("httpapi: path %q: %w", s, err)
		}
		if word != "" {
			tokens = append(tokens, word)
		}
	}
	if len(tokens) > 0 {
		if a, ok := aliases[tokens[0]]; ok {
			if len(tokens) == 1 {
				tokens = strings.Fields(a.alone)
			} else {
				tokens[0] = a.prefix
			}
		}
	}
	tokens, err := appendForm(tokens, r.URL.RawQuery)
	if err != nil || r.Method != http.MethodPost {
		return tokens, err
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, most))
	if err != nil {
		return nil, fmt.Errorf("httpapi: read body: %w", err)
	}
	if len(body) == 0 {
		return tokens, nil
	}
	if t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); t != "application/x-www-form-urlencoded" {
		return nil, fmt.Errorf("httpapi: content type %q is not application/x-www-form-urlencoded", t)
	}
	if err := admin.Reserve(r.Context(), tokenBytes*int64(bytes.Count(body, []byte("&")))); err != nil {
		return nil, err
	}
	return appendForm(tokens, string(body))
}

// appendForm appends one token for each pair of a form. Unlike url.ParseQuery it keeps the order,
// and "--flag" differs from "--flag=".
func appendForm(tokens []string, form string) ([]string, error) {
	for pair := range strings.SplitSeq(form, "&") {
		if pair == "" {
			continue
		}
		token, err := url.QueryUnescape(pair)
		if err != nil {
			name, _, _ := strings.Cut(pair, "=") // the value may be a secret
			return nil, fmt.Errorf("httpapi: query %q has an invalid escape; write %% as %%25", name)
		}
		tokens = append(tokens, strings.Clone(token)) // a stored argument must not keep the body in memory
	}
	return tokens, nil
}

// crossOrigin reports whether a browser sent the request for a page of another origin. Requests
// with the header x-api-key are excluded, because such a page can only set it if it has a key.
func crossOrigin(r *http.Request) bool {
	if r.Header.Get("X-Api-Key") != "" {
		return false
	}
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}
	origin := r.Header.Get("Origin")
	if origin == "" {
		return false
	}
	u, err := url.Parse(origin)
	return err != nil || u.Host != r.Host
}
