package sparkplug

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// The tests write field numbers as literals, so that they do not depend on the schema in wire.go.

func num(field protowire.Number, n uint64) []byte { return appendVarint(nil, field, n) }
func str(field protowire.Number, s string) []byte { return appendBytes(nil, field, []byte(s)) }
func sub(field protowire.Number, parts ...[]byte) []byte {
	return appendBytes(nil, field, slices.Concat(parts...))
}

func array(digits string) []byte {
	b, _ := hex.DecodeString(digits)
	return sub(16, b)
}

func compress(algorithm string, payload []byte) []byte {
	var body bytes.Buffer
	var w io.WriteCloser = zlib.NewWriter(&body)
	if algorithm == "GZIP" {
		w = gzip.NewWriter(&body)
	}
	_, _ = w.Write(payload)
	_ = w.Close()
	outer := slices.Concat(str(4, "SPBV1.0_COMPRESSED"), sub(5, body.Bytes()))
	if algorithm != "" {
		outer = append(sub(2, str(1, "algorithm"), num(4, 12), str(15, algorithm)), outer...)
	}
	return outer
}

func decode(t *testing.T, payload []byte, birth *Birth) (text, values string) {
	t.Helper()
	b, _, err := JSON(payload, birth, 1<<20, nil)
	var parsed struct{ Values json.RawMessage }
	if err == nil {
		err = json.Unmarshal(b, &parsed)
	}
	if err != nil {
		t.Fatalf("%v: %s", err, b)
	}
	return string(b), string(parsed.Values)
}

func TestJSON_Values(t *testing.T) {
	float := func(f float32) []byte {
		return protowire.AppendFixed32(protowire.AppendTag(nil, 12, protowire.Fixed32Type), math.Float32bits(f))
	}
	for _, c := range []struct {
		kind  uint64
		value []byte
		want  string
	}{
		{1, num(10, 255), "-1"}, {1, num(10, 4294967295), "-1"}, {2, num(10, 65534), "-2"}, {3, num(10, math.MaxUint64), "-1"},
		{4, num(11, math.MaxUint64), "-1"}, {5, num(10, 255), "255"}, {7, num(10, 4e9), "4000000000"}, {7, num(11, 4e9), "4000000000"},
		{8, num(11, math.MaxUint64), "18446744073709551615"}, {9, float(0.1), "0.1"}, {9, float(float32(math.NaN())), "null"},
		{11, num(14, 0), "false"}, {12, str(15, "a\"\n\xff"), `"a\"\u000a` + "\uFFFD\""}, {13, num(11, 1656107875000), "1656107875000"},
		{17, array("00ff"), `"AP8="`}, {3, num(7, 1), "null"}, {0, num(10, 255), "255"},
		{22, array("e97b"), "[-23,123]"}, {23, array("d08a3075"), "[-30000,30000]"}, {28, array("ffffffff"), "[4294967295]"},
		{30, array("b6f39d3f"), "[1.234]"}, {31, array("000000000000f83f"), "[1.5]"}, {34, array("b8baa19781010000"), "[1656106367672]"},
		{32, array("0c00000034d0"), "[false,false,true,true,false,true,false,false,true,true,false,true]"},
		{33, array("41424300006800"), `["ABC","","h"]`}, {24, array(""), "[]"},
		{16, sub(17, num(1, 2), str(2, "a"), str(2, "b"), num(3, 1), sub(3, []byte{12}),
			sub(4, sub(1, num(1, 255)), sub(1, str(6, "x"))), sub(4, sub(1), sub(1))),
			`{"columns":["a","b"],"types":["Int8","String"],"rows":[[-1,"x"],[null,null]]}`},
	} {
		if _, got := decode(t, sub(2, str(1, "m"), num(4, c.kind), c.value), nil); got != `{"m":`+c.want+"}" {
			t.Errorf("%s: got %s, want %s", dataType(c.kind), got, c.want)
		}
	}
}

