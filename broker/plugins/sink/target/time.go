package target

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // containers have no zone files
)

// timeFormat says how a time is written. The zero value accepts what is unambiguous without a declaration.
type timeFormat struct {
	unit   string         // of a Unix time
	format string         // as declared; "" = ISO 8601
	layout string         // format for package time
	zone   *time.Location // of a time without an offset; nil = unknown
}

// units has the nanoseconds of each unit as a power of ten.
var units = map[string]int{"s": 9, "ms": 6, "us": 3, "ns": 0}

// directives are those of strftime. Package time accepts a fraction after the seconds without a directive.
var directives = map[byte]string{'Y': "2006", 'y': "06", 'm': "01", 'b': "Jan", 'd': "02", 'H': "15", 'M': "04", 'S': "05", 'z': "Z0700"}

// parseTimeFormat parses UNIT, ZONE, FORMAT, or FORMAT, ZONE.
func parseTimeFormat(text string) (f timeFormat, err error) {
	if _, ok := units[text]; ok || text == "" {
		return timeFormat{unit: text}, nil
	}
	f.format = text
	if i := strings.LastIndexByte(text, ','); !strings.Contains(text[i+1:], "%") {
		f.format = strings.TrimSpace(text[:max(i, 0)])
		if f.zone, err = parseZone(strings.TrimSpace(text[i+1:])); err != nil || f.format == "" {
			return f, err
		}
	}
	var seen string
	for rest := f.format; rest != ""; {
		switch {
		case len(rest) > 1 && rest[0] == '%' && directives[rest[1]] != "" && !strings.Contains(seen, rest[1:2]):
			element := directives[rest[1]]
			if (rest[1] == 'd' || rest[1] == 'm') && separated(f.layout, rest[2:]) {
				element = element[1:] // the leading zero is optional
			}
			f.layout, seen, rest = f.layout+element, seen+rest[1:2], rest[2:]
		case strings.Contains(" -/.,:_TZ", rest[:1]):
			f.layout, rest = f.layout+rest[:1], rest[1:]
		default:
			return f, fmt.Errorf("the time format is invalid at %q; accepted: %%Y %%y %%m %%b %%d %%H %%M %%S %%z once each, spaces and - / . , : _ T Z", rest)
		}
	}
	switch {
	case !strings.ContainsAny(seen, "Yy") || !strings.ContainsAny(seen, "mb") || !strings.Contains(seen, "d"):
		err = fmt.Errorf("the time format %q has no complete date; accepted: one with a year, a month and a day", f.format)
	case strings.Contains(seen, "z") == (f.zone != nil):
		err = fmt.Errorf("the time format %q needs either %%z or a zone; accepted: for example time(%%Y%%m%%d, UTC)", f.format)
	}
	return f, err
}

// separated reports whether no digits adjoin a number that stands between a layout and the rest of a format.
func separated(layout, rest string) bool {
	return (layout == "" || strings.ContainsAny(layout[len(layout)-1:], " -/.")) && !strings.HasPrefix(rest, "%")
}

func parseZone(name string) (*time.Location, error) {
	if t, err := time.Parse("-07:00", name); err == nil {
		_, offset := t.Zone()
		return time.FixedZone(name, offset), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" { // that may differ between the nodes
		return nil, fmt.Errorf("%q is neither a unit nor a time zone; accepted: s, ms, us, ns, or a zone such as UTC, Europe/Berlin or +01:00", name)
	}
	return zone, nil
}

// AsTime converts a time that needs no declaration: ISO 8601 with an offset, or a Unix time that is within a year of
// arrival in one of the units.
func (v Value) AsTime(arrival time.Time) (time.Time, error) { return new(timeFormat).parse(v, arrival) }

// parse returns a time in the zone in which it was written.
func (f *timeFormat) parse(v Value, arrival time.Time) (time.Time, error) {
	v = v.Decoded()
	switch {
	case v.Kind == Time:
		return v.Time, nil
	case v.Kind == Missing:
		return time.Time{}, errors.New("the message has no such value")
	case f.unit != "":
		if t, ok := unixTime(v, units[f.unit]); ok {
			return t, nil
		}
		return time.Time{}, fmt.Errorf("%s is not a Unix time in %s between the years 1678 and 2262", v.Quoted(), f.unit)
	case f.layout != "":
		t, err := time.Parse(f.layout, v.Text)
		if err != nil {
			t, err = time.Parse(strings.Replace(f.layout, "Z0700", "Z07:00", 1), v.Text)
		}
		if err != nil {
			return t, fmt.Errorf("%s is not a time of the format %s", v.Quoted(), f.format)
		}
		if f.zone == nil {
			return t, nil
		}
		return f.inZone(v, t)
	}
	if _, number := parseDecimal(v.Text); !number || f.zone != nil {
		return f.parseISO(v)
	}
	for power := 9; power >= 0; power -= 3 {
		if t, ok := unixTime(v, power); ok && t.Sub(arrival).Abs() <= 366*24*time.Hour {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf(`%s is ambiguous as a time; declare its unit or format, such as "as time(s)" or "as time(%%Y%%m%%d, UTC)"`, v.Quoted())
}

// isoLayouts are the calendar forms of ISO 8601, the common ones first.
var isoLayouts = func() (list []string) {
	for _, local := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", "20060102T150405", "20060102T1504"} {
		list = append(list, local+"Z07:00", local, local+"Z0700", local+"Z07")
	}
	return append(list, time.DateOnly)
}()

func (f *timeFormat) parseISO(v Value) (time.Time, error) {
	text := strings.Replace(v.Text, " ", "T", 1)
	for _, layout := range isoLayouts {
		switch t, err := time.Parse(layout, text); {
		case err != nil:
		case strings.Contains(layout, "Z"):
			return t, nil
		default:
			return f.inZone(v, t)
		}
	}
	return time.Time{}, fmt.Errorf(`%s is not an ISO 8601 time; declare another format with "as time(FORMAT, ZONE)"`, v.Quoted())
}

// inZone returns the one instant at which the clocks of the zone show wall, which is in UTC.
func (f *timeFormat) inZone(v Value, wall time.Time) (time.Time, error) {
	if f.zone == nil {
		return wall, fmt.Errorf(`%s has no time zone; declare one, such as "as time(UTC)" or "as time(Europe/Berlin)"`, v.Quoted())
	}
	var found []time.Time
	for _, near := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		_, offset := wall.Add(near).In(f.zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(f.zone)
		if _, actual := t.Zone(); actual == offset {
			found = append(found, t)
		}
	}
	switch {
	case len(found) == 0:
		return wall, fmt.Errorf("%s does not exist in %s, because the clocks went forward", v.Quoted(), f.zone)
	case !found[0].Equal(found[len(found)-1]):
		return wall, fmt.Errorf("%s occurs twice in %s, because the clocks went back; let the device send UTC or an offset", v.Quoted(), f.zone)
	}
	return found[0], nil
}

// unixTime converts a number whose unit is 10^power nanoseconds.
func unixTime(v Value, power int) (time.Time, bool) {
	d, ok := parseDecimal(strings.TrimSpace(v.Text))
	if !ok {
		return time.Time{}, false
	}
	d.exponent += power
	n, err := strconv.ParseInt(d.round(0).String(), 10, 64)
	return time.Unix(0, n).UTC(), err == nil
}
