package influx

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/internal/httppost"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Driver returns the driver for http and https URLs with the formats influxdb and victoriametrics.
func Driver() target.Driver {
	return target.Driver{Name: "influxdb", Example: "http://HOST:8086/write", New: newServer,
		Settings: append([]string{"measurement", "tag", "time", "max_ahead", "max_age"}, httppost.Settings...),
		Accepts:  func(c *target.Config) bool { return httppost.IsHTTP(c) && httppost.IsLineProtocol(c) }}
}

// server implements target.Target.
type server struct {
	config    *target.Config
	client    *httppost.Client
	lines     *encoder
	connected bool
}

func newServer(c *target.Config) (_ target.Target, err error) {
	s, scheme := &server{config: c}, "Token"
	if c.Format == "victoriametrics" {
		scheme = "Bearer"
	}
	if s.lines, err = newEncoder(c); err != nil {
		return nil, err
	}
	if s.client, err = httppost.New(c, "text/plain; charset=utf-8", scheme); err != nil {
		return nil, err
	}
	query := s.client.URL.Query()
	query.Del("precision") // timestamps are in nanoseconds, which is the default
	s.client.URL.RawQuery = query.Encode()
	return s, nil
}

// Connect posts an empty batch, for which the server checks the credentials and the database.
func (s *server) Connect(ctx context.Context) error {
	if s.connected {
		return nil
	}
	r, err := s.client.Post(ctx, nil)
	if err != nil {
		return err
	}
	if !r.RejectsData() || !bytes.Contains(r.Body, []byte("points")) && !bytes.Contains(r.Body, []byte("empty")) { // some servers refuse an empty batch
		if err := s.check(r); err != nil {
			return err
		}
	}
	s.lines.victoria = s.config.Format == "victoriametrics" || s.config.Format == "auto" && r.Header.Get("X-Server-Hostname") != ""
	if s.lines.victoria && len(s.lines.tags) > victoriaMaxTags {
		return s.config.Errorf("url", "remove some tags", "the sink has more than %d tags, and VictoriaMetrics would drop the others", victoriaMaxTags)
	}
	s.lines.retention = 0
	if s.lines.victoria && s.config.MaxAge == 0 {
		if r, err = s.client.Get(ctx, "/metrics"); err != nil {
			return err
		}
		s.lines.retention = retention(r.Body)
	}
	s.connected = true
	return nil
}

// check returns an error unless a response confirms a write.
func (s *server) check(r *httppost.Response) error {
	switch {
	case !r.OK():
		return s.client.Failure(r)
	case r.Status != http.StatusNoContent && strings.HasPrefix(r.Header.Get("Content-Type"), "text/html"):
		return s.config.Errorf("url", "use the path /write or /api/v2/write", "the server answered with a web page")
	}
	return nil
}

var retentionFlag = regexp.MustCompile(`(?m)^flag\{name="retentionPeriod", value="([0-9.]+)([hdwyM]?)"`)

// retention returns the retention in the metrics of a single-node VictoriaMetrics, or 0 if they do not have it.
func retention(metrics []byte) time.Duration {
	m := retentionFlag.FindSubmatch(metrics)
	if m == nil {
		return 0
	}
	const day = 24 * time.Hour
	unit := map[string]time.Duration{"h": time.Hour, "d": day, "w": 7 * day, "y": 365 * day, "M": 31 * day, "": 31 * day}[string(m[2])]
	n, _ := strconv.ParseFloat(string(m[1]), 64)
	return time.Duration(min(n*float64(unit), float64(200*365*day)))
}

// aboutData matches the errors of the servers that can only be caused by a line.
var aboutData = regexp.MustCompile(`partial write|unable to parse|field type conflict|cannot parse|cannot unmarshal`)

func (s *server) Write(ctx context.Context, records []*target.Record) error {
	body, valid := target.Encode(nil, records, s.lines.append)
	if valid == 0 {
		return nil
	}
	r, err := s.client.Post(ctx, body)
	if err == nil && r.RejectsData() {
		// InfluxDB has stored the other lines. Sending them again overwrites them with the same values.
		return &target.Rejection{Err: errors.New(s.client.Describe(r)), Ambiguous: r.Status != http.StatusRequestEntityTooLarge && !aboutData.Match(r.Body),
			Divisible: r.Status == http.StatusRequestEntityTooLarge}
	}
	if err == nil {
		err = s.check(r)
	}
	s.connected = err == nil
	return err
}

// Preview implements target.Previewer.
func (s *server) Preview(ctx context.Context, rows []*target.Record) ([]string, error) {
	err := s.Connect(ctx) // it tells which server the lines are for
	return target.Preview(rows, s.lines.append), err
}

func (s *server) Close() {
	s.connected = false
	s.client.Close()
}

// Warnings implements target.Warner.
func (s *server) Warnings() []*target.Error {
	if s.lines.victoria && s.lines.retention == 0 && s.config.MaxAge == 0 {
		return []*target.Error{s.config.Errorf("max_age", "set it to the retention of the server",
			"VictoriaMetrics does not report its retention, and silently drops older points")}
	}
	return nil
}
