package bridge

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// stateStore keeps small values in the store of a node; *broker.Node implements it.
type stateStore interface {
	LoadState(key string) ([]byte, error)
	SaveState(key string, value []byte) error
}

// journal stores the packet identifiers and phases of an outbox's QoS 2 messages, so that they are delivered exactly
// once across a restart or failover. It is saved before each PUBLISH and PUBREL that depends on it.
//
// Spec: MQTT 5.0 §4.3.3.
type journal struct {
	store    stateStore
	key      string
	dirty    bool                // a packet must wait for save
	restored map[entryKey]record // for entries that have not been read yet
}

// entryKey identifies an entry among the sources of an outbox. Number 0 stands for a PUBREL without an entry.
type entryKey struct {
	source uint8
	number uint64
}

type record struct {
	phase phase
	id    uint16
}

// recordSize is the size of a stored record: source, number, phase, packet identifier.
const recordSize = 1 + 8 + 1 + 2

func appendRecord(b []byte, k entryKey, r record) []byte {
	b = binary.BigEndian.AppendUint64(append(b, k.source), k.number)
	return binary.BigEndian.AppendUint16(append(b, byte(r.phase)), r.id)
}

func (b *bridge) journalKey() string { return b.service() + "/qos2" }

// load reads the journal. orphans are the packet identifiers that need a PUBREL and have no entry.
func (j *journal) load() (orphans []uint16, err error) {
	b, err := j.store.LoadState(j.key)
	j.restored = map[entryKey]record{}
	for ; len(b) >= recordSize; b = b[recordSize:] {
		k, r := entryKey{b[0], binary.BigEndian.Uint64(b[1:])}, record{phase(b[9]), binary.BigEndian.Uint16(b[10:])}
		if k.number == 0 {
			orphans = append(orphans, r.id)
		} else {
			j.restored[k] = r
		}
	}
	return orphans, err
}

// addOrphan stores a packet identifier that needs a PUBREL and has no entry.
func (j *journal) addOrphan(id uint16) error {
	b, err := j.store.LoadState(j.key)
	if err != nil {
		return err
	}
	return j.store.SaveState(j.key, appendRecord(b, entryKey{}, record{received, id}))
}

func keyOf(it *item) entryKey {
	if it.from == nil {
		return entryKey{}
	}
	return entryKey{uint8(it.from.index), it.Number}
}

// restore gives a new item the state that it had in an earlier outbox.
func (j *journal) restore(it *item) {
	if r, ok := j.restored[keyOf(it)]; ok {
		delete(j.restored, keyOf(it))
		it.phase, it.id, it.qos = r.phase, r.id, mqtt.ExactlyOnce
	}
}

// dropRestored removes and returns the records that restore has not used.
func (j *journal) dropRestored() []record {
	list := slices.Collect(maps.Values(j.restored))
	clear(j.restored)
	return list
}

// save commits the journal if it is dirty.
func (j *journal) save(items []*item) error {
	if !j.dirty {
		return nil
	}
	var b []byte
	for k, r := range j.restored {
		b = appendRecord(b, k, r)
	}
	for _, it := range items {
		switch {
		case it.qos != mqtt.ExactlyOnce, it.rejected != "", it.kept, it.phase == finished && it.from == nil:
		case it.id != 0 || it.phase == finished:
			b = appendRecord(b, keyOf(it), record{max(it.phase, sent), it.id})
		}
	}
	if err := j.store.SaveState(j.key, b); err != nil {
		return fmt.Errorf("bridge: storing the state of QoS 2 messages: %w", err)
	}
	j.dirty = false
	return nil
}
