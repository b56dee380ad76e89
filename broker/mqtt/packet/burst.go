package packet

import (
	"bytes"
	"iter"
	"strings"
	"unsafe"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Burst is one message, or consecutive messages of one publisher that differ only in their payloads. It is
// the unit in which messages are routed.
//
// A burst, including the topic name and properties of its Template, may point into the read buffer, and is valid only
// during a call. A receiver that keeps a message gets it from Message.
type Burst struct {
	Template *mqtt.Message // the first message; the others differ from it in payload and ID
	Count    int           // of messages
	ID       uint64        // in a cluster, the ID of the first message, the others follow consecutively; otherwise 0

	// Packets are the messages as consecutive PUBLISH packets. If nil, the burst consists of Template alone, which
	// stays valid after the call.
	Packets  []byte
	Largest  int // size in bytes of the largest of Packets
	QoS      mqtt.QoS
	V5       bool // Packets are those of MQTT 5.0
	Verbatim bool // a receiver may be sent Packets as they are: they have QoS 0, and neither RETAIN nor a topic alias
	Shared   bool // there are several receivers
	head     int  // bytes between remaining length and payload
	idAt     int  // offset of the packet identifier in these bytes
	size     int  // bytes of all payloads in Packets

	// Messages that Message has copied out of Packets: single for a burst of one packet, otherwise messages.
	single   *mqtt.Message
	messages []*mqtt.Message
}

// Single returns the burst of one message, which must not change afterwards.
func Single(m *mqtt.Message) *Burst { return &Burst{Template: m, Count: 1} }

// Add appends a QoS 0 packet. All packets of a burst must have the same topic name.
func (r *Burst) Add(topic string, payload []byte) {
	v := mqtt.V311
	r.head = 2 + len(topic)
	if r.V5 {
		v, r.head = mqtt.V5, r.head+1
	}
	before := len(r.Packets)
	r.Packets = append(AppendPlain(r.Packets, v, r.QoS, false, topic, 0, len(payload)), payload...)
	r.Largest = max(r.Largest, len(r.Packets)-before)
	r.Count++
	r.size += len(payload)
	r.Verbatim = true
}

// Begin makes r the burst of one packet. p was decoded from raw for version v, and m is its message.
func (r *Burst) Begin(m *mqtt.Message, p *Publish, raw []byte, v mqtt.Version) {
	_, k, _ := varint(raw[1:])
	*r = Burst{}
	r.Template, r.Count, r.Packets, r.Largest = m, 1, raw, len(raw)
	r.QoS, r.V5, r.Verbatim = p.QoS, v >= mqtt.V5, p.QoS == mqtt.AtMostOnce && !p.Retain && !p.HasTopicAlias
	r.head, r.idAt, r.size = len(raw)-1-k-len(p.Payload), 2+len(p.Topic), len(p.Payload)
}

// Continues reports whether Extend would find a packet.
func (r *Burst) Continues(input []byte) bool {
	size, _ := r.repeat(r.firstHead(), input[len(r.Packets):])
	return size > 0
}

// Extend adds the packets that follow the burst in input, which begins with Packets, as long as they repeat the first
// one, up to a Count of most. accept may stop it: it gets the packet identifier and the size in bytes of each packet of
// QoS 1 and 2, and of each one of QoS 0 that is the largest so far. Message must not have been called.
func (r *Burst) Extend(input []byte, most int, accept func(id uint16, size int) bool) {
	first, end := r.firstHead(), len(r.Packets)
	for r.Count < most {
		size, body := r.repeat(first, input[end:])
		if size == 0 || (r.QoS > mqtt.AtMostOnce || size > r.Largest) && !accept(r.id(body), size) {
			break
		}
		r.Count, r.Largest, r.size = r.Count+1, max(r.Largest, size), r.size+len(body)-r.head
		end += size
	}
	r.Packets = input[:end:end]
}

// firstHead returns the variable header of the first packet.
func (r *Burst) firstHead() []byte {
	_, k, _ := varint(r.Packets[1:])
	return r.Packets[1+k:][:r.head]
}

// repeat returns the size and the body of the packet that p begins with, if its flags and its variable header are those of
// the first packet, apart from the packet identifier. It is then as valid as that one. Otherwise size is 0.
//
// Spec: MQTT 5.0 §3.3; MQTT 3.1.1 §3.3.
func (r *Burst) repeat(first, p []byte) (size int, body []byte) {
	if len(p) == 0 || p[0] != r.Packets[0] {
		return 0, nil
	}
	remaining, k, ok := varint(p[1:])
	if size = 1 + k + int(remaining); !ok || k == 0 || size > len(p) || int(remaining) < len(first) {
		return 0, nil
	}
	body = p[1+k : size]
	if r.QoS == mqtt.AtMostOnce {
		ok = bytes.Equal(body[:len(first)], first)
	} else {
		ok = bytes.Equal(body[:r.idAt], first[:r.idAt]) && r.id(body) != 0 && bytes.Equal(body[r.idAt+2:len(first)], first[r.idAt+2:])
	}
	if !ok {
		return 0, nil
	}
	return size, body
}

// Topics puts the topic names of the PUBLISH packets that p begins with into list, until a name is that
// of the packet before it. It returns their number. The names are not checked, and valid as long as p.
//
// Spec: MQTT 5.0 §3.3.2.1.
func Topics(p []byte, list []string) (n int) {
	for n < len(list) && len(p) > 0 && Type(p[0]>>4) == TypePublish {
		remaining, k, ok := varint(p[1:])
		end := 1 + k + int(remaining)
		begin := 1 + k + 2
		if !ok || k == 0 || end > len(p) || begin > end {
			break
		}
		size := int(p[begin-2])<<8 | int(p[begin-1])
		if size == 0 || size > end-begin { // a topic alias, or malformed
			break
		}
		name := view(p[begin : begin+size])
		if n > 0 && name == list[n-1] {
			break
		}
		list[n] = name
		n++
		p = p[end:]
	}
	return n
}

// Cut removes up to n packets from the front of the burst and returns them as a separate burst.
func (r *Burst) Cut(n int) Burst {
	first, end := *r, 0
	first.Count = min(n, r.Count)
	if first.Count == r.Count {
		r.Packets, r.Count, r.size, r.single, r.messages = nil, 0, 0, nil, nil
		return first
	}
	first.size = 0
	for range first.Count {
		remaining, k, _ := varint(r.Packets[end+1:])
		end += 1 + k + int(remaining)
		first.size += int(remaining) - r.head
	}
	r.size -= first.size
	first.Packets = r.Packets[:end:end]
	r.Packets, r.Count = r.Packets[end:], r.Count-first.Count
	if r.messages != nil {
		first.messages, r.messages = r.messages[:first.Count:first.Count], r.messages[first.Count:]
	}
	if r.ID != 0 {
		r.ID += uint64(first.Count)
	}
	return first
}

// Payloads returns the packet identifiers, 0 for QoS 0, and payloads of Packets. They are valid as long
// as Packets.
func (r *Burst) Payloads() iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for p := r.Packets; len(p) > 0; {
			remaining, k, _ := varint(p[1:])
			begin, end := 1+k+r.head, 1+k+int(remaining)
			if !yield(r.id(p[1+k:]), p[begin:end:end]) {
				return
			}
			p = p[end:]
		}
	}
}

