package influx

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
)

func TestSettings(t *testing.T) {
	for _, setting := range []string{"field.time", "tag.time", "tag._field"} {
		targettest.Invalid(t, Driver(), "sink.test."+setting+": ", "url=http://a/write", setting+"=payload")
	}
	targettest.Invalid(t, Driver(), "sink.test.measurement: ", "url=http://a/write", "measurement=#a")
}

// TestVersion2 checks the request against the documentation of InfluxDB 2, which Debian does not have.
func TestVersion2(t *testing.T) {
	requests := make(chan string, 1)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case r.URL.Path != "/api/v2/write":
			_, _ = io.WriteString(w, "<html>")
		case len(body) == 0:
			http.Error(w, `{"code":"invalid","message":"writing requires points"}`, http.StatusBadRequest)
		default:
			requests <- r.URL.RawQuery + " " + r.Header.Get("Authorization") + " " + string(body)
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	defer s.Close()
	r := targettest.Record("a b/c", "21")
	r.Arrival = time.Unix(1700000000, 1)
	targettest.Open(t, Driver(), "url="+s.URL+"/api/v2/write?org=o&bucket=b&precision=s", "token=t").Accepts(r)
	if got, want := <-requests, `bucket=b&org=o Token t test,topic=a\ b/c value=21 1700000000000000001`+"\n"; got != want {
		t.Errorf("got %s", got)
	}
	targettest.Open(t, Driver(), "url="+s.URL, "format=influxdb").Fails(r, "web page")
}
