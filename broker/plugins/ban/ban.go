package ban

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/conf/value"
)

// The kinds of bans, by the names of their arguments.
const (
	byClientID    = "client-id"
	byUsername    = "username"
	byNetwork     = "network"
	byCertificate = "certificate"
)

var kinds = []string{byClientID, byUsername, byNetwork, byCertificate}

// Where a ban comes from.
const (
	fromCommand  = "command"
	fromScript   = "script"
	fromFlapping = "flapping"
)

// target says whom a ban refuses.
type target struct {
	kind string
	// value is in canonical form: a network as a masked prefix, a fingerprint in lower-case hexadecimal.
	value      string
	scoped     bool // only in mountpoint; otherwise in all
	mountpoint string
}

// ban is one ban. Immutable.
type ban struct {
	target
	details
	until int64 // Unix time; 0 = never
	// user narrows an automatic ban to the user who has flapped, so that no user can get another user's client banned.
	user string
	// memory is the charge of an automatic ban in a tenant, or nil. The index releases it.
	memory *ledger.Hold
}

// details are the value of a record.
type details struct {
	Since  int64  `json:"since"` // Unix time
	Source string `json:"source"`
	Reason string `json:"reason,omitempty"`
}

func (b *ban) automatic() bool { return b.Source == fromFlapping }

func (b *ban) active(now time.Time) bool { return b.until == 0 || now.Unix() < b.until }

// String returns the target as arguments of a command.
func (t target) String() string {
	s := t.kind + "=" + t.value
	if t.scoped {
		s += " mountpoint=" + mountpointName(t.mountpoint)
	}
	return s
}

func mountpointName(m string) string {
	if m == "" {
		return admin.DefaultMountpoint
	}
	return m
}

// end describes when the ban ends.
func (b *ban) end() string {
	if b.until == 0 {
		return "until the ban is deleted"
	}
	return "until " + time.Unix(b.until, 0).UTC().Format(time.RFC3339)
}

// prefix begins the keys of all records for the target.
func (t target) prefix() string {
	scope := "*"
	if t.scoped {
		scope = "=" + t.mountpoint
	}
	return t.kind + "\x00" + t.value + "\x00" + scope + "\x00"
}

// record returns the ban as a shared record. The key has the end time, so a node that removes an expired ban never
// removes a new one for the same target.
func (b *ban) record() (key, value string) {
	text, _ := json.Marshal(b.details) // strings and numbers cannot fail
	return b.prefix() + strconv.FormatInt(b.until, 10), string(text)
}

// parseRecord reverses record. It returns nil for a key that it does not know, as from a later version.
func parseRecord(key, value string) *ban {
	parts := strings.Split(key, "\x00")
	if len(parts) != 4 || !slices.Contains(kinds, parts[0]) {
		return nil
	}
	b := &ban{kind: parts[0], value: parts[1]}
	if parts[2] != "*" {
		b.mountpoint, b.scoped = strings.TrimPrefix(parts[2], "="), true
	}
	var err error
	if b.until, err = strconv.ParseInt(parts[3], 10, 64); err != nil {
		return nil
	}
	_ = json.Unmarshal([]byte(value), &b.details) // the ban applies without them
	return b
}

// Limits in bytes.
const (
	maxName   = 16 << 10
	maxReason = 1 << 10
)

// parseTarget reads the arguments that say whom to ban. An error names the argument.
func parseTarget(args map[string]string) (t target, err error) {
	for _, kind := range kinds {
		v, given := args[kind]
		if given && t.kind != "" {
			return t, fmt.Errorf("%s and %s cannot be combined; add one ban for each", t.kind, kind)
		}
		if given {
			t.kind, t.value = kind, v
		}
	}
	switch t.kind {
	case "":
		return t, errors.New("one of " + strings.Join(kinds, ", ") + " is required")
	case byNetwork:
		t.value, err = canonicalNetwork(t.value)
	case byCertificate:
		t.value, err = canonicalFingerprint(t.value)
	default:
		err = checkName(t.value)
	}
	if err != nil {
		return t, fmt.Errorf("%s: %w", t.kind, err)
	}
	t.mountpoint, t.scoped = args["mountpoint"]
	if t.mountpoint == "" || t.mountpoint == admin.DefaultMountpoint {
		t.mountpoint = ""
	} else if err := checkName(t.mountpoint); err != nil {
		return t, fmt.Errorf("mountpoint: %w", err)
	}
	return t, nil
}