// id returns the packet identifier in the body of a packet.
func (r *Burst) id(body []byte) uint16 {
	if r.QoS == mqtt.AtMostOnce {
		return 0
	}
	return uint16(body[r.idAt])<<8 | uint16(body[r.idAt+1])
}

// PayloadSize returns the bytes of all payloads.
func (r *Burst) PayloadSize() int {
	if r.Packets == nil {
		return len(r.Template.Payload)
	}
	return r.size
}

// Message returns message i of the burst, which the caller may keep. All receivers share it.
//
// Queues account for a message by its own size, and tables keep topics long after their messages
// are gone. So a message keeps at most one block of its neighbours in memory, and its topic keeps at
// most maxInline bytes of payload.
func (r *Burst) Message(i int) *mqtt.Message {
	switch {
	case r.Packets == nil:
		return r.Template
	case r.single != nil:
		return r.single
	case r.messages != nil:
	case r.Count == 1:
		r.single = clone(r.Template, r.Packets[len(r.Packets)-r.size:])
		r.single.ID = r.ID
		return r.single
	default:
		r.messages = r.copyMessages()
	}
	return r.messages[i]
}

// Consecutive messages of a burst are allocated in blocks, which are freed as a whole. A block has at most
// blockMessages messages with blockBytes bytes of payload, or one larger message. Outside the default mountpoint there
// are no blocks, because a tenant is charged only for the messages that it keeps.
const (
	blockMessages = 16
	blockBytes    = 4 << 10
)

