package users

import (
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// recordCost implements broker.RecordCost.
func recordCost(key, value string) (mountpoint string, bytes int64) {
	k, mountpoint, _ := parseKey(key)
	size := int64(len(key) + len(value))
	if k == kindUser { // with a minimum, so that a full mountpoint can still disable a user or change its password
		return mountpoint, 96 + max(size, 512)
	}
	// A filter is in the record, in the trie and in its outcome. Each rule and each reference has a priority.
	return mountpoint, 512 + 3*size + 128*int64(strings.Count(value, `"prio":`))
}

// importCost estimates the bytes of memory that the import of a file needs until it is stored.
func importCost(fileType, text string) int64 {
	lines := int64(strings.Count(text, "\n") + 1)
	switch fileType {
	case "dynamic-security":
		return jsonCost(text)
	case "passwd":
		return 4*admin.EscapedLen(text) + 512*lines
	}
	return 16*admin.EscapedLen(text) + 2048*lines // a line becomes up to four rules
}

// jsonCost estimates the bytes of memory of a JSON text that is decoded into maps and encoded again.
func jsonCost(text string) int64 {
	return 4*admin.EscapedLen(text) + 512*int64(strings.Count(text, "{")) + 128*int64(strings.Count(text, ",")+strings.Count(text, "["))
}
