package target

import (
	"testing"
	"time"
)

func TestTimeFormat_ShortForms(t *testing.T) {
	want := time.Date(2026, 2, 1, 3, 4, 0, 0, time.UTC)
	for _, c := range []struct {
		format, text string
		valid        bool
	}{
		{"", "2026-02-01T03:04Z", true},
		{"", "20260201T040400+0100", true},
		{"", "20260201T030400", false}, // no zone
		{"UTC", "20260201T0304", true},
		{"%d.%m.%y %H:%M, UTC", "1.2.26 3:04", true},
		{"%d.%m.%y %H:%M, UTC", "01.02.26 03:04", true},
		{"%b %d %Y %H:%M, UTC", "Feb  1 2026 03:04", true},
		{"%Y_%m_%d_%H%M, UTC", "2026_02_01_0304", true},
		{"%Y%m%d, UTC", "2026111", false}, // January or November
	} {
		f, err := parseTimeFormat(c.format)
		if err != nil {
			t.Fatal(err)
		}
		got, err := f.parse(Value{Kind: Text, Text: c.text}, want)
		if (err == nil) != c.valid || c.valid && !got.Equal(want) {
			t.Errorf("%q as time(%s): got %v, %v", c.text, c.format, got, err)
		}
	}
}
