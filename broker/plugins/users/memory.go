package users

import (
	"context"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/broker/shared"
)

// recordCost implements broker.RecordCost.
func recordCost(key, value string) (mountpoint string, bytes int64) {
	k, mountpoint, _ := parseKey(key)
	size := int64(len(key) + len(value))
	if k == kindUser { // with a minimum, so that a full mountpoint can still disable a user or change its password
		return mountpoint, 96 + max(size, 512)
	}
	// A filter is in the record, in the trie and in its outcome. Each rule and each reference has a priority.
	count := func(text string) int64 { return int64(strings.Count(value, text)) }
	withheld := min(count(`"allow":false`), count(`"action":1,`)) // at least the rules that deny receive
	return mountpoint, 512 + 3*size + 128*(count(`"prio":`)+count(`"kind":`)+count(`"dollar":`)) + acl.MaxProjectionBytes*withheld
}

// workMemory reserves what one read or transaction needs because of the stored records, which the size of its request does
// not tell. It keeps the first error. The work is then incomplete, and its result must be discarded.
type workMemory struct {
	ctx     context.Context // of the request, see admin.WithMemory
	used    int64
	decoded int64 // the part of used that is for the largest record so far
	err     error
}

// smallWork is the number of bytes that count as part of the request, so that a full mountpoint can still change a user.
const smallWork = 64 << 10

// entryBytes is about the memory of an entry of a map, a list or a transaction, without its text.
const entryBytes = 96

func (m *workMemory) reserved() int64 { return max(0, m.used-smallWork) }

// reserve reports whether so many more bytes may be allocated.
func (m *workMemory) reserve(bytes int64) bool {
	if m.err == nil {
		m.err = admin.Reserve(m.ctx, max(0, m.used+bytes-smallWork)-m.reserved())
		if m.err == nil {
			m.used += bytes
		}
	}
	return m.err == nil
}

// mayDecode reserves the memory to decode a record and to encode it again. Records are decoded one after the other.
func (m *workMemory) mayDecode(record string) bool {
	if admin.Memory(m.ctx) == nil {
		return true
	}
	more := max(0, int64(2*len(record)+entryBytes*strings.Count(record, `{"`))-m.decoded)
	m.decoded += more
	return m.reserve(more)
}

// reset releases the memory, and forgets the error.
func (m *workMemory) reset() {
	admin.Memory(m.ctx).Release(m.reserved())
	*m = workMemory{ctx: m.ctx}
}

// importCost estimates the bytes of memory that the import of a file needs until it is stored.
func importCost(fileType, text string) int64 {
	lines := int64(strings.Count(text, "\n") + 1)
	switch fileType {
	case "dynamic-security":
		return jsonCost(text)
	case "emqx-users":
		return jsonCost(text) + 1024*lines
	case "emqx-acl":
		return 16*admin.EscapedLen(text) + 2048*int64(strings.Count(text, ","))
	case "passwd":
		return 4*admin.EscapedLen(text) + 512*lines
	}
	return 16*admin.EscapedLen(text) + 2048*lines // a line becomes up to four rules
}

// jsonCost estimates the bytes of memory of a JSON text that is decoded into maps and encoded again.
func jsonCost(text string) int64 {
	return 4*admin.EscapedLen(text) + 512*int64(strings.Count(text, "{")) + 128*int64(strings.Count(text, ",")+strings.Count(text, "["))
}

// smallHash is the memory of a hash, in KiB, that a tenant may use under any memory_limit.
const smallHash = 4 << 10

// maxHashRounds limits pwhash.Hash.Rounds for a tenant. On a busy node each waits for a processor, while the logins of others wait for the hash.
const maxHashRounds = 128

// checkHashCost refuses a tenant's new hashes if logins with them could need more than a sixteenth of memory_limit, or maxHashRounds.
func (p *plugin) checkHashCost(ctx context.Context, tx *shared.Tx) error {
	room := p.host.Load().RequestMemory().Capacity() / 2
	if admin.Memory(ctx) == nil {
		return nil
	}
	most := max(smallHash, room>>10/int64(pwhash.Concurrency()))
	for c := range tx.Changes() {
		k, _, name := parseKey(c.Key)
		if k != kindUser || c.Deleted || !hasPassword(c.New) {
			continue
		}
		hash := decodeUser(c.New).hash
		old, _ := splitUser(c.Old)
		switch h, _ := pwhash.ParseStored(hash); {
		case old.hash == hash:
		case h.Rounds() > maxHashRounds:
			return fmt.Errorf("the hash of the user %q has more than %d passes times lanes; set the password instead", name, maxHashRounds)
		case room > 0 && int64(h.Memory()) > most:
			return fmt.Errorf("the hash of the user %q needs more than %d KiB to check; set the password instead, or raise memory_limit", name, most)
		}
	}
	return nil
}