func checkName(s string) error {
	if s == "" || len(s) > maxName || !utf8.ValidString(s) || strings.ContainsRune(s, 0) {
		return fmt.Errorf("want 1 to %d bytes of UTF-8 without U+0000", maxName)
	}
	return nil
}

// canonicalNetwork accepts an address or a network in CIDR notation.
func canonicalNetwork(s string) (string, error) {
	p, err := netip.ParsePrefix(s)
	if a, bad := netip.ParseAddr(s); bad == nil {
		p, err = netip.PrefixFrom(a, a.BitLen()), nil
	}
	if err != nil {
		return "", fmt.Errorf("%.60q is not an IP address or a network such as 192.0.2.0/24", s)
	}
	if p != p.Masked() { // a typing error here could ban far more than was meant
		return "", fmt.Errorf("%s has bits set after the prefix; use %s for the network, or %s for the address", p, p.Masked(), p.Addr())
	}
	if p.Addr().Is4In6() {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return p.String(), nil
}

// canonicalFingerprint accepts SHA-256 in hexadecimal, also as openssl x509 -fingerprint prints it.
func canonicalFingerprint(s string) (string, error) {
	digits := strings.TrimPrefix(strings.ToLower(s), "sha256 fingerprint=")
	sum, err := hex.DecodeString(strings.ReplaceAll(digits, ":", ""))
	if err != nil || len(sum) != sha256.Size {
		return "", errors.New("want a SHA-256 fingerprint of 64 hexadecimal digits, as from openssl x509 -noout -fingerprint -sha256")
	}
	return hex.EncodeToString(sum), nil
}

// parseBan reads the arguments of a new ban. An error names the argument.
func parseBan(now time.Time, args map[string]string, source string) (*ban, error) {
	t, err := parseTarget(args)
	if err != nil {
		return nil, err
	}
	b := &ban{target: t, Since: now.Unix(), Source: source, Reason: args["reason"]}
	if len(b.Reason) > maxReason || !utf8.ValidString(b.Reason) || strings.ContainsFunc(b.Reason, unicode.IsControl) {
		return nil, fmt.Errorf("reason: want one line of at most %d bytes", maxReason)
	}
	b.until, err = parseEnd(now, args)
	return b, err
}

func parseEnd(now time.Time, args map[string]string) (until int64, err error) {
	duration, hasDuration := args["duration"]
	end, hasEnd := args["until"]
	switch {
	case hasDuration && hasEnd:
		return 0, errors.New("duration and until cannot be combined")
	case hasEnd:
		t, err := time.Parse(time.RFC3339, end)
		if err != nil || t.Unix() <= now.Unix() {
			return 0, fmt.Errorf("until: %.60q is not a future time such as %s", end, now.Add(time.Hour).UTC().Format(time.RFC3339))
		}
		return t.Unix(), nil
	case !hasDuration:
		return 0, nil
	}
	var e value.Expiry
	err = e.UnmarshalText([]byte(duration))
	d, limited := e.Limit()
	if err != nil || limited && d == 0 || strings.HasSuffix(duration, "m") { // 10m is months there, and minutes to most people
		return 0, fmt.Errorf("duration: %.60q is not a duration such as 90s, 10min, 12h, 7d, 4w, or never", duration)
	}
	if !limited {
		return 0, nil
	}
	return endAfter(now, d), nil
}

// endAfter returns the Unix time at which a ban has lasted at least d.
func endAfter(now time.Time, d time.Duration) int64 { return now.Add(d).Add(time.Second - 1).Unix() }
