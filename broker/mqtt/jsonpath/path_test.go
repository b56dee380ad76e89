package jsonpath

import (
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestGet(t *testing.T) {
	const document = ` {"site": {"id": "a\n\ud83d\ude00", "x": 1}, "list": [1.5, {"v": null}, []], "a.b": true, "0": -0e1,
		"twice": {"old": 1}, "tw\u0069ce": {"new": 2}} `
	for path, want := range map[string]Value{
		"site.id": {String, `"a\n\ud83d\ude00"`}, "list[0]": {Number, "1.5"}, "list.1.v": {Null, "null"}, "list[2]": {Array, "[]"},
		`a\.b`: {Bool, "true"}, "0": {Number, "-0e1"}, "twice": {Object, `{"new": 2}`}, "twice.new": {Number, "2"},
		"twice.old": {}, "id": {}, "list[3]": {}, "site.x.y": {}, "list.v": {}, "": {Object, strings.TrimSpace(document)},
	} {
		p, err := Parse(path)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := p.GetBytes([]byte(document)); got != want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", path, got, err, want)
		}
	}
}

func TestInvalidPaths(t *testing.T) {
	for _, path := range []string{".", "a.", ".a", "a..b", "a[", "a[x]", "a[-1]", "a[0]b"} {
		if _, err := Parse(path); err == nil {
			t.Errorf("%q was accepted", path)
		}
	}
}

func TestDepth(t *testing.T) {
	for depth, want := range map[int]error{MaxDepth: nil, MaxDepth + 1: ErrDepth, 1 << 20: ErrDepth} {
		if _, err := (Path{}).Get(strings.Repeat("[", depth) + strings.Repeat("]", depth)); !errors.Is(err, want) {
			t.Errorf("depth %d: got %v, want %v", depth, err, want)
		}
	}
}

// FuzzGet compares the validation and the strings with encoding/json.
func FuzzGet(f *testing.F) {
	for _, seed := range []string{``, `{`, `{"a"`, `{"a":`, `{"a":1,}`, `{"a":1} x`, `[1 2]`, `[1,]`, `01`, `-`, `1.`, `1e`, `1E+2`, `tru`, `"\x"`, `"\`,
		`"\u12"`, `"\u+123"`, `"\ud83d"`, `"\ud83d\u0041\\\/é"`, "\"\xff\"", "\"\n\"", `{"a":[{},[],null]}`, `{1:2}`, `[}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, document string) {
		v, err := Path{}.Get(document)
		if errors.Is(err, ErrDepth) {
			return
		}
		if valid := json.Valid([]byte(document)) && utf8.ValidString(document); valid != (err == nil) {
			t.Fatalf("%q: valid is %v, got %v", document, valid, err)
		}
		var want string
		if v.Kind == String && (json.Unmarshal([]byte(document), &want) != nil || v.Text() != want) {
			t.Fatalf("%q: got %q, want %q", document, v.Text(), want)
		}
	})
}

func TestFloat_RoundsLikeStrconv(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	texts := []string{"0", "-0", "-0.0", "1e3", "1.5E-2", "999999999999999", "9007199254740993", "0.0000000000001"}
	for range 50_000 {
		texts = append(texts, strconv.FormatFloat(random.NormFloat64()*math.Pow10(random.IntN(18)-3), 'f', random.IntN(15), 64))
	}
	for _, text := range texts {
		want, _ := strconv.ParseFloat(text, 64)
		if got, ok := (Value{Number, text}).Float(); !ok || math.Float64bits(got) != math.Float64bits(want) {
			t.Fatalf("%s: got %v, %t", text, got, ok)
		}
	}
}

func TestSkipPlain_EachByteAtEachOffset(t *testing.T) {
	for c := range 256 {
		for at := range 19 {
			text, want := []byte(" !#[]~\x7f !#[]~\x7f !#[]"), at
			text[at] = byte(c)
			if plain[c] {
				want = len(text)
			}
			if got := SkipPlain(string(text), 0); got != want {
				t.Fatalf("%q: got %d, want %d", text, got, want)
			}
		}
	}
}

func TestCheckDepth(t *testing.T) {
	full := strings.Repeat(`[{"]\"}\\":`, MaxDepth/2)
	for text, want := range map[string]error{full: nil, full + `"[["`: nil, full + "[]": ErrDepth, strings.Repeat("[],", 2*MaxDepth): nil} {
		if got := CheckDepth(text); !errors.Is(got, want) {
			t.Errorf("%s: got %v", text, got)
		}
	}
}
