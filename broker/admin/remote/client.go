package remote

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strings"
	"syscall"
	"time"
)

// dialTimeout limits the time to connect. A command has no time limit.
const dialTimeout = 5 * time.Second

// progressHeader asks the broker for the progress of a long command. The broker sends a line of it in this
// header of each interim response.
const progressHeader = "X-LuneMQ-Progress"

// send posts the call to the broker and returns its answer, as text unless the
// call asks for JSON. If progress is not nil, it gets the status of a long command.
// All words are in the body: they may be secrets, which must not be in an access
// log, and may have characters that a path cannot have.
func send(ctx context.Context, o options, words []string, progress func(string)) (*http.Response, error) {
	base, where := "http://localhost", o.socket
	dialer := &net.Dialer{Timeout: dialTimeout}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext,
		DisableKeepAlives: true}
	if o.url != "" {
		base, where = strings.TrimRight(o.url, "/"), o.url
		if u, err := url.Parse(base); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("--url %s is not of the form http://HOST:PORT", o.url)
		}
	} else {
		transport.Proxy = nil
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", o.socket)
		}
	}
	tokens := make([]string, len(words))
	for i, w := range words {
		tokens[i] = url.QueryEscape(w)
	}
	ctx = httptrace.WithClientTrace(ctx,
		&httptrace.ClientTrace{Got1xxResponse: func(_ int, h textproto.MIMEHeader) error {
			if line := h.Get(progressHeader); line != "" && progress != nil {
				progress(line)
			}
			return nil
		}})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/api/v1/", strings.NewReader(strings.Join(tokens, "&")))
	if err != nil {
		return nil, fmt.Errorf("--url %s: %w", o.url, err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", o.accept)
	if progress != nil {
		req.Header.Set(progressHeader, "on")
	}
	if o.url != "" && o.key != "" {
		req.Header.Set("X-Api-Key", o.key)
	}
	client := http.Client{
		Transport: transport,
		// A redirect would carry the key to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, explain(where, err)
	}
	return resp, nil
}

// explain returns the error for a broker that cannot be reached, with a remedy.
func explain(where string, err error) error {
	hint := ""
	switch unknown := (x509.UnknownAuthorityError{}); {
	case errors.As(err, &unknown):
		hint = "; to trust its CA, set the environment variable SSL_CERT_FILE=PATH"
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		hint = "; check that it is running and that the address is correct (--socket PATH or --url URL)"
	case errors.Is(err, fs.ErrPermission):
		hint = "; run this as the broker's user or a member of its group"
	}
	if inner, ok := errors.AsType[*url.Error](err); ok {
		err = inner.Err
	}
	return fmt.Errorf("cannot reach the broker at %s: %w%s", where, err, hint)
}
