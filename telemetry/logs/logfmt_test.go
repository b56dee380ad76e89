package logs

import (
	"bytes"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"
)

// TestLogfmt_LikeTextHandler: the lines are those of the standard library, for any text, value and time.
func TestLogfmt_LikeTextHandler(t *testing.T) {
	var got, want bytes.Buffer
	ours, theirs := newLogfmt(&got), slog.NewTextHandler(&want, all)
	rng := rand.New(rand.NewPCG(1, 2))
	text := func() (s string) {
		for range rng.IntN(4) {
			if rng.IntN(8) == 0 {
				s += string([]byte{byte(rng.IntN(256))})
			} else {
				s += []string{"a", "127.0.0.1:1883", " ", "=", "/", "é"}[rng.IntN(6)]
			}
		}
		return s
	}
	zones := []*time.Location{time.UTC, time.FixedZone("", -9000)}
	at := time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC)
	for i := range 20_000 {
		at = at.Add(time.Duration(rng.Int64N(6e9) - 2e9)).In(zones[i/1000%2])
		r := slog.NewRecord(at, slog.Level(rng.IntN(12)-4), text(), 0)
		if i%100 == 0 {
			r.Time = time.Time{}
		}
		for range rng.IntN(4) {
			r.AddAttrs([]slog.Attr{slog.String(text(), text()), slog.String("k", text()), slog.Bool("b", i%2 == 0),
				slog.Any("err", io.EOF), {}}[rng.IntN(5)])
		}
		got.Reset()
		want.Reset()
		if err := ours.Handle(t.Context(), r); err != nil || theirs.Handle(t.Context(), r) != nil || got.String() != want.String() {
			t.Fatalf("got %q (%v), want %q", &got, err, &want)
		}
	}
}
