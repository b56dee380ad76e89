package format

import (
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// ErrMalformed says that data does not have the expected form.
var ErrMalformed = errors.New("cluster: malformed frame")

// Reader reads fields from the front of data, see wire.Reader.
type Reader struct{ wire.Reader }

// Read returns a Reader of p.
func Read(p []byte) Reader { return Reader{wire.Reader{Rest: p}} }

// End returns ErrMalformed if a field was missing or something is left.
func (r *Reader) End() error {
	if !r.Complete() {
		return ErrMalformed
	}
	return nil
}

// Time reads what AppendTime has written.
func (r *Reader) Time() time.Time {
	if ms := r.Varint(); ms != 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

// AppendTime appends a time in milliseconds.
func AppendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(b, 0)
	}
	return binary.AppendVarint(b, t.UnixMilli())
}

// AppendBytes appends a byte string behind its length.
func AppendBytes[T string | []byte](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// AppendFlag appends one byte, 1 or 0.
func AppendFlag(b []byte, is bool) []byte {
	if is {
		return append(b, 1)
	}
	return append(b, 0)
}

// SessionName returns the name by which nodes know a session: mountpoint, zero byte, client identifier.
func SessionName(key mqtt.SessionKey) string { return key.Mountpoint + "\x00" + key.ClientID }

// Abbreviate encodes a filter or user name without the client identifier, which those of devices often contain. It adds no zero byte:
//
//	2 + offset of the identifier, or 1 | the other bytes
func Abbreviate(s, clientID string) string {
	before, after, found := strings.Cut(s, clientID)
	if !found {
		return "\x01" + s
	}
	return string(binary.AppendUvarint(nil, uint64(2+len(before)))) + before + after
}

// Expand undoes Abbreviate. It returns anything else unchanged: an empty user name would mean that a session has no owner.
func Expand(s, clientID string) string {
	code, n := binary.Uvarint([]byte(s))
	switch {
	case n <= 0 || code == 0 || code > uint64(2+len(s)-n):
		return s
	case code == 1:
		return s[n:]
	}
	at := n + int(code-2)
	return s[n:at] + clientID + s[at:]
}

// ParseSession returns the key of a session from its name.
func ParseSession(name string) mqtt.SessionKey {
	mountpoint, client, _ := strings.Cut(name, "\x00")
	return mqtt.SessionKey{Mountpoint: mountpoint, ClientID: client}
}
