package mosquittodb

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// sample returns a file that Mosquitto has written, see TestIntegration_ImportStates in package cmd.
func sample(t testing.TB) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/mosquitto-2.0.11.db")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// record encodes a record. Fields of 8 bytes are little endian.
func record(kind uint32, fields ...any) []byte {
	var body []byte
	for _, f := range fields {
		switch f := f.(type) {
		case string:
			body = append(body, f...)
		case int64:
			body = binary.LittleEndian.AppendUint64(body, uint64(f))
		default:
			body, _ = binary.Append(body, binary.BigEndian, f)
		}
	}
	return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, kind), uint32(len(body))), body...)
}

func size(s string) uint16 { return uint16(len(s)) }

func fileOf(version byte, records ...[]byte) []byte {
	head := append([]byte(signature), 0, 0, 0, 0, 0, 0, 0, version)
	return slices.Concat(head, record(recordHeader, int64(9), true, byte(8), [6]byte{}), slices.Concat(records...))
}

func messageRecord(number, expires int64, topic, payload string, retain bool, properties string) []byte {
	return record(recordMessage, number, expires, uint32(len(payload)), uint16(1), uint16(3), uint16(0), size(topic), uint16(1883),
		byte(2), retain, "pub", topic, payload, properties)
}

func sessionRecord(id, user string, interval uint32, expires int64) []byte {
	return record(recordSession, expires, interval, uint16(0), size(id), uint16(1883), size(user), [4]byte{}, id, user)
}

func entryRecord(id string, number int64, packetID uint16, state byte, dup, outbound bool) []byte {
	return record(recordEntry, number, packetID, size(id), byte(2), state, dup, outbound, id)
}

func subscriptionRecord(id, filter string, options byte) []byte {
	return record(recordSubscription, uint32(0), size(id), size(filter), byte(2), options, uint16(0), id, filter)
}

// TestParse_Truncated: a cut within a record is an error at that record. A cut between records is reported once the file has a
// message that it does not account for.
func TestParse_Truncated(t *testing.T) {
	data := sample(t)
	if f, err := Parse(data); err != nil || f.Incomplete != nil {
		t.Fatalf("the whole file: %+v, %v", f, err)
	}
	start, next := 0, recordsAt
	for n := range len(data) {
		between := n == next
		if between {
			start, next = n, n+recordHead+int(binary.BigEndian.Uint32(data[n+4:]))
		}
		f, err := Parse(data[:n])
		var e *Error
		switch {
		case between && n > recordsAt:
			if headerOnly := n == len(fileOf(6)); err != nil || f.Incomplete == nil && !headerOnly {
				t.Errorf("%d bytes: got %v, want a file that is incomplete", n, err)
			}
		case !errors.As(err, &e) || n > 0 && !strings.Contains(e.Text, "truncated") || n >= recordsAt && e.Offset != start:
			t.Errorf("%d bytes: got %v, want a truncation at offset %d", n, err, start)
		}
	}
}

func TestParse_Errors(t *testing.T) {
	message, session := messageRecord(1, 0, "a", "x", false, ""), sessionRecord("c", "", neverExpires, 0)
	for want, data := range map[string][]byte{
		"offset 0: the file is empty":                  {},
		"offset 0: this is an SQLite":                  []byte("SQLite format 3\x00"),
		"offset 19: format version 4 of Mosquitto 1.5": fileOf(4),
		"offset 19: unknown format version 7":          fileOf(7),
		"offset 47: the file is damaged: unknown":      fileOf(6, record(7)),
		"header record is missing or repeated":         fileOf(6, record(recordHeader, int64(1), true, byte(8))),
		"exceed its length":                            fileOf(6, record(recordMessage, int64(1))),
		"longer than its fields":                       fileOf(6, message, record(recordRetained, int64(1), "x")),
		"a retained message is missing":                fileOf(6, record(recordRetained, int64(1))),
		"same number":                                  fileOf(6, message, message),
		"same client identifier":                       fileOf(6, session, session),
		"invalid topic name":                           fileOf(6, messageRecord(1, 0, "a/#", "x", false, "")),
		"invalid topic filter":                         fileOf(6, session, subscriptionRecord("c", "#/a", 0)),
		"invalid options":                              fileOf(6, session, subscriptionRecord("c", "a", 0x30)),
		"invalid expiry time":                          fileOf(6, sessionRecord("c", "", 1, -1)),
		"not valid UTF-8":                              fileOf(6, sessionRecord("\xff", "", 1, 0)),
		"malformed properties":                         fileOf(6, messageRecord(1, 0, "a", "x", false, "\x02\x03\x00")),
		"do not match its length":                      fileOf(6, messageRecord(1, 0, "a", "x", false, "\x05\x01\x01")),
		"session of a queue entry":                     fileOf(6, message, entryRecord("c", 1, 1, stateLast, false, true)),
		"message of a queue entry":                     fileOf(6, session, entryRecord("c", 1, 1, stateLast, false, true)),
		"invalid state":                                fileOf(6, message, session, entryRecord("c", 1, 1, 12, false, true)),
		"no packet identifier":                         fileOf(6, message, session, entryRecord("c", 1, 0, stateAwaitPubrec, true, true)),
	} {
		if _, err := Parse(data); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestParse_SessionLayouts(t *testing.T) {
	const at = 1_800_000_000
	for name, data := range map[string][]byte{
		"version 5":  fileOf(5, record(recordSession, int64(at), uint32(60), uint16(0), uint16(1), "c")),
		"no padding": fileOf(6, record(recordSession, int64(at), uint32(60), uint16(0), uint16(1), uint16(0), uint16(1), "cu")),
		"big endian": fileOf(6, record(recordSession, uint64(at), uint32(60), uint16(0), uint16(1), uint16(0), uint16(1), [4]byte{}, "cu")),
	} {
		f, err := Parse(data)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if s := f.sessions[0]; s.id != "c" || s.interval != 60 || !s.expires.Equal(time.Unix(at, 0)) {
			t.Errorf("%s: got %+v", name, s)
		}
	}
}

// FuzzImport: a file is either refused with an offset, or gives a store with what the report says.
func FuzzImport(f *testing.F) {
	f.Add(sample(f))
	f.Add(fileOf(5, messageRecord(1, 0, "a", "x", true, ""), record(recordRetained, int64(1))))
	f.Fuzz(importOrRefuse)
}

func TestParse_ChangedByte(t *testing.T) {
	for at := range sample(t) {
		data := sample(t)
		data[at] ^= 1 << (at % 8)
		importOrRefuse(t, data)
	}
}

func importOrRefuse(t *testing.T, data []byte) {
	t.Helper()
	if _, err := Parse(data); err != nil {
		if e := (*Error)(nil); !errors.As(err, &e) || e.Offset > len(data) {
			t.Fatalf("got %v, want an offset in the file", err)
		}
		return
	}
	o := options()
	o.Mountpoints = map[string]string{"site/": "tenant"}
	imported(t, data, o)
}
