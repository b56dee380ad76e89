package webhook

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Limits of responses in bytes. maxWithPayload is for responses with a payload: the largest MQTT
// packet in base64. The limits keep a URL that points to a large file from exhausting memory.
const (
	maxBody        = 16 << 20
	maxWithPayload = 400 << 20
)

// A response for a tenant may have memory_limit divided by tenantResponseShare, and at least minTenantResponse bytes. That is four times
// its largest message.
const (
	tenantResponseShare = 64
	minTenantResponse   = 1 << 20
)

// responseCopies is about how many times its size a response needs: as read, in the growing buffer of the JSON decoder, as a string, and as a payload.
const responseCopies = 8

// unsizedReads is how many large responses without Content-Length a mountpoint reads from a host at a time.
const unsizedReads = 2

// response is the response to the request of a deciding hook. An endpoint can make a large one from a small request, so it has its own
// charge in the ledger.
type response struct {
	mountpoint string
	body       []byte
	age        time.Duration // for which it may be cached
	leave      func()        // releases the charge; nil if there is none
}

// release releases the body and its charge.
func (r *response) release() {
	if r.leave != nil {
		r.leave()
	}
	r.leave, r.body = nil, nil
}

// read reads the body of resp into r. A large one stays in the socket until its mountpoint has memory for it; the error is errNoMemory if ctx
// ends first. The caller must call r.release, also after an error.
func (e *Engine) read(ctx context.Context, t *target, resp *http.Response, r *response) (err error) {
	r.age = maxAge(resp.Header.Values("Cache-Control"))
	if r.body, err = io.ReadAll(io.LimitReader(resp.Body, largeMessage)); err != nil || len(r.body) < largeMessage {
		return plain(err)
	}
	most, tooLong := e.responseLimit(t, r.mountpoint)
	size, began := resp.ContentLength, time.Now()
	if size < 0 { // it must be read to know its charge
		release, err := e.awaitShare(ctx, t, r.mountpoint+"\x00read", unsizedReads)
		if err != nil {
			return errNoMemory
		}
		defer release()
		waited := time.Since(began)
		if r.body, err = io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader(r.body), resp.Body), most+1)); err != nil {
			return t.readError(ctx, err, waited)
		}
		size = int64(len(r.body))
	}
	if size > most {
		return tooLong
	}
	if r.leave, err = e.responses.Enter(ctx, r.mountpoint, func() int64 { return responseCopies * size }); err != nil {
		return errNoMemory
	}
	read, waited := len(r.body), time.Since(began)
	r.body = slices.Grow(r.body, int(size)-read)[:size]
	_, err = io.ReadFull(resp.Body, r.body[read:])
	return t.readError(ctx, err, waited)
}

// readError returns the error for that of reading a body, which may be nil. A timeout is not the endpoint's if the response has spent
// much of the time waiting for memory.
func (t *target) readError(ctx context.Context, err error, waited time.Duration) error {
	if err != nil && ctx.Err() != nil && waited >= t.Timeout/4 {
		return errNoMemory
	}
	return plain(err)
}

// responseLimit returns the bytes that a response may have, and the error for a longer one.
func (e *Engine) responseLimit(t *target, mountpoint string) (most int64, tooLong error) {
	most = maxBody
	if strings.Contains(t.Hook, "publish") || strings.Contains(t.Hook, "deliver") {
		most = maxWithPayload
	}
	if e.deps.Decisions.Hold(mountpoint) != nil {
		if limit := e.deps.MemoryLimit(); limit > 0 && limit/tenantResponseShare < most {
			most = max(minTenantResponse, limit/tenantResponseShare)
			return most, fmt.Errorf("the response is longer than the %d bytes that follow from memory_limit for a tenant; "+
				"let the endpoint limit what it returns, or raise memory_limit", most)
		}
	}
	return most, fmt.Errorf("the response is longer than %d MB", most>>20)
}
