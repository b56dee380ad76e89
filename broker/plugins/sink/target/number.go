package target

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// Decimal is an exact number. Comparable.
type Decimal struct {
	negative bool
	digits   string // without zeros at either end; "" = 0
	exponent int    // the number is digits × 10^exponent
}

// maxDigits limits the digits of a number on each side of its decimal point. A float64 has fewer.
const maxDigits = 400

func isDigits(s string) bool {
	for i := range len(s) {
		if s[i]-'0' > 9 {
			return false
		}
	}
	return true
}

// parseDecimal accepts the numbers of JSON, also with a plus sign, leading zeros, or digits on only one side of the point.
func parseDecimal(s string) (d Decimal, ok bool) {
	if s != "" && (s[0] == '-' || s[0] == '+') {
		d.negative, s = s[0] == '-', s[1:]
	}
	if i := max(strings.IndexByte(s, 'e'), strings.IndexByte(s, 'E')); i >= 0 {
		n, err := strconv.ParseInt(s[i+1:], 10, 16)
		if err != nil {
			return d, false
		}
		d.exponent, s = int(n), s[:i]
	}
	whole, fraction, _ := strings.Cut(s, ".")
	all := whole + fraction
	if all == "" || !isDigits(all) {
		return d, false
	}
	trimmed := strings.TrimRight(all, "0")
	if trimmed == "" {
		return Decimal{}, true
	}
	d.digits, d.exponent = strings.TrimLeft(trimmed, "0"), d.exponent+len(whole)-len(trimmed)
	return d, d.exponent >= -maxDigits && len(d.digits)+d.exponent <= maxDigits
}

// Fits reports whether the number has at most so many decimal places. With -2 it must be a multiple of 100.
func (d Decimal) Fits(places int) bool { return d.digits == "" || -d.exponent <= places }

// String returns the number without an exponent.
func (d Decimal) String() string {
	sign := ""
	if d.negative {
		sign = "-"
	}
	switch point := len(d.digits) + d.exponent; {
	case d.digits == "":
		return "0"
	case d.exponent >= 0:
		return sign + d.digits + strings.Repeat("0", d.exponent)
	case point > 0:
		return sign + d.digits[:point] + "." + d.digits[point:]
	default:
		return sign + "0." + strings.Repeat("0", -point) + d.digits
	}
}

// round rounds half away from zero, as SQL does.
func (d Decimal) round(places int) Decimal {
	keep := len(d.digits) + d.exponent + places
	switch {
	case d.Fits(places):
		return d
	case keep < 0:
		return Decimal{}
	}
	n, _ := new(big.Int).SetString("0"+d.digits[:keep], 10)
	if d.digits[keep] >= '5' {
		n.Add(n, big.NewInt(1))
	}
	if d.negative {
		n.Neg(n)
	}
	d, _ = parseDecimal(fmt.Sprintf("%ve%d", n, -places))
	return d
}

// impliedDigits returns how many digits a value may gain if it is a number, and is written without its exponent.
func (v Value) impliedDigits() int {
	if len(v.Text) > maxDigits || !strings.ContainsAny(v.Text, "eE") {
		return 0
	}
	if d, ok := parseDecimal(strings.TrimSpace(v.Text)); ok {
		return max(d.exponent, -d.exponent)
	}
	return 0
}

// numeral returns the text of a value that is used as a number.
func (v Value) numeral() string {
	v = v.Decoded()
	switch {
	case v.Kind == Time:
		return strconv.FormatInt(v.Time.UnixMicro(), 10)
	case v.Kind == Bool && v.Text == "true":
		return "1"
	case v.Kind == Bool:
		return "0"
	}
	return strings.TrimSpace(v.Text)
}

// AsDecimal returns a number with all its digits. It converts texts, booleans (1 or 0) and times (Unix microseconds).
func (v Value) AsDecimal() (Decimal, error) {
	d, ok := parseDecimal(v.numeral())
	if !ok {
		return d, fmt.Errorf("%s is not a finite number", v.Quoted())
	}
	return d, nil
}

// AsInteger is AsDecimal for whole numbers. One above 2^53 that is written as a float is refused: it has been rounded.
func (v Value) AsInteger() (Decimal, error) {
	text := v.numeral()
	d, ok := parseDecimal(text)
	if !ok || !d.Fits(0) {
		return d, fmt.Errorf("%s is not a whole number", v.Quoted())
	}
	if len(d.digits)+d.exponent > 15 && strings.ContainsAny(text, ".eE") {
		if f, _ := strconv.ParseFloat(text, 64); math.Abs(f) >= 1<<53 {
			return d, fmt.Errorf("%s is a float that is too large to be an exact whole number", v.Quoted())
		}
	}
	return d, nil
}

// AsFloat is AsDecimal for floats of 32 or 64 bits. It is an error unless the float has all digits that were written:
// 21.3 fits 32 bits, and 1234567.891 does not.
func (v Value) AsFloat(bits int) (float64, error) {
	text := v.numeral()
	if bits == 64 && v.Kind == Number && isShort(text) {
		return strconv.ParseFloat(text, 64)
	}
	d, err := v.AsDecimal()
	if err != nil {
		return 0, err
	}
	f, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return 0, fmt.Errorf("%s is out of range for a float of %d bits", v.Quoted(), bits)
	}
	if bits == 64 && len(d.digits) <= 17 && math.Abs(f) > 1e-300 && math.Abs(f) < 1e15 {
		return f, nil // libraries differ in the 17th digit that they print for the same float
	}
	for _, precision := range []int{-1, len(d.digits) - 1} {
		if back, _ := parseDecimal(strconv.FormatFloat(f, 'e', precision, bits)); back == d {
			return f, nil
		}
	}
	return 0, fmt.Errorf("%s would become %s in a float of %d bits; use a wider type, or declare \"as round(PLACES)\"", v.Quoted(), FormatFloat(f), bits)
}

// isShort reports whether a number has so few digits that a float64 keeps them.
func isShort(number string) bool { return len(number) <= 15 && !strings.ContainsAny(number, "eE") }

// FormatFloat formats a finite number for JSON. From 2^53 on it has an exponent, because it is no exact integer.
func FormatFloat(f float64) string {
	if abs := math.Abs(f); abs != 0 && (abs < 1e-6 || abs >= 1<<53) {
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}
