package httppub

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// requestBody reads the body of a publish request in two steps: before the login at most
// max_connect_size, and only if the credentials are in it; after the login the rest. Its memory is
// counted against memory_limit.
type requestBody struct {
	r      *http.Request
	client *broker.Request
	memory *ledger.Hold // nil unless the request is of a tenant, or has the API key of a mountpoint
	turns  *fair.Slots  // for parsing such requests
	data   []byte
	whole  bool // data is the whole body
}

const (
	// requestBytes is the memory of a request with its user properties. The listener limits that of connections.
	requestBytes = 128 << 10
	// parsedAtOnce is the number of requests of a mountpoint that are parsed at a time.
	parsedAtOnce = 2
)

// close releases the memory and the client of the request.
func (b *requestBody) close() {
	b.memory.Close()
	if b.client != nil {
		b.client.Close()
	}
}

// reserve reserves n bytes in the ledger until the end of the request.
func (b *requestBody) reserve(n int) error {
	if err := b.memory.Reserve(int64(n)); err != nil {
		return refuse(http.StatusTooManyRequests, fmt.Sprintf("%v: %v; send smaller or fewer requests at a time, or raise memory_limit", admin.ErrNoMemory, err))
	}
	return nil
}

// hold is reserve for input, which the client counts too.
func (b *requestBody) hold(n int) error {
	if err := b.reserve(n); err != nil {
		return err
	}
	return b.client.Hold(n)
}

// awaitTurn waits until the request may be parsed. The caller must not block before it calls release.
func (b *requestBody) awaitTurn() (release func(), err error) {
	if b.memory == nil {
		return func() {}, nil
	}
	return b.turns.Take(b.r.Context(), fair.Tenant(b.memory), parsedAtOnce)
}

// parse reads and parses the whole request. The client must be logged in.
func (b *requestBody) parse() (*publishRequest, error) {
	data, err := b.all()
	if err != nil {
		return nil, err
	}
	release, err := b.awaitTurn()
	if err != nil {
		return nil, err
	}
	defer release()
	return parsePublish(b.r, data)
}

// credentialsFirst is the remedy for a large JSON body whose credentials come too late.
const credentialsFirst = "a JSON body above max_connect_size must have client_id, user and password before the payload, or they must be in the query or in headers"

// isJSON reports whether the body has the parameters, and is not just the payload.
func (b *requestBody) isJSON() bool { return headFields(b.r)["topic"] == "" }

// credentials returns those of the request. With inBody it also looks at the beginning of a JSON body.
func (b *requestBody) credentials(inBody bool) (conn.Credentials, error) {
	fields := headFields(b.r)
	if !inBody || !b.isJSON() {
		return credentialsOf(fields), nil
	}
	if err := b.read(b.client.InputLimit()); err != nil {
		return conn.Credentials{}, err
	}
	release, err := b.awaitTurn()
	if err != nil {
		return conn.Credentials{}, err
	}
	defer release()
	if b.whole { // a syntax error is more useful to the caller than the missing credentials that it causes
		p, err := parsePublish(b.r, b.data)
		if err != nil {
			return conn.Credentials{}, err
		}
		return p.Credentials, nil
	}
	d := json.NewDecoder(bytes.NewReader(b.data))
	for open, _ := d.Token(); open == json.Delim('{'); {
		var raw json.RawMessage
		name, err := d.Token()
		if err != nil || d.Decode(&raw) != nil { // data ends within this member
			break
		}
		if text, isName := name.(string); isName {
			if err := new(parameter).UnmarshalText([]byte(text)); err != nil {
				return conn.Credentials{}, err
			}
		}
		if name == "client_id" || name == "user" || name == "password" {
			setField(fields, name.(string), raw)
		}
	}
	return credentialsOf(fields), nil
}

// withHint adds the remedy to the error of a login whose credentials may be in the unread part.
func (b *requestBody) withHint(err error) error {
	if b.whole || len(b.data) == 0 {
		return err
	}
	if no := (*refusal)(nil); errors.As(err, &no) {
		return refuse(no.status, no.text+"; "+credentialsFirst)
	}
	return fmt.Errorf("%w; %s", err, credentialsFirst)
}

// Overhead of a request in addition to the message.
const (
	encodedFactor = 2        // for base64 and the escapes of JSON
	otherFields   = 64 << 10 // bytes
	parseCopies   = 2        // of the payload, while JSON is parsed
)

// all returns the whole body. The client must be logged in.
func (b *requestBody) all() ([]byte, error) {
	most, copies := b.client.InputLimit(), 0
	switch {
	case b.isJSON():
		most, copies = encodedFactor*most+otherFields, parseCopies
	case headFields(b.r)["encoding"] == "base64":
		most, copies = encodedFactor*most, 1
	}
	if b.r.ContentLength <= int64(most) {
		if err := b.read(most); err != nil {
			return nil, err
		}
	}
	if !b.whole {
		return nil, b.client.Oversized(fmt.Sprintf("the request is too large for a message of at most %d bytes (max_message_size, max_packet_size, or 1/128 of memory_limit, 1/256 and 16 MB in a tenant, 1/512 in a cluster)", b.client.InputLimit()))
	}
	if hasSlack(b.data) {
		if err := b.hold(len(b.data)); err != nil {
			return nil, err
		}
		b.data = bytes.Clone(b.data)
	}
	return b.data, b.hold(copies * len(b.data))
}

// hasSlack reports whether a payload keeps much more memory than its length, which is what queues charge.
func hasSlack(payload []byte) bool { return cap(payload)-len(payload) > len(payload)/8 }

// firstRead is the size in bytes of the first buffer for a body.
const firstRead = 4 << 10

// read reads until the body ends or data has more than most bytes. The buffer grows with the bytes
// that arrive, so that a Content-Length alone takes no memory.
func (b *requestBody) read(most int) error {
	if n := b.r.ContentLength; n >= 0 {
		most = int(min(n, int64(most)))
	}
	for !b.whole && len(b.data) <= most {
		if len(b.data) == cap(b.data) {
			size := max(2*len(b.data), firstRead)
			if size >= most {
				size = most + 1 // the last byte finds the end
			}
			if err := b.client.Reserve(b.r.Context(), size, most); err != nil {
				return err
			}
			if err := b.hold(size - cap(b.data)); err != nil {
				return err
			}
			b.data = append(make([]byte, 0, size), b.data...)
		}
		n, err := b.r.Body.Read(b.data[len(b.data):cap(b.data)])
		b.data = b.data[:len(b.data)+n]
		b.whole = err == io.EOF
		if err != nil && !b.whole {
			return refuse(http.StatusBadRequest, "reading the body: "+err.Error())
		}
	}
	return nil
}
