package target_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
)

// matches compares a result with want, or an error with the part of want after "!".
func matches(got string, err error, want string) bool {
	if reason, refused := strings.CutPrefix(want, "!"); refused {
		return err != nil && strings.Contains(err.Error(), reason)
	}
	return err == nil && got == want
}

func TestTypes(t *testing.T) {
	const at = `"2023-11-14T22:13:20.000000Z"`
	for declared, values := range map[string]map[string]string{
		"integer": {"21.0": "21", `"+007"`: "7", "1e3": "1000", "-0": "0", "true": "1", "null": "null", "9007199254740993": "9007199254740993", "21.5": "!whole",
			"1.00000000000000000001": "!whole", "1e-400": "!whole", "9.007199254740992e15": "!exact", "9223372036854775808": "!range", "0x10": "!whole", "1e99999": "!whole"},
		"float": {"21.50": "21.50", `" 21.5"`: "21.5", "0.10000000000000000555": "0.10000000000000000555", "1e30": "1e30", "9007199254740993": "!would become",
			"1e-390": "!would become", "1e390": "!range", "NaN": "!finite", "unavailable": "!finite", "21,5": "!finite", "": "!finite"},
		"round(2)":  {"1.005": "1.01", "-9.999": "-10", "0.005": "0.01", "-0.0001": "0", "7": "7"},
		"round(-3)": {"1500": "2000", "499": "0"},
		"boolean":   {"ON": "true", `"off"`: "false", "1": "true", "2": "!boolean", "t": "!boolean"},
		"text":      {"007": `"007"`, "7": `"7"`, "\xff": "!UTF-8"},
		"json":      {`"a"`: `"a"`, "a": "!not JSON"},
		"time": {"1700000000": at, "1.7e12": at, "1700000000000000": at, "1700000000123456789": `"2023-11-14T22:13:20.123456789Z"`,
			"2023-11-14 23:13:20+0100": at, "2023-11-14T23:13:20+01:00": at, `"20261227"`: "!ambiguous", "86400": "!ambiguous", "2023111422": "!ambiguous",
			"2023-11-14T22:13:20": "!no time zone", "2023-11-14": "!no time zone", "now": "!ISO", "01/02/2023": "!ISO", "true": "!ISO"},
		"time(s)": {"86400": `"1970-01-02T00:00:00.000000Z"`, "1700000000.123": `"2023-11-14T22:13:20.123000Z"`, "1700000000000": "!Unix time in s"},
		"time(Europe/Berlin)": {"2023-11-14T23:13:20": at, "2023-11-14T22:13:20Z": at, "2023-10-29T02:30:00": "!twice", "2023-03-26T02:30:00": "!does not exist",
			"2023-03-26T03:00:00": `"2023-03-26T01:00:00.000000Z"`, "2023-10-29T03:00:00": `"2023-10-29T02:00:00.000000Z"`, "1700000000": "!ISO"},
		"time(%Y%m%d, UTC)":                {"20261227": `"2026-12-27T00:00:00.000000Z"`, "20260230": "!format"},
		"time(%d.%m.%y, %H:%M:%S, -01:00)": {"14.11.23, 21:13:20": at},
		"time(%d %b %Y %H:%M:%S %z)":       {"14 Nov 2023 23:13:20 +0100": at, "14 Nov 2023 23:13:20 +01:00": at},
	} {
		f := targettest.Config(t, "field.f=payload as "+declared).AllFields()[0]
		for payload, want := range values {
			r := targettest.Record("t", payload)
			r.Arrival = time.Unix(1700000100, 0)
			if v, err := r.Value(&f); !matches(string(v.AppendJSON(nil)), err, want) {
				t.Errorf("%q as %s: got %s, %v; want %s", payload, declared, v.AppendJSON(nil), err, want)
			}
		}
	}
	for _, declared := range []string{"", "int", "float(2)", "round", "time(ms", "time(Mars)", "time(Local)", "time(%Y%m%d)", "time(%H:%M, UTC)", "time(%Y%m%d%q, UTC)"} {
		if _, err := target.ParseSource("payload.a as " + declared); err == nil {
			t.Errorf("%q is accepted", declared)
		}
	}
}

