//go:build integration

package influx

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

func post(t *testing.T, address string, form url.Values) []byte {
	t.Helper()
	r, err := http.PostForm(address, form)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%v: %s, %v, %s", form, r.Status, err, body)
	}
	return body
}

func record(fields map[string]any) *target.Record {
	payload, _ := json.Marshal(fields)
	return targettest.Record("t", string(payload))
}

// awkward returns all texts of up to three characters that have a meaning in the protocol, and some longer ones.
func awkward() []string {
	list := []string{"ü€", `a\nb`, "a\nb v=1", `x" y=1`, `C:\dir\file`}
	const characters = "a \",=\\\n#"
	for _, a := range characters {
		list = append(list, string(a))
		for _, b := range characters {
			list = append(list, string(a)+string(b))
			for _, c := range characters {
				list = append(list, string(a)+string(b)+string(c))
			}
		}
	}
	return list
}

// roundTrip writes each awkward text as the member name of a payload, in one batch, and returns the valid ones by the member n.
func roundTrip(t *testing.T, x *targettest.Target, name string) map[float64]string {
	t.Helper()
	var records []*target.Record
	texts := awkward()
	for i, text := range texts {
		r := record(map[string]any{name: text, "n": i})
		r.Arrival = r.Arrival.Add(time.Duration(i-len(texts)) * time.Millisecond)
		records = append(records, r)
	}
	if err := x.Send(records...); err != nil {
		t.Fatal(err)
	}
	sent := map[float64]string{}
	for i, r := range records {
		if r.Invalid == nil {
			sent[float64(i)] = texts[i]
		}
	}
	if len(sent) < len(texts)/4 {
		t.Fatalf("only %d of %d texts are valid", len(sent), len(texts))
	}
	return sent
}

