package listener

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gobwas/ws"

	"github.com/lunemq/lunemq/broker/transport/origin"
	"github.com/lunemq/lunemq/broker/transport/socket"
)

// WebSocket holds the WebSocket settings of a listener. All can change while the listener runs, and apply to
// new connections.
type WebSocket struct {
	Paths   []string `key:"websocket_paths" default:"/mqtt,/" mosquitto:"any" reload:"live" doc:"URL paths at which WebSocket clients may connect, separated by commas, or any. The query string is ignored."`
	Origins []string `key:"allowed_origins" vernemq:"any" mosquitto:"any" risk:"any web page that is open in a browser of your network can connect to the broker from there" reload:"live" doc:"Browser origins that may connect in addition to the broker's own host: a comma-separated list such as https://example.org, or any. Clients other than browsers can always connect. For pages without TLS, admin.allowed_hosts lists the broker's own host names."`
	Forwarded
	RequestLimits
	// MaxFrame is max_ws_frame_size, in bytes.
	MaxFrame int64
}

// RequestLimits limit the size of an HTTP request's head.
type RequestLimits struct {
	Line  int `key:"max_request_line_length" default:"8000" range:"64..1048576" unit:"bytes" reload:"restart" doc:"Maximum length of the request line from HTTP and WebSocket clients."`
	Value int `key:"max_header_value_length" default:"4096" range:"64..1048576" unit:"bytes" reload:"restart" doc:"Maximum length of a header value from HTTP and WebSocket clients."`
}

// Limits of a request's head that cannot be configured.
const (
	maxHeaders    = 100
	maxHeaderName = 256 // bytes
	maxPadding    = 64  // blanks before a value, and carriage returns, in one line
)

// anyPath in WebSocket.Paths accepts all paths.
const anyPath = "any"

// check reports invalid settings. key is the name of the listener's setting.
func (o *WebSocket) check(key string, report func(key, text, remedy string)) {
	o.Forwarded.check(key, report)
	invalid := func(p string) bool {
		return p != anyPath && (!strings.HasPrefix(p, "/") || strings.ContainsAny(p, "?# "))
	}
	if len(o.Paths) == 0 || slices.ContainsFunc(o.Paths, invalid) {
		report(key+".websocket_paths", fmt.Sprintf("websocket_paths %q is not a list of URL paths", o.Paths), "write paths such as /mqtt,/ws without a query string, or any")
	}
}

// subprotocols are the WebSocket names of MQTT. CONNECT has the version.
var subprotocols = []string{"mqtt", "mqttv3.1"}

// upgrade accepts a client's WebSocket request. Compression is not offered. timeout starts when the
// client could send its first byte.
//
// Spec: RFC 6455 §4.2; MQTT 5.0 §6 [MQTT-6.0.0-3] [MQTT-6.0.0-4].
func (e *handshake) upgrade(o *WebSocket, timeout time.Duration) error {
	r := &request{Conn: e.conn, limits: o.RequestLimits, awaitTurn: e.awaitTurn}
	offered := ""
	u := ws.Upgrader{
		OnRequest: func(uri []byte) error {
			if path, _, _ := strings.Cut(string(uri), "?"); !slices.Contains(o.Paths, path) && !slices.Contains(o.Paths, anyPath) {
				return reject(http.StatusNotFound, fmt.Sprintf("no resource %.100q; websocket_paths is %s", path, strings.Join(o.Paths, ",")))
			}
			return nil
		},
		OnHost: func(host []byte) error {
			r.host = string(host)
			return nil
		},
		OnHeader: func(key, value []byte) error {
			kept := len(r.forwarded) + len(r.names)
			r.addHeader(o, string(key), string(value))
			if len(r.forwarded)+len(r.names) > kept {
				return e.received(len(value))
			}
			return nil
		},
		Protocol: func(name []byte) bool {
			if slices.Contains(subprotocols, string(name)) {
				offered = string(name)
			}
			return offered != ""
		},
		OnBeforeUpgrade: func() (ws.HandshakeHeader, error) {
			if offered == "" {
				return nil, reject(http.StatusBadRequest, "the client offers none of the subprotocols mqtt and mqttv3.1")
			}
			return nil, e.checkHeaders(o, r)
		},
	}
	e.deadline(e.peer.Since.Add(timeout))
	if _, err := u.Upgrade(r); err != nil {
		r.sendError(err)
		switch {
		case e.limit != Admitted:
			return e.limit
		case r.isHealthCheck(err):
			return ErrHealthCheck
		case errors.Is(err, os.ErrDeadlineExceeded):
			return fmt.Errorf("websocket: no complete request within mqtt_connect_timeout (%s): %w", timeout, err)
		}
		return fmt.Errorf("websocket: %w", err)
	}
	e.conn = newWSConn(socket.WithRawCalls(e.conn), r.rest, o.MaxFrame, &e.listener.turns)
	return nil
}

