package httppost

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Settings are the settings that a Client uses, for target.Driver.
var Settings = []string{"format", "username", "password", "token", "http_header"}

// IsHTTP reports whether a sink has an http or https URL.
func IsHTTP(c *target.Config) bool { return c.URL.Scheme() == "http" || c.URL.Scheme() == "https" }

// IsLineProtocol reports whether a sink with such a URL writes InfluxDB's line protocol.
func IsLineProtocol(c *target.Config) bool {
	if c.Format == "auto" {
		return strings.HasSuffix(c.URL.Parsed().Path, "/write")
	}
	return c.Format == "influxdb" || c.Format == "victoriametrics"
}

// Client sends requests to the URL of a sink. Owned by one goroutine.
type Client struct {
	// URL has no user name and password. It may be changed before the first request.
	URL *url.URL

	config    *target.Config
	header    http.Header
	transport *http.Transport // nil until the first request, and after a failure
}

// headerName matches a token. Spec: RFC 9110 §5.6.2.
var headerName = regexp.MustCompile("^[-!#$%&'*+.^_`|~0-9A-Za-z]+$")

// New checks the settings. tokenScheme precedes the token in the Authorization header.
func New(c *target.Config, contentType, tokenScheme string) (*Client, error) {
	x := &Client{URL: c.URL.Parsed(), config: c, header: http.Header{"Content-Type": {contentType}, "User-Agent": {"LuneMQ"}}}
	x.URL.User = nil
	user, password := c.Login()
	switch {
	case len(c.URL.Hosts(0)) != 1:
		return nil, c.Errorf("url", "write http://HOST:PORT/PATH", "an HTTP sink needs exactly one host")
	case c.UsesTLS() && c.URL.Scheme() == "http":
		return nil, c.Errorf("url", "write https://", "the sink has TLS settings, but its URL begins with http://")
	case strings.ContainsAny(c.Token.Reveal(), "\r\n\x00"):
		return nil, c.Errorf("token", "remove it", "the token contains a line break")
	case !c.Token.IsZero() && (user != "" || password != ""):
		return nil, c.Errorf("token", "remove one of them", "the sink has both a token and a user name or password")
	case !c.Token.IsZero():
		x.header.Set("Authorization", tokenScheme+" "+c.Token.Reveal())
	case user != "" || password != "":
		(&http.Request{Header: x.header}).SetBasicAuth(user, password)
	}
	for name, v := range c.HTTPHeaders {
		if !headerName.MatchString(name) || strings.ContainsAny(v.Reveal(), "\r\n\x00") {
			return nil, c.Errorf("http_header."+name, "use letters, digits and - in the name, and one line as the value", "the header is invalid")
		}
		x.header.Set(name, v.Reveal())
	}
	return x, nil
}

// Response is the answer to a request.
type Response struct {
	Status int
	Header http.Header
	Body   []byte // its beginning
}

// maxBody is the part of a response that is read, in bytes.
const maxBody = 1 << 20

// Post sends a body to the URL. It does not follow redirects: that would turn the request into a GET, whose success
// confirms nothing. An error is a *target.Error, and means that there was no answer.
func (x *Client) Post(ctx context.Context, body []byte) (*Response, error) {
	return x.do(ctx, http.MethodPost, x.URL, body)
}

// Get is like Post for a GET of another path of the server.
func (x *Client) Get(ctx context.Context, path string) (*Response, error) {
	return x.do(ctx, http.MethodGet, &url.URL{Scheme: x.URL.Scheme, Host: x.URL.Host, Path: path}, nil)
}

func (x *Client) do(ctx context.Context, method string, to *url.URL, body []byte) (*Response, error) {
	if x.transport == nil {
		config, err := x.config.TLSConfig()
		if err != nil {
			return nil, err
		}
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			return x.config.DialWith(ctx, address, config)
		}
		x.transport = &http.Transport{DialContext: dial, DialTLSContext: dial, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 64 << 10}
	}
	request, err := http.NewRequestWithContext(ctx, method, to.String(), bytes.NewReader(body))
	if err != nil {
		return nil, x.config.Unreachable(errors.Unwrap(err)) // the outer error has the URL
	}
	request.Header, request.Host = x.header, x.header.Get("Host")
	response, err := x.transport.RoundTrip(request)
	if err != nil {
		x.Close()
		return nil, x.config.Unreachable(err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusSwitchingProtocols { // its body is the connection, which ctx does not end
		return &Response{Status: response.StatusCode, Header: response.Header}, nil
	}
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxBody)) // the status decides
	return &Response{response.StatusCode, response.Header, text}, nil
}

// Close closes the connections. The next request reads the TLS files again.
func (x *Client) Close() {
	if x.transport != nil {
		x.transport.CloseIdleConnections()
		x.transport = nil
	}
}

// OK reports whether the status is 2xx.
func (r *Response) OK() bool { return r.Status/100 == 2 }

// RejectsData reports whether the status blames the body of the request.
func (r *Response) RejectsData() bool {
	return r.Status == http.StatusBadRequest || r.Status == http.StatusRequestEntityTooLarge || r.Status == http.StatusUnprocessableEntity
}

// Describe returns the status and the beginning of the body in one line.
func (x *Client) Describe(r *Response) string {
	// Secrets are hidden first, so that none is cut in two.
	body := x.config.Redact(string(r.Body))
	body = strings.Join(strings.Fields(strings.ToValidUTF8(body[:min(len(body), 8<<10)], "?")), " ")
	return strings.TrimSuffix(fmt.Sprintf("the server answered %d %s: %.300s", r.Status, http.StatusText(r.Status), body), ": ")
}

// Failure returns the error for an answer that concerns the target as a whole.
func (x *Client) Failure(r *Response) *target.Error {
	setting, remedy := "url", "see the log of the server"
	switch {
	case r.Status == http.StatusUnauthorized || r.Status == http.StatusForbidden:
		setting, remedy = "password", "check the credentials, and that they permit writing"
		if !x.config.Token.IsZero() {
			setting = "token"
		}
	case r.Status/100 == 3:
		remedy = "sinks do not follow redirects; use the final URL"
	case r.Status == http.StatusUnsupportedMediaType:
		setting, remedy = "format", "choose a format that the server accepts"
	case r.Status/100 == 4 && r.Status != http.StatusTooManyRequests && r.Status != http.StatusRequestTimeout:
		remedy = "check the path and the parameters of the URL, and that the database exists"
	}
	err := x.config.Errorf(setting, remedy, "%s", x.Describe(r))
	// An unhandled exception, a firewall that inspects bodies, and a duplicate key.
	err.Suspect = r.Status == http.StatusInternalServerError || r.Status == http.StatusForbidden || r.Status == http.StatusConflict
	return err
}