func compare(got, want map[float64]string) error {
	for n, text := range want {
		if got[n] != text {
			return fmt.Errorf("%q was stored as %q (%d of %d are there)", text, got[n], len(got), len(want))
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("got %d points, want %d", len(got), len(want))
	}
	return nil
}

func TestIntegration_InfluxDB(t *testing.T) {
	t.Parallel()
	s := dbtest.InfluxDB(t)
	query := func(q string) (rows [][]any) {
		t.Helper()
		var answer struct {
			Results []struct{ Series []struct{ Values [][]any } }
		}
		if err := json.Unmarshal(post(t, "http://"+s.Address()+"/query?db=d&epoch=ms&u="+s.User+"&p="+s.Password, url.Values{"q": {q}}), &answer); err != nil {
			t.Fatal(err)
		}
		for _, series := range answer.Results[0].Series {
			rows = append(rows, series.Values...)
		}
		return rows
	}
	query(fmt.Sprintf("CREATE USER %s WITH PASSWORD '%s' WITH ALL PRIVILEGES", s.User, s.Password))
	query("CREATE DATABASE d WITH DURATION 10d")
	settings := []string{"url=http://" + s.Address() + "/write?db=d", "username=" + s.User, "password=" + s.Password}
	open := func(more ...string) *targettest.Target {
		return targettest.Open(t, Driver(), append(settings[:3:3], more...)...)
	}

	r := targettest.Record("t", "1")
	open("password=wrong").Fails(r, "sink.test.password: ", "401")
	open("url=http://"+s.Address()+"/write?db=none").Fails(r, "sink.test.url: ", "database not found")
	open("url=http://"+s.Address()+"/write").Fails(r, "sink.test.url: ", "database is required")

	for name, setting := range map[string]string{"tags": "tag.x=payload.x", "strings": "field.x=payload.x as text"} {
		want, got := roundTrip(t, open("measurement="+name, setting, "field.n=payload.n"), "x"), map[float64]string{}
		for _, row := range query("SELECT n, x FROM " + name) {
			got[row[1].(float64)], _ = row[2].(string)
		}
		if err := compare(got, want); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	x, at := open("measurement={topic} x,y", "field.v=payload.v", "field.on=payload.on", "time=payload.at"), time.Now().UnixMilli()
	x.Accepts(record(map[string]any{"v": 21, "at": at}), record(map[string]any{"v": 21.5, "on": true, "at": at + 1}))
	x.Refuses(record(map[string]any{"v": true, "at": at}), "field type conflict")
	x.Refuses(record(map[string]any{"v": 1, "at": at - 20*86400e3}), "beyond retention")
	x.Refuses(record(map[string]any{"v": 1, "at": at + 2*3600e3}), "max_ahead")
	x.Refuses(record(map[string]any{"v": 1}), "sink.test.time")
	x.Refuses(record(map[string]any{"at": at}), "none of the sink's fields")
	if got, want := query(`SELECT v, "on" FROM "t x,y"`), [][]any{{float64(at), 21.0, nil}, {float64(at + 1), 21.5, true}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	open("measurement=typed", "field.f=payload").Refuses(targettest.Record("t", "unavailable"), "text field for all")
	x = open("measurement=typed", "rows=payload", "tag.k=row.k", "field.f=row.f as float", "field.i=row.i as integer")
	x.RefusesRows(x.Rows("t", `[{"f": "unavailable"}]`), "finite")
	x.RefusesRows(x.Rows("t", `[{"f": 1}, {"f": 2}]`), "would overwrite row 1")
	x.Accepts(x.Rows("t", `[{"k": "a", "f": "21.5", "i": 9007199254740993}, {"k": "none"}, {"k": "b", "f": 2, "i": 9007199254740992}]`)...)
	if got := query("SELECT sum(f), spread(i) FROM typed"); fmt.Sprint(got) != "[[0 23.5 1]]" {
		t.Errorf("got %v", got)
	}

	targettest.Run(t, targettest.Server{Driver: Driver(), Settings: settings, DropsRepeats: true, Stop: s.Stop, Start: s.Start,
		Stored: func() (list []int) {
			for _, row := range query("SELECT n FROM test") {
				list = append(list, int(row[1].(float64)))
			}
			return list
		}})
}

func TestIntegration_VictoriaMetrics(t *testing.T) {
	t.Parallel()
	s := dbtest.VictoriaMetrics(t)
	base := "http://" + s.Address()
	type series struct {
		Metric map[string]string
		Values []float64
	}
	export := func(name string) (list []series) {
		t.Helper()
		post(t, base+"/internal/force_flush", nil)
		for line := range strings.Lines(string(post(t, base+"/api/v1/export", url.Values{"match[]": {name}}))) {
			var x series
			if err := json.Unmarshal([]byte(line), &x); err != nil {
				t.Fatal(err)
			}
			list = append(list, x)
		}
		return list
	}

	want := roundTrip(t, targettest.Open(t, Driver(), "url="+base+"/write", "measurement=tags", "tag.x=payload.x", "field.n=payload.n"), "x")
	x, at := targettest.Open(t, Driver(), "url="+base+"/api/v2/write", "measurement=m", "field.v=payload.v", "time=payload.at", "max_ahead=0"), time.Now().Unix()
	x.Accepts(record(map[string]any{"v": "21.5", "at": at - 9*86400}), record(map[string]any{"v": true, "at": at}))
	x.Refuses(record(map[string]any{"v": 3.4028235e38, "at": at}), "so large")
	x.Refuses(record(map[string]any{"v": "warm", "at": at}), "not a finite number")
	x.Refuses(record(map[string]any{"v": 1, "at": at - 11*86400}), "retention")
	x.Refuses(record(map[string]any{"v": 1, "at": at + 3*86400}), "future")
	targettest.Eventually(t, "what was confirmed is stored", func() error {
		if got := export("m_v"); len(got) != 1 || !reflect.DeepEqual(got[0].Values, []float64{21.5, 1}) {
			return fmt.Errorf("got %v", got)
		}
		got := map[float64]string{}
		for _, x := range export("tags_n") {
			got[x.Values[0]] = x.Metric["x"]
		}
		return compare(got, want)
	})

	targettest.Run(t, targettest.Server{Driver: Driver(), Settings: []string{"url=" + base + "/write"}, Start: s.Start,
		Stop: func() { s.Shutdown(syscall.SIGTERM) }, // it confirms points before they are on disk
		Stored: func() (list []int) {
			for _, x := range export("test_n") {
				for _, v := range x.Values {
					list = append(list, int(v))
				}
			}
			return list
		}})
}