// copyMessages copies the messages of several packets out of the bytes that they were read from.
func (r *Burst) copyMessages() []*mqtt.Message {
	list := make([]*mqtt.Message, 0, r.Count)
	template := *r.Template
	template.Topic, template.Properties, template.ID = strings.Clone(template.Topic), bytes.Clone(template.Properties), r.ID
	if template.Mountpoint != "" {
		for _, p := range r.Payloads() {
			list = append(list, withPayload(&template, p))
			if template.ID != 0 {
				template.ID++
			}
		}
		return list
	}
	var payloads [blockMessages][]byte
	n, size := 0, 0
	for _, p := range r.Payloads() {
		if n == blockMessages || n > 0 && size+len(p) > blockBytes {
			list = appendBlock(list, &template, payloads[:n], size)
			n, size = 0, 0
		}
		payloads[n] = p
		n, size = n+1, size+len(p)
	}
	return appendBlock(list, &template, payloads[:n], size)
}

// appendBlock appends a copy of template for each payload, and advances the ID of template. size is the sum
// of the payloads' lengths.
func appendBlock(list []*mqtt.Message, template *mqtt.Message, payloads [][]byte, size int) []*mqtt.Message {
	block, data := make([]mqtt.Message, len(payloads)), make([]byte, 0, size)
	for i, p := range payloads {
		at := len(data)
		data = append(data, p...)
		block[i] = *template
		block[i].Payload = data[at:len(data):len(data)]
		list = append(list, &block[i])
		if template.ID != 0 {
			template.ID++
		}
	}
	return list
}

// withPayload returns a copy of template with a copy of payload, in one allocation if that is small.
func withPayload(template *mqtt.Message, payload []byte) (m *mqtt.Message) {
	var data []byte
	if template.Retain || len(payload) > maxInline { // retained messages keep only their bytes
		m, data = new(mqtt.Message), make([]byte, len(payload))
	} else {
		m, data = allocInline(len(payload))
	}
	*m = *template
	n := copy(data, payload)
	m.Payload = data[:n:n]
	return m
}

// clone returns a copy of template with another payload. It owns its topic name, payload and properties.
func clone(template *mqtt.Message, payload []byte) (m *mqtt.Message) {
	topic, properties := template.Topic, template.Properties
	size := len(payload) + len(properties) + len(topic)
	if template.Retain || size > maxInline { // retained messages keep only their bytes
		m = new(mqtt.Message)
		*m = *template
		m.Topic, m.Payload, m.Properties = strings.Clone(topic), append([]byte{}, payload...), bytes.Clone(properties)
		return m
	}
	m, data := allocInline(size)
	a := copy(data, payload)
	b := a + copy(data[a:], properties)
	copy(data[b:], topic)
	*m = *template
	m.Topic, m.Payload = view(data[b:size]), data[:a:a]
	if properties != nil {
		m.Properties = data[a:b:b]
	}
	return m
}

// maxInline is the largest number of bytes that share one allocation with their message.
const maxInline = 328

// allocInline allocates a message together with at least size bytes. The sums are size classes of the Go runtime.
func allocInline(size int) (*mqtt.Message, []byte) {
	switch {
	case size <= 40:
		return allocWith[[40]byte]()
	case size <= 72:
		return allocWith[[72]byte]()
	case size <= 104:
		return allocWith[[104]byte]()
	case size <= 136:
		return allocWith[[136]byte]()
	case size <= 200:
		return allocWith[[200]byte]()
	case size <= 264:
		return allocWith[[264]byte]()
	}
	return allocWith[[maxInline]byte]()
}

// allocWith allocates a message together with an array of bytes of type A.
func allocWith[A any]() (*mqtt.Message, []byte) {
	x := new(struct {
		m    mqtt.Message
		data A
	})
	return &x.m, unsafe.Slice((*byte)(unsafe.Pointer(&x.data)), unsafe.Sizeof(x.data))
}

// AppendPlain appends the header of a PUBLISH without properties, for a payload of the given size in bytes.
// It is a faster equivalent of Publish.AppendHeader. A packet above MaxRemaining appends nothing.
//
// Spec: MQTT 5.0 §3.3; MQTT 3.1.1 §3.3.
func AppendPlain(dst []byte, v mqtt.Version, q mqtt.QoS, retain bool, topic string, id uint16, payload int) []byte {
	topic = cut(topic)
	remaining := 2 + len(topic) + payload
	if q > mqtt.AtMostOnce {
		remaining += 2
	}
	if v >= mqtt.V5 {
		remaining++
	}
	if remaining > MaxRemaining {
		return dst
	}
	first := byte(TypePublish)<<4 | byte(q)<<1
	if retain {
		first |= 1
	}
	dst = appendVarint(append(dst, first), uint32(remaining))
	dst = append(append(dst, byte(len(topic)>>8), byte(len(topic))), topic...)
	if q > mqtt.AtMostOnce {
		dst = append(dst, byte(id>>8), byte(id))
	}
	if v >= mqtt.V5 {
		dst = append(dst, 0)
	}
	return dst
}