func TestMapping(t *testing.T) {
	const id = "0000000000000001" + "00000000000000"
	for _, tt := range []struct {
		settings, payload string
		hooked            []map[string]any
		want              string
	}{
		{"rows=payload.l;field.id=id;field.k=row_key;field.v=row.v or payload.v", `{"v": 9, "l": [ {"v":1} , 2 ]}`, nil,
			`{"id":"` + id + `10","k":0,"v":1}{"id":"` + id + `11","k":1,"v":9}`},
		{"rows=payload;field.k=row_key;field.v=row", ` { "a\"" : [1] ,"b":null} `, nil, `{"k":"a\"","v":[1]}{"k":"b","v":null}`},
		{"rows=payload;field.v=row", `[ ]`, nil, ""},
		{"rows=payload.l;field.v=row", `{}`, nil, "!no array"},
		{"rows=payload;field.v=row as integer", `[1, "x"]`, nil, "!row 2: sink.test.field.v"},
		{"rows=payload.l;field.v=payload", `{"l": [0,0,0], "x": "` + strings.Repeat("x", 4000) + `"}`, nil, "!more than 10000 bytes"},
		{"field.v=hook as integer", "", []map[string]any{{"v": 1.0}, {"v": "2"}}, `{"v":1}{"v":2}`},
		{"field.v=hook as integer", "", []map[string]any{{"v": float64(1<<53 + 1)}}, "!exact"},
		{`pattern=^(\d+):(?P<v>[^:\x00]+)(:.*)?;field.a=match.1;field.b=match.v;field.c=match.3 or "x or y as z"`, "17:2.5\x00", nil, `{"a":17,"b":2.5,"c":"x or y as z"}`},
		{"hook=on;field.v=row.raw", "", []map[string]any{{"raw": "\xff"}}, `{"v_base64":"/w=="}`},
		{`pattern=^\d+$`, "x", nil, "!does not match"},
		{"rows=payload;table=t_{row};destinations=t_a,t_b*", `["a", "b1"]`, nil, "t_a{}t_b1{}"},
		{"table=t_{payload};destinations=t_a", "c", nil, "!t_c is not in sink.test.destinations"},
		{"table={payload};destinations=*", "other.t", nil, "!not a valid name"},
	} {
		c, r := targettest.Config(t, strings.Split(tt.settings, ";")...), targettest.Record("t", tt.payload)
		m, err := c.Mapping()
		if r.ID = id + "0f"; err != nil {
			t.Fatal(err)
		}
		rows, _, err := m.Append(nil, r, tt.hooked, 10000)
		got, valid := target.Encode(nil, rows, func(b []byte, r *target.Record) ([]byte, error) {
			return target.AppendObject(fmt.Append(b, r.Destination), r, c.AllFields())
		})
		if valid < len(rows) {
			err = rows[0].Invalid
		}
		if !matches(string(got), err, tt.want) || err != nil && len(got) > 0 {
			t.Errorf("%s: got %s, %v; want %s", tt.settings, got, err, tt.want)
		}
	}
}

func TestMisplacedKeywordsAreRefused(t *testing.T) {
	for text, valid := range map[string]bool{
		`payload.a as time("%Y%m%d", UTC)`: false, `payload.a as "float"`: false, `payload.a as text or "none"`: false,
		`payload.a AS float`: false, `payload.a OR payload.b`: false, `payload.a or`: false, `payload.a or as float`: false,
		`"{payload.a}" or "none"`: false, `"{payload.a}" or topic`: false,
		`payload.a or "none" as text`: true, `"{payload.a or "none"} as is"`: true, `payload.Motor order`: true,
	} {
		if _, err := target.ParseSource(text); (err == nil) != valid {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestHookValueThatNoFieldTakes(t *testing.T) {
	m, err := targettest.Config(t, "hook=on", "field.celsius=row.temp").Mapping()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]any{"temp": 1.0}
	if err := m.CheckHook(nil, []map[string]any{values}); err != nil {
		t.Error(err)
	}
	if m.CheckHook(values, nil) == nil {
		t.Error("fields may have temp, although row.temp does not read them")
	}
}

func TestMapping_CountsImpliedDigits(t *testing.T) {
	m, err := targettest.Config(t, "rows=payload", "field.f=row").Mapping()
	if err != nil {
		t.Fatal(err)
	}
	size := func(number string) int {
		_, n, _ := m.Append(nil, targettest.Record("t", "["+number+"]"), nil, 1<<20)
		return n
	}
	for _, number := range []string{"1e300", `"1E-300"`} {
		if more := size(number) - size("1"); more < 300 {
			t.Errorf("%s adds %d bytes", number, more)
		}
	}
}
