package retain

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestNextBranch(t *testing.T) {
	s, now := New(), time.Unix(1e9, 0)
	for _, name := range []string{"/x", "//", "a", "a/", "a/b/c", "a/b/d", "a/b c", "a b", "ab/1", "ab/2", "ab/3", "ab/4", "ab/5", "$SYS/up"} {
		s.Put(&mqtt.Message{Topic: name, Payload: []byte("v")})
	}
	s.Put(&mqtt.Message{Topic: "a/old", Payload: []byte("v"), Expires: now})
	s.Put(&mqtt.Message{Mountpoint: "other", Topic: "z", Payload: []byte("v")})
	for prefix, want := range map[string][]string{
		"":     {" 2 children", "$SYS 1 children", "a 4 value children capped", "a b 1 value", "ab 4 children capped"},
		"/":    {"/ 1 children", "/x 1 value"},
		"a/":   {"a/ 1 value", "a/b 2 children", "a/b c 1 value", "a/old 0"},
		"a/b":  {"a/b 2 children", "a/b c 1 value"},
		"ab/3": {"ab/3 1 value"},
		"b":    nil,
	} {
		var got []string
		for b, ok := s.NextBranch(now, "", prefix, nil, 4); ok; b, ok = s.NextBranch(now, "", prefix, new(b.Topic), 4) {
			line := fmt.Sprint(b.Topic, " ", b.Count)
			for i, is := range []bool{b.Message != nil, b.Children, b.Capped} {
				if is {
					line += []string{" value", " children", " capped"}[i]
				}
			}
			got = append(got, line)
		}
		if !slices.Equal(got, want) {
			t.Errorf("prefix %q: got %q, want %q", prefix, got, want)
		}
	}
}
