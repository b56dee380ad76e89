package sparkplug

import "context"

// Birth has the metrics that an NBIRTH or DBIRTH defines. Immutable; nil defines nothing.
type Birth struct {
	byAlias map[uint64]*definition
	byName  map[string]*definition
	size    int
}

// definition is a metric of a birth.
type definition struct {
	name     string
	kind     dataType
	members  *Birth // of a template instance
	encoding []byte // the metric with nothing but name, alias, data type and members
}

// Births finds the present birth of an edge node or device. Safe for concurrent use.
type Births interface {
	// Birth returns the birth that defines the metrics of a message, or nil. It does not block.
	Birth(mountpoint string, t Topic) *Birth
	// Undefined counts metrics that a birth did not define.
	Undefined(metrics int)
}

// ParseBirth reads the payload of a birth, or a result of Birth.Excerpt. The result does not refer to payload.
func ParseBirth(payload []byte, budget Budget) (*Birth, error) {
	r := reader{budget: budget}
	payload, _ = r.inflate(payload)
	b, _ := r.birth(payload, 0)
	if r.err != nil {
		return nil, r.err
	}
	return b, nil
}

// The memory of a Birth and of a definition, without names.
const birthBytes, definitionBytes = 512, 200

// birth reads a payload or a template, whose metrics have the same field number. It also returns them as an excerpt.
func (r *reader) birth(message []byte, depth int) (b *Birth, excerpt []byte) {
	if depth > maxDepth {
		r.fail(errDepth)
	}
	r.reserve(birthBytes)
	b = &Birth{size: birthBytes, byAlias: map[uint64]*definition{}, byName: map[string]*definition{}}
	for data := range r.each(message, payloadMetric) {
		m := r.record(data)
		if len(m[metricName].data) == 0 || !r.reserve(definitionBytes+2*len(m[metricName].data)) {
			continue
		}
		d := &definition{name: string(m[metricName].data), kind: dataType(m[metricType].n)}
		d.encoding = append(append(append(d.encoding, m[metricName].raw...), m[metricAlias].raw...), m[metricType].raw...)
		if m[metricTemplate].present() {
			var members []byte
			d.members, members = r.birth(m[metricTemplate].data, depth+1)
			if !r.reserve(2 * len(members)) {
				break
			}
			d.encoding = appendBytes(d.encoding, metricTemplate, members)
			b.size += d.members.size
		}
		b.byName[d.name] = d
		if m[metricAlias].present() {
			b.byAlias[m[metricAlias].n] = d
		}
		b.size += definitionBytes + len(d.name) + len(d.encoding)
		if depth > 0 {
			excerpt = appendBytes(excerpt, templateMetric, d.encoding)
		}
	}
	return b, excerpt
}

// Size returns the approximate memory of b in bytes.
func (b *Birth) Size() int {
	if b == nil {
		return 0
	}
	return b.size
}

// find returns the definition of a metric, or nil. A name in the message has priority over its alias.
func (b *Birth) find(m *record) *definition {
	switch {
	case b == nil:
	case len(m[metricName].data) > 0:
		return b.byName[string(m[metricName].data)]
	case m[metricAlias].present():
		return b.byAlias[m[metricAlias].n]
	}
	return nil
}

// Excerpt returns the part of the birth that is needed to decode a payload, for ParseBirth. It is empty if the payload
// has all names and data types itself, or is malformed. It lacks what budget refuses.
func (b *Birth) Excerpt(payload []byte, budget Budget) (excerpt []byte) {
	if b == nil {
		return nil
	}
	r := reader{budget: budget}
	payload, _ = r.inflate(payload)
	seen := map[*definition]bool{}
	for data := range r.each(payload, payloadMetric) {
		m := r.record(data)
		if len(m[metricName].data) > 0 && m[metricType].n != 0 && !m[metricTemplate].present() {
			continue
		}
		if d := b.find(&m); d != nil && !seen[d] && r.reserve(len(d.encoding)) {
			seen[d], excerpt = true, appendBytes(excerpt, payloadMetric, d.encoding)
		}
	}
	return excerpt
}

// Stored is a message that was kept for later, with the Birth.Excerpt of the time of its arrival.
type Stored struct {
	Topic   string
	Excerpt []byte
}

// StoredKey is the key of the *Stored in the context of a hook that is called about such a message.
type StoredKey struct{}

// WithStored returns a context that has s.
func WithStored(ctx context.Context, s *Stored) context.Context {
	return context.WithValue(ctx, StoredKey{}, s)
}
