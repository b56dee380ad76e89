package load

import (
	"bytes"
	cryptorand "crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// First bytes of packets without flags.
const (
	headPublish    = 0x30
	headPuback     = 0x40
	headPubrec     = 0x50
	headPubrel     = 0x62
	headPubcomp    = 0x70
	headDisconnect = 0xE0 // DISCONNECT
)

// cut splits off the first packet of p: its first byte, the part after the remaining length, and
// the length of the whole packet. n is 0 if p does not hold the packet in full.
func cut(p []byte) (head byte, body []byte, n int, err error) {
	if len(p) < 2 {
		return 0, nil, 0, nil
	}
	length, k := binary.Uvarint(p[1:min(5, len(p))]) // the same encoding, §1.5.5
	if k == 0 && len(p) >= 5 {
		return 0, nil, 0, fmt.Errorf("bench: the broker sent a remaining length of more than four bytes: % x", p[:5])
	}
	if n = 1 + k + int(length); k == 0 || n > len(p) {
		return 0, nil, 0, nil
	}
	return p[0], p[1+k : n], n, nil
}

// packets calls take for each whole packet in p, and returns their length in bytes.
func packets(c *conn, p []byte, take func(c *conn, head byte, body []byte) error) (used int, err error) {
	for {
		head, body, n, err := cut(p[used:])
		if n == 0 || err != nil {
			return used, err
		}
		used += n
		if head == headDisconnect {
			return used, fmt.Errorf("bench: the broker sent %s a DISCONNECT: % x", c.name, body)
		}
		if err := take(c, head, body); err != nil {
			return used, err
		}
	}
}

// stampSize is the size of the stamp that each payload begins with:
//
//	time    8  when the message should have been sent, in nanoseconds of the loop's clock
//	sender  4  index of the publisher
//	number  8  number of the message at this publisher, from 0
const stampSize = 20

// stamp is the decoded stamp of a payload.
type stamp struct {
	at     int64
	sender uint32
	number uint64
}

func (s stamp) put(p []byte) {
	binary.LittleEndian.PutUint64(p, uint64(s.at))
	binary.LittleEndian.PutUint32(p[8:], s.sender)
	binary.LittleEndian.PutUint64(p[12:], s.number)
}

func readStamp(p []byte) stamp {
	e := binary.LittleEndian
	return stamp{int64(e.Uint64(p)), e.Uint32(p[8:]), e.Uint64(p[12:])}
}

// jsonPayload is the payload of --json-payload. The stamp follows stampField in hexadecimal, so that it
// survives a script that decodes and encodes the payload.
const (
	stampField  = `"stamp":"`
	jsonPayload = `{` + stampField + `0000000000000000000000000000000000000000","temp":21.5,"unit":"C","ok":true,"site":{"id":"plant-7/hall2"}}`
)

// jsonStamp decodes the stamp of a JSON payload into dst. It returns nil if there is none.
func jsonStamp(dst *[stampSize]byte, payload []byte) []byte {
	_, digits, _ := bytes.Cut(payload, []byte(stampField))
	n, _ := hex.Decode(dst[:], digits[:min(len(digits), 2*stampSize)])
	if n < stampSize {
		return nil
	}
	return dst[:]
}

// delivery has the fields of a PUBLISH that a subscriber needs.
type delivery struct {
	qos        mqtt.QoS
	id         uint16
	payload    []byte // part of the packet
	properties int    // length in bytes
}

// parseDelivery decodes a PUBLISH without an allocation.
func parseDelivery(head byte, body []byte, v mqtt.Version) (delivery, error) {
	d := delivery{qos: mqtt.QoS(head >> 1 & 3)}
	if len(body) < 2 {
		return d, fmt.Errorf("bench: PUBLISH of %d bytes", len(body))
	}
	at := 2 + int(binary.BigEndian.Uint16(body))
	if d.qos > 0 && len(body) >= at+2 {
		d.id = binary.BigEndian.Uint16(body[at:])
		at += 2
	}
	if v >= mqtt.V5 && at < len(body) {
		properties, k := binary.Uvarint(body[at:])
		if k <= 0 || properties > uint64(len(body)) {
			return d, fmt.Errorf("bench: PUBLISH of %d bytes has a bad property length", len(body))
		}
		d.properties = int(properties)
		at += k + d.properties
	}
	if at > len(body) {
		return d, fmt.Errorf("bench: PUBLISH of %d bytes ends within its header", len(body))
	}
	d.payload = body[at:]
	return d, nil
}

// appendAck appends an acknowledgement in its shortest form.
func appendAck(dst []byte, head byte, id uint16) []byte {
	return append(dst, head, 2, byte(id>>8), byte(id))
}

// parseAck returns the packet identifier and the reason code, which is 0 if the packet has none.
func parseAck(body []byte) (id uint16, code byte) {
	if len(body) >= 2 {
		id = binary.BigEndian.Uint16(body)
	}
	if len(body) >= 3 {
		code = body[2]
	}
	return id, code
}

// template is an encoded PUBLISH. Its changing fields are overwritten in each copy.
type template struct {
	bytes      []byte
	id         int           // offset of the packet identifier, 0 at QoS 0
	payload    int           // offset of the payload
	digits     int           // offset of the number in the topic
	properties int           // length of the properties in bytes
	json       bool          // the payload is jsonPayload
	random     *rand.ChaCha8 // source of payloads; nil = all are the same
}

// numbered returns a topic with a number that can differ in each message.
func numbered(prefix, suffix string, n uint64) string {
	return fmt.Sprintf("%s/%08d%s", prefix, n, suffix)
}

// number overwrites the number in a topic made by numbered.
func (t *template) number(p []byte, n uint64) {
	for i := t.digits + 7; i >= t.digits; i-- {
		p[i] = byte('0' + n%10)
		n /= 10
	}
}

// tails are what --varied appends to the last level of topics, by their numbers.
var tails = [...]string{"", "emp", "-humidity", "-battery-voltage", "x", "-vibration-spectrum-of-the-main-bearing", "-état", "-firmware-update-progress"}

// tail returns the end of the topic with a number.
func (o *options) tail(n uint64) string {
	if !o.varied {
		return ""
	}
	return tails[n%uint64(len(tails))]
}

// shapes is the number of payload sizes and sets of properties with --varied. It is coprime with the number of tails.
const shapes = 7

// newTemplates returns the templates for a topic: one, or one of each shape. The first has the shortest properties.
func newTemplates(topic string, retain bool, o *options) (list []template) {
	if !o.varied {
		return []template{newTemplate(topic, retain, o)}
	}
	for i := range shapes {
		own := *o
		own.size, own.random, own.shape = max(stampSize, o.size/2+o.size*(i*3%shapes)/(shapes-1)), true, i
		list = append(list, newTemplate(topic, retain, &own))
	}
	return list
}

// newTemplate encodes a PUBLISH with a payload of o.size bytes.
func newTemplate(topic string, retain bool, o *options) template {
	payload := make([]byte, o.size)
	for i := range payload {
		payload[i] = byte('a' + i%26)
	}
	if o.jsonPayload {
		payload = []byte(jsonPayload)
	}
	p := packet.Publish{Topic: topic, QoS: o.qos, PacketID: 1, Retain: retain, Payload: payload}
	if o.properties {
		p.MessageExpiry, p.HasMessageExpiry = uint32(3600+600*o.shape), true
		properties := sensorProperties(o.shape)
		p.Properties = properties.Append(nil)
	}
	t := template{bytes: p.Append(nil, o.version), json: o.jsonPayload}
	head, body, n, _ := cut(t.bytes)
	d, _ := parseDelivery(head, body, o.version)
	t.payload, t.properties = n-len(payload), d.properties
	t.digits = bytes.Index(t.bytes, []byte("/00000000")) + 1
	if o.qos > 0 {
		t.id = n - len(body) + 2 + len(topic)
	}
	if o.random {
		var seed [32]byte
		_, _ = cryptorand.Read(seed[:]) // never fails
		t.random = rand.NewChaCha8(seed)
	}
	return t
}

// sensorProperties returns what --properties adds to a message of a shape, besides an expiry interval.
func sensorProperties(shape int) packet.MessageProperties {
	return packet.MessageProperties{
		ContentType: [...]string{"application/json", "application/octet-stream", "application/x-protobuf"}[shape%3], HasContentType: true,
		UserProperties: []mqtt.UserProperty{
			{Key: "site", Value: "plant-7/hall-2" + strings.Repeat("/line-4", shape%4)},
			{Key: "firmware", Value: "4.11.2" + strings.Repeat("-rc1", shape%2)},
		},
	}
}

// append appends the packet with a stamp and a packet identifier.
func (t *template) append(dst []byte, s stamp, id uint16) []byte {
	at := len(dst)
	dst = append(dst, t.bytes...)
	if t.id > 0 {
		binary.BigEndian.PutUint16(dst[at+t.id:], id)
	}
	if t.json {
		var b [stampSize]byte
		s.put(b[:])
		hex.Encode(dst[at+t.payload+len(`{`+stampField):], b[:])
		return dst
	}
	s.put(dst[at+t.payload:])
	if t.random != nil {
		_, _ = t.random.Read(dst[at+t.payload+stampSize:]) // never fails
	}
	return dst
}