// checkHeaders decides whether a request may be upgraded, and takes the client's address and name
// from a trusted proxy.
func (e *handshake) checkHeaders(o *WebSocket, r *request) error {
	if !r.sender.IsProgram(r.origin, r.host) && !origin.Permitted(o.Origins, r.origin, r.host, e.listener.spec.TLS != nil, e.listener.spec.Hosts) {
		return reject(http.StatusForbidden, fmt.Sprintf("origin %.100q may not connect to %.100q: it is not in allowed_origins", r.origin, r.host))
	}
	if !o.On {
		return nil
	}
	if !o.trusts(e.peer.Remote.Addr()) {
		return reject(http.StatusForbidden, "the connection does not come from a trusted proxy (proxy_xff_trusted_intermediate)")
	}
	if o.UseName && len(r.names) > 0 {
		if len(r.names) > 1 || r.names[0] == "" {
			return reject(http.StatusBadRequest, fmt.Sprintf("header %s is empty or present twice", o.NameHeader))
		}
		e.peer.Identity, e.peer.Unbound = r.names[0], unbound(optionForwardedName, o.ownName)
	}
	if len(r.forwarded) == 0 {
		return nil // a request of the proxy itself
	}
	from, ok := forwardedClient(r.forwarded)
	if !ok {
		return reject(http.StatusBadRequest, fmt.Sprintf("X-Forwarded-For: %.100q does not begin with an address", r.forwarded[0]))
	}
	if e.setRemote(from) != Admitted {
		return reject(http.StatusServiceUnavailable, e.limit.Error())
	}
	return nil
}

func reject(status int, why string) error {
	return ws.RejectConnectionError(ws.RejectionStatus(status), ws.RejectionReason(why))
}

// request reads the head of an HTTP request within limits, and no byte beyond it. It stores the
// headers that checkHeaders needs.
type request struct {
	net.Conn
	limits RequestLimits
	rest   []byte // received after the head

	input     int                   // bytes so far
	awaitTurn func(input int) error // see handshake.awaitTurn

	origin, host     string
	forwarded, names []string
	sender           origin.Sender

	lineNumber int  // of the current line; 0 is the request line
	length     int  // bytes of the line, or of its header value
	padding    int  // bytes of the line that length leaves out
	inValue    bool // after a header's colon
	done       bool
	wrote      bool

	word      []byte // the start of the current line, up to len(keyHeader) bytes
	safe      bool   // the method is GET, HEAD or OPTIONS
	webSocket bool   // there is a header Sec-WebSocket-Key
}

// errTooLong is the status, 414 or 431, for a request that exceeds a limit.
type errTooLong struct{ status int }

// Error implements error.
func (e errTooLong) Error() string { return http.StatusText(e.status) }

// addHeader stores a header if checkHeaders needs it.
func (r *request) addHeader(o *WebSocket, key, value string) {
	r.sender.AddHeader(key, value)
	switch {
	case strings.EqualFold(key, "Origin"):
		r.origin = value
	case strings.EqualFold(key, "X-Forwarded-For"):
		r.forwarded = append(r.forwarded, value)
	}
	if strings.EqualFold(key, o.NameHeader) {
		r.names = append(r.names, value)
	}
}

