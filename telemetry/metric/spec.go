package metric

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Limits of a Spec.
const (
	MaxLabels   = 8
	MaxBuckets  = 32
	MaxDecimals = 9
	// DefaultSeries is the default of Spec.MaxSeries.
	DefaultSeries = 1000

	maxName       = 64  // bytes of the name of a metric or a label
	maxText       = 255 // bytes of a help text or a unit
	maxLabelValue = 128 // bytes
)

// CustomPrefix precedes the names of custom metrics where they share a namespace with declared ones: in Prometheus
// and in metrics show.
const CustomPrefix = "custom_"

// Spec describes a custom metric: one that is defined at run time. Only Name and Kind are required.
type Spec struct {
	// Name and Labels consist of ASCII letters, digits and underscores, and begin with a letter.
	Name   string
	Kind   Kind
	Labels []string
	Help   string
	Unit   string
	// Buckets are the inclusive upper bounds of a histogram, in ascending order. A last bucket without a bound is implied.
	Buckets []float64
	// Expire is the time after its last update at which a series is removed; 0 = never.
	Expire time.Duration
	// MaxSeries is the maximum number of combinations of label values; 0 = DefaultSeries.
	MaxSeries int
	// Decimals is the number of decimal places that the integers in SNMP have: with 2, the value 21.5 is sent as 2150.
	Decimals int
}

// DefaultDecimals returns the Spec.Decimals for a metric whose author has not chosen any.
func DefaultDecimals(k Kind) int {
	if k == KindCounter {
		return 0
	}
	return 3
}

var customName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_]*$`)

// Validate returns an error that names the first invalid field and what it accepts.
func (s *Spec) Validate() error {
	const want = "use up to 64 letters, digits and underscores, and begin with a letter"
	if len(s.Name) > maxName || !customName.MatchString(s.Name) {
		return fmt.Errorf("invalid metric name %.80q: %s", s.Name, want)
	}
	if err := s.validateOptions(want); err != nil {
		return fmt.Errorf("metric %s: %w", s.Name, err)
	}
	return nil
}

func (s *Spec) validateOptions(wantName string) error {
	switch histogram := s.Kind == KindHistogram; {
	case s.Kind > KindHistogram:
		return errors.New("the kind must be counter, gauge or histogram")
	case len(s.Labels) > MaxLabels:
		return fmt.Errorf("it has %d labels, the limit is %d", len(s.Labels), MaxLabels)
	case histogram && (len(s.Buckets) == 0 || len(s.Buckets) > MaxBuckets):
		return fmt.Errorf("a histogram needs buckets: 1 to %d upper bounds in ascending order", MaxBuckets)
	case !histogram && len(s.Buckets) > 0:
		return errors.New("only a histogram has buckets")
	case s.Expire < 0 || s.MaxSeries < 0:
		return errors.New("expire and max_series must not be negative")
	case s.Decimals < 0 || s.Decimals > MaxDecimals:
		return fmt.Errorf("decimals must be from 0 to %d", MaxDecimals)
	case Printable(s.Help, maxText) != s.Help || Printable(s.Unit, maxText) != s.Unit:
		return fmt.Errorf("help and unit must each be one line of at most %d bytes of UTF-8", maxText)
	}
	for i, l := range s.Labels {
		switch {
		case len(l) > maxName || !customName.MatchString(l):
			return fmt.Errorf("invalid label name %.80q: %s", l, wantName)
		case strings.HasPrefix(l, "exported_"):
			return fmt.Errorf("invalid label name %q: the prefix exported_ is reserved for exporters", l)
		case slices.Contains(s.Labels[:i], l):
			return fmt.Errorf("the label %s occurs twice", l)
		}
	}
	for i, b := range s.Buckets {
		if !finite(b) || i > 0 && b <= s.Buckets[i-1] {
			return errors.New("buckets must be finite numbers in ascending order")
		}
	}
	return nil
}

// SameShape reports whether the series of one metric are valid for the other: kind, labels and buckets are equal.
func (s *Spec) SameShape(o *Spec) bool {
	return s.Kind == o.Kind && slices.Equal(s.Labels, o.Labels) && slices.Equal(s.Buckets, o.Buckets)
}

// exportedNames returns the names that the metric occupies in Prometheus.
func (s *Spec) exportedNames() []string {
	switch s.Kind {
	case KindCounter:
		return []string{s.Name, strings.TrimSuffix(s.Name, "_total") + "_total"}
	case KindHistogram:
		return []string{s.Name, s.Name + "_count", s.Name + "_sum", s.Name + "_bucket"}
	}
	return []string{s.Name}
}

// weight returns how many values exporters send for one series.
func (s *Spec) weight() int64 {
	if s.Kind == KindHistogram {
		return int64(len(s.Buckets)) + 3 // the last bucket, count and sum
	}
	return 1
}

// Bound returns the upper bound of bucket i as text; that of the last one is "infinity".
func (s *Spec) Bound(i int) string {
	if i == len(s.Buckets) {
		return "infinity"
	}
	return FormatValue(s.Buckets[i])
}

func finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// FormatValue returns the shortest decimal text that reads back as v. Only very large and very small numbers have an
// exponent.
func FormatValue(v float64) string {
	if a := math.Abs(v); a != 0 && (a < 1e-9 || a >= 1e21) {
		return strconv.FormatFloat(v, 'e', -1, 64)
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

// hashLength is the length of the suffix with which Printable keeps changed texts distinct.
const hashLength = 17

// unprintable reports whether r is a control character or a noncharacter. A client may close its connection when it
// receives a topic with one, and label values become topics in $SYS.
//
// Spec: MQTT 5.0 §1.5.4.
func unprintable(r rune) bool {
	return unicode.IsControl(r) || unicode.Is(unicode.Noncharacter_Code_Point, r)
}

// Printable returns text if that is UTF-8 without control characters and noncharacters, and has at most limit bytes.
// Otherwise it replaces such characters by "?", truncates the text, and appends "~" and a hash of the original. limit must
// be at least 17.
func Printable(text string, limit int) string {
	plain := len(text) <= limit
	for i := 0; i < len(text) && plain; i++ {
		plain = text[i] >= ' ' && text[i] < 0x7f
	}
	if plain || len(text) <= limit && utf8.ValidString(text) && !strings.ContainsFunc(text, unprintable) {
		return text
	}
	visible := strings.Map(func(r rune) rune {
		if r == utf8.RuneError || unprintable(r) {
			return '?'
		}
		return r
	}, text[:min(len(text), limit)])
	return withHash(visible, text, limit)
}

// withHash returns the beginning of visible, followed by a hash of original, in at most limit bytes.
func withHash(visible, original string, limit int) string {
	end := min(len(visible), limit-hashLength)
	for end > 0 && end < len(visible) && !utf8.RuneStart(visible[end]) {
		end--
	}
	sum := sha256.Sum256([]byte(original))
	return visible[:end] + "~" + hex.EncodeToString(sum[:hashLength/2])
}

// Escape returns text with each byte that keep rejects, and each percent sign, written as %XX. Different texts stay
// different.
func Escape(text string, keep func(c byte) bool) string {
	var b strings.Builder
	for i := range len(text) {
		if c := text[i]; c != '%' && keep(c) {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}
