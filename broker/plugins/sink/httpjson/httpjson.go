package httpjson

import (
	"context"
	"errors"
	"net/http"

	"github.com/lunemq/lunemq/broker/plugins/sink/internal/httppost"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for http and https URLs with the formats json_lines and json_array.
func Driver() target.Driver {
	return target.Driver{Name: "http", Example: "https://HOST/PATH", Settings: httppost.Settings, New: newEndpoint,
		Accepts: func(c *target.Config) bool { return httppost.IsHTTP(c) && !httppost.IsLineProtocol(c) }}
}

// endpoint implements target.Target.
type endpoint struct {
	config    *target.Config
	client    *httppost.Client
	fields    []target.Field
	array     bool
	reachable bool
	accepted  bool // the last request has succeeded
}

func newEndpoint(c *target.Config) (_ target.Target, err error) {
	e := &endpoint{config: c, array: c.Format == "json_array", fields: c.WithDefaults(c.List("field", c.Fields), "id", "ts")}
	if len(c.Fields) == 0 {
		e.fields = c.WithDefaults(nil, "id", "ts", "topic", "client_id", "payload")
	}
	contentType := "application/x-ndjson"
	if e.array {
		contentType = "application/json"
	}
	e.client, err = httppost.New(c, contentType, "Bearer")
	return e, err
}

// Connect only opens a connection, because no request is harmless for every server.
func (e *endpoint) Connect(ctx context.Context) error {
	if e.reachable {
		return nil
	}
	conn, err := e.config.Dial(ctx, e.config.URL.Hosts(map[string]int{"http": 80, "https": 443}[e.config.URL.Scheme()])[0])
	if err != nil {
		return err
	}
	e.reachable = true
	_ = conn.Close()
	return nil
}

func (e *endpoint) Write(ctx context.Context, records []*target.Record) error {
	var body []byte // not reused: net/http may still read it after an early answer
	separator := byte('\n')
	if e.array {
		body, separator = []byte{'['}, ','
	}
	body, valid := target.Encode(body, records, func(b []byte, r *target.Record) ([]byte, error) {
		b, err := target.AppendObject(b, r, e.fields)
		return append(b, separator), err
	})
	if valid == 0 {
		return nil
	}
	if e.array {
		body[len(body)-1] = ']'
	}
	wasAccepting := e.accepted
	r, err := e.client.Post(ctx, body)
	e.reachable, e.accepted = err == nil, err == nil && r.OK()
	switch {
	case err != nil || r.OK():
		return err
	case r.RejectsData():
		// Servers also answer 400 to a wrong parameter or header, but then they would not have accepted the last request.
		return &target.Rejection{Err: errors.New(e.client.Describe(r)), Ambiguous: !wasAccepting && r.Status != http.StatusRequestEntityTooLarge,
			Divisible: r.Status == http.StatusRequestEntityTooLarge}
	}
	return e.client.Failure(r)
}

// Preview implements target.Previewer.
func (e *endpoint) Preview(_ context.Context, rows []*target.Record) ([]string, error) {
	return target.Preview(rows, func(b []byte, r *target.Record) ([]byte, error) { return target.AppendObject(b, r, e.fields) }), nil
}

func (e *endpoint) Close() {
	e.reachable = false
	e.client.Close()
}
