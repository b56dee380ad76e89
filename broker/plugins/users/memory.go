package users

import (
	"context"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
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
	return mountpoint, 512 + 3*size + 128*int64(strings.Count(value, `"prio":`)+strings.Count(value, `"kind":`))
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

// checkHashMemory refuses a tenant's new hashes if logins with them could need more than a sixteenth of memory_limit.
func (p *plugin) checkHashMemory(ctx context.Context, tx *shared.Tx) error {
	room := p.host.Load().RequestMemory().Capacity() / 2
	if admin.Memory(ctx) == nil || room == 0 {
		return nil
	}
	most := max(smallHash, room>>10/int64(pwhash.Concurrency()))
	for c := range tx.Changes() {
		k, _, name := parseKey(c.Key)
		if k != kindUser || c.Deleted || !hasPassword(c.New) {
			continue
		}
		hash := decodeUser(c.New).hash
		if h, _ := pwhash.ParseStored(hash); int64(h.Memory()) > most && !strings.Contains(c.Old, hash) {
			return fmt.Errorf("the hash of the user %q needs more than %d KiB to check; set the password instead, or raise memory_limit", name, most)
		}
	}
	return nil
}