func TestJSON_ResolvesByBirthAndByExcerpt(t *testing.T) {
	member := sub(2, str(1, "rpm"), num(4, 2))
	birth := slices.Concat(sub(2, str(1, "bdSeq"), num(4, 8), num(11, 1)), sub(2, str(1, "bdSeq"), num(4, 8), num(11, 2)),
		sub(2, str(1, "t"), num(2, 0), num(4, 1)), sub(2, str(1, "named"), num(4, 1)), sub(2, str(1, "unused"), num(2, 9), num(4, 1)),
		sub(2, str(1, "Motor"), num(4, 19), sub(18, num(5, 1), member)),
		sub(2, str(1, "m1"), num(2, 5), num(4, 19), sub(18, str(4, "Motor"), member, sub(3, str(1, "p"), num(2, 1), num(3, 255)))))
	data := slices.Concat(num(1, 7), num(3, 1), sub(2, num(2, 0), num(5, 1), num(10, 255), sub(9, str(1, "unit"), sub(2, num(1, 12), str(8, "C")))),
		sub(2, str(1, "named"), num(10, 254)), sub(2, num(2, 5), sub(18, sub(2, str(1, "rpm"), num(10, 65533)))), sub(2, num(2, 77), num(10, 1)))
	const want = `{"timestamp":7,"seq":1,"metrics":[{"name":"t","alias":0,"type":"Int8","is_historical":true,"value":-1,"properties":{"unit":"C"}},` +
		`{"name":"named","type":"Int8","value":-2},{"name":"m1","alias":5,"type":"Template","value":{"parameters":{},"metrics":[{"name":"rpm","type":"Int16","value":-3}]}},` +
		`{"alias":77,"value":1}],"values":{"t":-1,"named":-2,"m1/rpm":-3}}`
	if text, values := decode(t, birth, nil); values != `{"bdSeq":2,"t":null,"named":null,"unused":null,"m1/rpm":null}` || !strings.Contains(text, `{"p":-1}`) {
		t.Errorf("birth: %s", text)
	}
	for _, wrap := range []func([]byte) []byte{slices.Clone[[]byte], func(b []byte) []byte { return compress("", b) },
		func(b []byte) []byte { return compress("GZIP", b) }, func(b []byte) []byte { return compress("deflate", b) }} {
		whole, err := ParseBirth(wrap(birth), nil)
		excerpt := whole.Excerpt(wrap(data), nil)
		part, err2 := ParseBirth(excerpt, nil)
		if err != nil || err2 != nil || bytes.Contains(excerpt, []byte("unused")) {
			t.Fatalf("%v, %v, %q", err, err2, excerpt)
		}
		for _, b := range []*Birth{whole, part} {
			if got, undefined, err := JSON(wrap(data), b, 1<<20, nil); string(got) != want || undefined != 1 {
				t.Errorf("%d undefined, %v\ngot  %s\nwant %s", undefined, err, got, want)
			}
		}
	}
}

func TestJSON_Errors(t *testing.T) {
	deep := sub(2, str(1, "m"))
	for range 20 {
		deep = sub(2, str(1, "m"), sub(18, deep))
	}
	for want, payload := range map[string][]byte{"not a valid": []byte(`{"online":true}`), "nested": deep, "neither": compress("LZ4", nil),
		"more than": compress("", make([]byte, 4<<20)), "cannot have 3 bytes": sub(2, num(4, 23), array("000000")),
		"cannot have 5 bytes": sub(2, num(4, 32), array("ffffffff00"))} {
		if _, _, err := JSON(payload, nil, 1<<20, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	birth, _ := ParseBirth(sub(2, str(1, strings.Repeat("n", 1000)), num(2, 1)), nil)
	if _, _, err := JSON(bytes.Repeat(sub(2, num(2, 1)), 1000), birth, 10_000, nil); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestSetTimestamp_KeepsTheOtherBytes(t *testing.T) {
	rest := slices.Concat(sub(2, str(1, "bdSeq"), num(4, 8), num(11, 3)), str(99, "extension"))
	for _, c := range [][2][]byte{{slices.Concat(num(1, 5), rest, num(1, 6)), slices.Concat(num(1, 900), rest)}, {rest, slices.Concat(rest, num(1, 900))}} {
		for _, algorithm := range []string{"none", "", "GZIP"} {
			in, want := c[0], c[1]
			if algorithm != "none" {
				in, want = compress(algorithm, in), compress(algorithm, want)
			}
			if got, err := SetTimestamp(in, 900, nil); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: got %x, %v, want %x", algorithm, got, err, want)
			}
		}
	}
}

func TestParseTopic(t *testing.T) {
	for name, want := range map[string]string{"g/NDATA/n": "g/NBIRTH/n", "g/DCMD/n/d": "g/DBIRTH/n/d", "STATE/NBIRTH/n": "STATE/NBIRTH/n",
		"STATE/host": "", "g/NBIRTH/n/d": "", "g/DBIRTH/n": "", "g/DBIRTH/n/d/e": "", "/NBIRTH/n": "", "g/NBIRTH/": "", "g/XDATA/n": ""} {
		if x, ok := ParseTopic("spBv1.0/" + name); ok != (want != "") || ok && x.Certificate() != "$sparkplug/certificates/spBv1.0/"+want {
			t.Errorf("%s: got %+v, %v", name, x, ok)
		}
	}
}

// FuzzJSON: any payload, also as its own birth, gives valid JSON or an error.
func FuzzJSON(f *testing.F) {
	f.Add(sub(2, str(1, "m"), num(2, 1), num(4, 19), sub(18, sub(2, str(1, "a"), num(4, 32), array("0100000080")))))
	f.Add(sub(2, sub(9, str(1, "k"), sub(2, sub(10, sub(1)))), sub(8, str(2, "t")), sub(17, sub(3, []byte{1}), sub(4, sub(1)))))
	f.Fuzz(func(t *testing.T, payload []byte) {
		birth, _ := ParseBirth(payload, nil)
		if _, err := ParseBirth(birth.Excerpt(payload, nil), nil); err != nil {
			t.Error(err)
		}
		if text, _, err := JSON(payload, birth, 1<<20, nil); err == nil && !json.Valid(text) {
			t.Errorf("%s", text)
		}
	})
}
