package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
)

// streamWriteTimeout is the time in which a client must read a part of a stream.
const streamWriteTimeout = 30 * time.Second

// noteHeader has text for the operator that does not fit into the body: as a header the note of a table with --json,
// and as a trailer the error of a command that streams a file.
const noteHeader = "X-LuneMQ-Note"

// incompleteTrailer is set after a file that lacks data, see admin.ErrIncomplete.
const incompleteTrailer = "X-LuneMQ-Incomplete"

// stream writes a continuous answer. Lines are sent as text to clients that accept plain text, and
// otherwise as one JSON object per line: {"type":"text",...}. A file is sent as bytes, with its
// name in Content-Disposition and its final error in a trailer. The stream ends when the client
// disconnects, Serve ends, or the API key is no longer valid.
func (o Options) stream(w http.ResponseWriter, r *http.Request, s admin.Stream, format admin.Format) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-LuneMQ-Result", s.Type())
	media, _ := accepted(r)
	out := &streamWriter{w: w, control: http.NewResponseController(w)}
	switch {
	case s.File != "":
		h.Set("Content-Type", cmp.Or(s.MediaType, "application/octet-stream"))
		if s.Size > 0 {
			h.Set("Content-Length", strconv.Itoa(s.Size))
		} else {
			h.Set("Trailer", noteHeader)
		}
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": s.File}))
	case format == admin.FormatJSON:
		h.Set("Content-Type", "application/x-ndjson")
		out.write = func(w io.Writer, p []byte) error { return admin.WritePlainJSON(w, admin.Text(p)) }
	case media == "text/plain":
		h.Set("Content-Type", "text/plain; charset=utf-8")
		out.write = func(w io.Writer, p []byte) error { return admin.WriteText(w, admin.Text(p), admin.Screen{}) }
	default:
		h.Set("Content-Type", "application/x-ndjson")
		out.write = func(w io.Writer, p []byte) error { return admin.WriteJSON(w, admin.Text(p)) }
	}
	if hasKey(r) {
		out.permitted = func() error {
			err := o.checkAgain(r)
			if err != nil && s.File != "" {
				return fmt.Errorf("%w: %w", admin.ErrIncomplete, err)
			}
			return err
		}
	}
	_ = out.control.SetReadDeadline(time.Time{}) // otherwise its expiry would look like a disconnect of the client
	if _, err := out.Write(nil); err != nil {
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	if until, ok := ctx.Value(serving{}).(context.Context); ok {
		defer context.AfterFunc(until, cancel)()
	}
	switch err := s.Run(ctx, out); {
	case err == nil:
	case s.File == "":
		out.permitted = nil
		_, _ = io.WriteString(out, err.Error())
	default:
		h.Set(noteHeader, strings.Join(strings.Fields(err.Error()), " "))
		if errors.Is(err, admin.ErrIncomplete) {
			h.Set(http.TrailerPrefix+incompleteTrailer, "true")
		}
	}
}

// streamWriter sends each Write immediately.
type streamWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	write   func(w io.Writer, p []byte) error // nil = write the bytes unchanged
	// permitted is called before each Write and returns why the client may read no more; nil = it may.
	permitted func() error
}

// Write implements io.Writer.
func (s *streamWriter) Write(p []byte) (n int, err error) {
	if s.permitted != nil {
		if err := s.permitted(); err != nil {
			return 0, err
		}
	}
	_ = s.control.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
	switch {
	case len(p) == 0:
	case s.write != nil:
		err = s.write(s.w, p)
	default:
		_, err = s.w.Write(p)
	}
	if err == nil {
		err = s.control.Flush()
	}
	if err != nil {
		return 0, err
	}
	return len(p), nil
}