// Read returns only bytes of the head.
func (r *request) Read(p []byte) (int, error) {
	if r.done {
		return 0, io.EOF
	}
	n, err := r.Conn.Read(p)
	r.input += n
	if err := r.awaitTurn(r.input); err != nil {
		return 0, err
	}
	for i, b := range p[:n] {
		if err := r.scan(b); err != nil {
			return 0, err
		}
		if r.done {
			r.rest = slices.Clone(p[i+1 : n])
			return i + 1, nil
		}
	}
	return n, err
}

// scan processes one byte of the head.
func (r *request) scan(b byte) error {
	switch first := r.lineNumber == 0 && r.length == 0; {
	case first && b == 0x10:
		return mqttToWebSocket
	case first && b == 0x16:
		return tlsToWebSocket
	case b == '\n':
		if r.lineNumber == 0 {
			method, _, _ := strings.Cut(string(r.word), " ")
			r.safe = method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
		}
		r.word = r.word[:0]
		r.done = r.lineNumber > 0 && r.length == 0 && !r.inValue
		r.lineNumber++
		r.length, r.padding, r.inValue = 0, 0, false
		if r.lineNumber > maxHeaders {
			return errTooLong{http.StatusRequestHeaderFieldsTooLarge}
		}
		return nil
	case b == '\r', r.inValue && r.length == 0 && (b == ' ' || b == '\t'):
		r.padding++
		if r.padding > maxPadding {
			return errTooLong{http.StatusRequestHeaderFieldsTooLarge}
		}
		return nil
	case b == ':' && r.lineNumber > 0 && !r.inValue:
		r.webSocket = r.webSocket || strings.EqualFold(string(r.word), keyHeader)
		r.inValue, r.length = true, 0
		return nil
	}
	if len(r.word) < len(keyHeader) {
		r.word = append(r.word, b)
	}
	r.length++
	switch {
	case r.lineNumber == 0 && r.length > r.limits.Line:
		return errTooLong{http.StatusRequestURITooLong}
	case r.inValue && r.length > r.limits.Value, r.lineNumber > 0 && !r.inValue && r.length > maxHeaderName:
		return errTooLong{http.StatusRequestHeaderFieldsTooLarge}
	}
	return nil
}

// keyHeader is in each request of a WebSocket client. Unlike Upgrade, it also passes a proxy that is not
// configured for WebSocket, whose requests must be logged.
const keyHeader = "Sec-WebSocket-Key"

// isHealthCheck reports whether an upgrade failed with err because the peer sent nothing, or a complete
// request that does not ask for WebSocket.
func (r *request) isHealthCheck(err error) bool {
	return r.lineNumber == 0 && r.length == 0 && hungUp(err) || r.done && r.safe && !r.webSocket
}

// Write sends a response of the upgrader.
func (r *request) Write(p []byte) (int, error) {
	r.wrote = true
	return r.Conn.Write(p)
}

// sendError sends an error response unless the upgrader has sent one.
func (r *request) sendError(err error) {
	status := http.StatusBadRequest
	var long errTooLong
	switch {
	case r.wrote || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed):
		return
	case errors.As(err, &long):
		status = long.status
	}
	_, _ = fmt.Fprintf(r.Conn, "HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", status, http.StatusText(status))
}

// Spec returns the options for Open. The caller adds limits and callbacks.
func (s WS) Spec(name string) Spec {
	spec := s.Client.spec("ws."+name, "mqttws", s.Address)
	spec.WebSocket, spec.Proxy = &s.WebSocket, s.Proxy
	return spec
}

// Spec returns the options for Open. The caller adds limits and callbacks.
func (s WSS) Spec(name string) Spec {
	spec := s.Client.spec("wss."+name, "mqttwss", s.Address)
	s.TLS.fields = s.CertificateFields
	spec.TLS, spec.Identity, spec.WebSocket, spec.Proxy = &s.TLS, s.Identity, &s.WebSocket, s.Proxy
	return spec
}
