package lualib

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// maxRedirects is the number of redirects that a request follows.
const maxRedirects = 5

var httpRequest = []Param{
	{"pool_id", "string", "a pool"}, {"url", "string", "http://... or https://..."},
	{"body", "string|table?", "request body; a table is sent as a form"}, {"headers", "table?", "values by name"},
}

func httpFunction(name string) Function {
	return Function{Name: name, Params: httpRequest, Returns: "table|boolean",
		Doc: "Sends a " + strings.ToUpper(name) + " request and returns {status, headers, ref}, or false if the server could not be reached. A body longer than script.http_max_response is an error."}
}

var httpModule = Module{
	Name: "http", Waits: true, Doc: "HTTP client. Certificates are verified; up to 5 redirects are followed.",
	Functions: []Function{
		{Name: "ensure_pool", Params: []Param{{"options", "table", "pool_id (pool_http) and size (10): connections per server"}}, Returns: "boolean", Doc: "Creates a connection pool."},
		httpFunction("get"), httpFunction("put"), httpFunction("post"), httpFunction("delete"),
		{Name: "body", Params: []Param{{"ref", "string", "ref of a response"}}, Returns: "string", Doc: "Returns the body of a response."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		f := map[string]lua.LGFunction{
			"ensure_pool": b.httpEnsure,
			"body": func(L *lua.LState) int {
				L.Push(L.Get(1)) // ref is the body
				return 1
			},
		}
		for _, name := range []string{"get", "put", "post", "delete"} {
			f[name] = func(L *lua.LState) int { return b.httpDo(L, "http."+name, strings.ToUpper(name)) }
		}
		return f
	},
}

type httpOptions struct{ size int }

// httpPool has connections to any number of servers.
type httpPool struct{ client *http.Client }

// Close closes idle connections.
func (p *httpPool) Close() { p.client.CloseIdleConnections() }

func newHTTPPool(o httpOptions) (*httpPool, error) {
	dialer := &headDialer{}
	return &httpPool{&http.Client{
		Transport: &http.Transport{
			DialContext: dialer.DialContext, DialTLSContext: dialer.DialTLSContext,
			MaxConnsPerHost: o.size, MaxIdleConnsPerHost: o.size, MaxIdleConns: 10 * o.size,
			IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10, ForceAttemptHTTP2: true,
		},
		CheckRedirect: func(_ *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects {
				return fmt.Errorf("more than %d redirects", maxRedirects)
			}
			return nil
		},
	}}, nil
}

func (b *binding) httpEnsure(L *lua.LState) int {
	o := ReadOptions(L, b.state, "http.ensure_pool")
	name, size := o.Pool("pool_http", 10)
	o.Done()
	if err := b.http.Ensure(name, size, httpOptions{size}, newHTTPPool); err != nil {
		L.RaiseError("http.ensure_pool: %s", err.Error())
	}
	L.Push(lua.LTrue)
	return 1
}

// httpDo sends a request. Invalid arguments raise an error. Errors of the network are logged, and
// the function returns false.
func (b *binding) httpDo(L *lua.LState, what, method string) int {
	ctx, cancel := b.state.Context()
	defer cancel()
	pool, release, err := b.http.Use(ctx, text(L, 1))
	if err != nil && ctx.Err() != nil || errors.Is(err, fair.ErrBusy) { // as for a call that has waited in the client's queue
		b.log().Warn("an HTTP request of the script failed", "method", method, "err", b.state.ErrorText(err))
		L.Push(lua.LFalse)
		return 1
	}
	if err != nil {
		L.RaiseError("%s: %s", what, err.Error())
	}
	defer release()
	r := b.httpRequest(L, ctx, what, method)
	answer, names, err := doPreservingCase(pool.client, r)
	if err != nil {
		if of, ok := errors.AsType[*url.Error](err); ok {
			err = of.Err
		}
		b.log().Warn("an HTTP request of the script failed", "method", method, "host", r.URL.Host, "err", b.state.ErrorText(err))
		L.Push(lua.LFalse)
		return 1
	}
	defer answer.Body.Close()
	body, ok := b.httpBody(L, what, answer)
	if !ok {
		L.Push(lua.LFalse)
		return 1
	}
	t := NewTable(L, b.state, 0, 3)
	t.RawSetString("status", lua.LNumber(answer.StatusCode))
	headers := NewTable(L, b.state, 0, len(answer.Header))
	for name, values := range answer.Header {
		headers.RawSetString(names[name], Text(L, b.state, strings.Join(values, ", ")))
	}
	L.SetMetatable(headers, b.caseInsensitiveMeta(L, names))
	t.RawSetString("headers", headers)
	t.RawSetString("ref", body)
	L.Push(t)
	return 1
}

// caseInsensitiveMeta returns the metatable of response headers. It finds a name in upper or lower case.
// names maps the canonical form of a name to that in the table.
func (b *binding) caseInsensitiveMeta(L *lua.LState, names map[string]string) *lua.LTable {
	meta := NewTable(L, b.state, 0, 1)
	canonical := NewTable(L, b.state, 0, len(names))
	for name, written := range names {
		b.state.Charge(L, len(name))
		canonical.RawSetString(name, Text(L, b.state, written))
	}
	meta.RawSetString("__index", L.NewClosure(func(L *lua.LState) int {
		name := http.CanonicalHeaderKey(lua.LVAsString(L.Get(2)))
		L.Push(L.CheckTable(1).RawGet(canonical.RawGetString(name)))
		return 1
	}, canonical))
	return meta
}

// Memory for parts of a request, as a multiple of their length: a URL is parsed and formatted, a
// header is encoded.
const (
	costURL    = 4
	costHeader = 4
)

func (b *binding) httpRequest(L *lua.LState, ctx context.Context, what, method string) *http.Request {
	var body io.Reader
	form := false
	switch x := L.Get(3).(type) {
	case *lua.LTable:
		w := buffer{L: L, state: b.state}
		w.form(Copy(L, b.state, what+": body", x).(*Table))
		body, form = bytes.NewReader(w.b), true
	case lua.LString, lua.LNumber:
		body = strings.NewReader(sandbox.Text(x))
	}
	b.state.Charge(L, costURL*len(text(L, 2)))
	r, err := http.NewRequestWithContext(ctx, method, text(L, 2), body)
	if err != nil || r.URL.Scheme != "http" && r.URL.Scheme != "https" || r.URL.Host == "" {
		L.RaiseError("%s: url: want http://... or https://...", what)
	}
	r.Header.Set("User-Agent", "lunemq")
	switch {
	case form:
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	case body != nil:
		r.Header.Set("Content-Type", "application/octet-stream")
	}
	if t, ok := L.Get(4).(*lua.LTable); ok {
		for _, e := range Copy(L, b.state, what+": headers", t).(*Table).Keys {
			name, v := fmt.Sprint(e.Key), formValue(e.Value)
			b.state.Charge(L, costHeader*(len(name)+len(v)))
			r.Header.Set(name, v)
		}
	}
	if host := r.Header.Get("Host"); host != "" {
		r.Host = host
	}
	return r
}

// firstRead is the initial buffer in bytes for a body of unknown length.
const firstRead = 4 << 10

// httpBody reads the body of a response and charges its memory.
func (b *binding) httpBody(L *lua.LState, what string, answer *http.Response) (lua.LValue, bool) {
	limit := b.Config.httpMaxResponse()
	if answer.ContentLength > int64(limit) {
		L.RaiseError("%s: the response has %d bytes, script.http_max_response is %d", what, answer.ContentLength, limit)
	}
	w := buffer{L: L, state: b.state}
	w.grow(int(max(answer.ContentLength, firstRead)) + 1) // one more byte to detect the end
	for {
		w.grow(1)
		n, err := answer.Body.Read(w.b[len(w.b):cap(w.b)])
		w.b = w.b[:len(w.b)+n]
		if len(w.b) > limit {
			L.RaiseError("%s: the response is longer than script.http_max_response, %d bytes", what, limit)
		}
		if err == io.EOF {
			return w.value(), true
		}
		if err != nil {
			b.log().Warn("the response to an HTTP request of the script was truncated", "host", answer.Request.URL.Host, "err", b.state.ErrorText(err))
			return nil, false
		}
	}
}
