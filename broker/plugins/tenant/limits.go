package tenant

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/conf/value"
)

// unlimited is the value of a limit that is not set.
const unlimited = "unlimited"

// limit describes one limit. Its name is that of the argument, of the column, and of the field in the record.
type limit struct {
	name, doc string
	field     func(*tenancy.Limits) *int64
	parse     func(text string) (int64, error)
	cell      func(n int64) any
	unset     string // the text of tenancy.Unlimited
}

var limits = []limit{
	{"max_connections", "connections on each node; further clients are refused",
		func(l *tenancy.Limits) *int64 { return &l.Connections }, parseCount(0), plain, unlimited},
	{"max_message_rate", "messages per second that its clients publish to each node; faster publishers are slowed down",
		func(l *tenancy.Limits) *int64 { return &l.MessageRate }, parseCount(1), plain, unlimited},
	{"max_queued_bytes", "size of its queued and in-flight messages on each node, such as 100MB, which is reserved on the disk; queue_when_full applies to further ones",
		func(l *tenancy.Limits) *int64 { return &l.QueuedBytes }, parseSize, plain, unlimited},
	{"max_retained_bytes", "memory of its retained messages, such as 10MB; further ones are refused",
		func(l *tenancy.Limits) *int64 { return &l.RetainedBytes }, parseSize, plain, unlimited},
	{"max_session_expiry", "time for which a session outlives its connection, such as 7d; 0s forbids persistent sessions",
		func(l *tenancy.Limits) *int64 { return (*int64)(&l.SessionExpiry) }, parseExpiry,
		func(n int64) any { return value.ExpiryOf(time.Duration(n)).String() }, unlimited},
	{"queue_when_full", "replaces the setting of this name: drop_new, drop_oldest, refuse",
		func(l *tenancy.Limits) *int64 { return (*int64)(&l.WhenFull) }, parseWhenFull,
		func(n int64) any { return tenancy.WhenFull(n).String() }, "default"},
	{"max_memory", "memory of its connections, sessions, subscriptions and other data on each node, such as 200MB; more is refused",
		func(l *tenancy.Limits) *int64 { return &l.Memory }, parseSize, plain, unlimited},
	{"max_receivers", "subscriptions on each node that one of its QoS 1 or 2 messages may match; all tenants wait while such a message is stored",
		func(l *tenancy.Limits) *int64 { return &l.Receivers }, parseCount(1), plain, "default"},
}

func plain(n int64) any { return n }

func parseCount(least int64) func(string) (int64, error) {
	return func(text string) (int64, error) {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < least {
			return 0, fmt.Errorf("want a number of at least %d", least)
		}
		return n, nil
	}
}

func parseSize(text string) (int64, error) {
	var size value.ByteSize
	if err := size.UnmarshalText([]byte(text)); err != nil || size < 0 {
		return 0, errors.New("want a size such as 64kB or 100MB")
	}
	return int64(size), nil
}

func parseExpiry(text string) (int64, error) {
	var v value.Expiry
	err := v.UnmarshalText([]byte(text))
	d, limited := v.Limit()
	if err != nil || !limited || d/time.Second >= math.MaxUint32 {
		return 0, errors.New("want whole seconds with a unit, such as 30s, 10min, 12h or 7d")
	}
	return int64(d), nil
}

func parseWhenFull(text string) (int64, error) {
	w, ok := tenancy.ParseWhenFull(text)
	if !ok {
		return 0, errors.New("want drop_new, drop_oldest, refuse")
	}
	return int64(w), nil
}

// applyArgs sets the limits that a call names.
func applyArgs(l *tenancy.Limits, c *admin.Call) error {
	for _, x := range limits {
		text, given := c.Args[x.name]
		if !given {
			continue
		}
		*x.field(l) = tenancy.Unlimited
		if text == x.unset {
			continue
		}
		n, err := x.parse(text)
		if err != nil {
			return fmt.Errorf("%w: %s=%s: %w, or %s", admin.ErrUsage, x.name, text, err, x.unset)
		}
		*x.field(l) = n
	}
	return nil
}

// encode returns the record of a tenant: a JSON object with the limits that are set.
func encode(l tenancy.Limits) string {
	set := map[string]int64{}
	for _, x := range limits {
		if n := *x.field(&l); n != tenancy.Unlimited {
			set[x.name] = n
		}
	}
	text, _ := json.Marshal(set) // numbers always encode
	return string(text)
}

// decode is the inverse of encode. It ignores fields that a later version has added.
func decode(record string) tenancy.Limits {
	var set map[string]int64
	_ = json.Unmarshal([]byte(record), &set) // it decodes all fields that it can
	l := tenancy.NoLimits()
	for _, x := range limits {
		if n, ok := set[x.name]; ok {
			*x.field(&l) = n
		}
	}
	return l
}
