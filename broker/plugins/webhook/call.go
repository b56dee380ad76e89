package webhook

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
)

var (
	errGone    = errors.New("the client disconnected")
	errTimeout = errors.New("no response in time")
)

// call sends one request within the response_timeout, and reads the response into r, which is nil for a notification. It returns errGone
// if ctx has ended, which is not an error of the endpoint. tenant is set for the request of a tenant that has not waited for its turn yet.
func (e *Engine) call(ctx context.Context, t *target, tenant string, body []byte, r *response) error {
	began := time.Now()
	s := t.stats
	s.requests.Add(1)
	s.total.Requests.Inc(1)
	s.bytes.Add(int64(len(body)))
	s.total.BytesSent.Inc(int64(len(body)))
	within, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	err := e.post(within, t, tenant, body, r)
	took := time.Since(began)
	s.elapsed.Add(took.Microseconds())
	s.total.ElapsedMS.Inc(took.Milliseconds())
	switch {
	case err == nil && (tenant == "" || ctx.Err() == nil): // a late login would take over the client's next connection
	case ctx.Err() != nil:
		s.cancelled.Add(1)
		s.total.Cancelled.Inc(1)
		return errGone
	case err == errNoMemory: // the endpoint has responded
		s.timeouts.Add(1)
		s.total.Timeouts.Inc(1)
	case err == fair.ErrBusy:
		s.timeouts.Add(1)
		s.total.Timeouts.Inc(1)
		err = fmt.Errorf("%w: %w; make the endpoint faster, or raise webhooks.pool_max_connections", errTimeout, err)
	case within.Err() != nil, errors.Is(err, context.DeadlineExceeded):
		s.timeouts.Add(1)
		s.total.Timeouts.Inc(1)
		err = fmt.Errorf("%w: response_timeout is %s", errTimeout, t.Timeout)
	}
	return err
}

// finish records the result of a request. err is an error of the connection or the response.
func (t *target) finish(err error) {
	if err == errGone || err == errNoMemory {
		return
	}
	t.stats.recordResult(err)
	if err == nil {
		t.stats.endpoint.answered()
		return
	}
	t.stats.errors.Add(1)
	t.stats.total.Errors.Inc(1)
	t.stats.endpoint.failed(t.Hook, err)
}

// awaitConnection limits a tenant, "" for none, to three quarters of the connections to a host. Package http gives them out in the
// order of the requests. The caller must call release unless there is an error.
func (e *Engine) awaitConnection(ctx context.Context, t *target, tenant string) (release func(), err error) {
	if tenant == "" {
		return func() {}, nil
	}
	return e.awaitShare(ctx, t, tenant, 3*t.stats.endpoint.connections()/4)
}

// awaitShare limits the requests with a key to so many connections to a host, and at least one.
func (e *Engine) awaitShare(ctx context.Context, t *target, key string, connections int) (release func(), err error) {
	u, err := url.Parse(t.Endpoint.text)
	if err != nil {
		return nil, plain(err)
	}
	return e.requests.TakeForRequest(ctx, key+"\x00"+u.Host, max(1, connections))
}

func (e *Engine) post(ctx context.Context, t *target, tenant string, body []byte, r *response) error {
	release, err := e.awaitConnection(ctx, t, tenant)
	if err != nil {
		return err
	}
	defer release()
	if deadline, ok := ctx.Deadline(); ok && tenant != "" { // the endpoint would go on working, while the tenant sends further requests
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(context.WithoutCancel(ctx), deadline)
		defer cancel()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, t.Endpoint.text, bytes.NewReader(body))
	if err != nil {
		return plain(err)
	}
	req.Header = http.Header{
		"Content-Type": {"application/json"}, "User-Agent": {"LuneMQ"},
		"vernemq-hook": {t.Hook}, // in the spelling of VerneMQ
		// net/http does not send this header. It permits a retry if the endpoint has just
		// closed an idle connection.
		"Idempotency-Key": {},
	}
	resp, err := e.client.Load().Do(req)
	if err != nil {
		return plain(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK && (t.decides || resp.StatusCode/100 != 2) {
		_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // the connection can then be reused
		return &statusError{resp.StatusCode}
	}
	if r == nil {
		_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxBody))
		return plain(err)
	}
	return e.read(ctx, t, resp, r)
}

// statusError is a response with an error status.
type statusError struct{ code int }

func (e *statusError) Error() string {
	text := fmt.Sprintf("status %d instead of 200", e.code)
	if e.code/100 == 3 {
		text += "; redirects are not followed, so set the endpoint to the redirect target"
	}
	return text
}

// plain removes the method and the URL from an error, and adds the setting that may help.
func plain(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return fmt.Errorf("%w; set webhooks.cafile to the trusted CAs", err)
	}
	return err
}

// isDialError reports whether no connection was established. The endpoint then cannot have received
// the request.
func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}
