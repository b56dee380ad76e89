package pwhash

import (
	"crypto/rand"
	"crypto/sha512"
	"crypto/subtle"
	"sync"
	"sync/atomic"
)

// verifiedCache remembers passwords that were checked successfully, so that the common password of many
// devices is hashed once. Safe for concurrent use. The zero value is ready.
type verifiedCache struct {
	once sync.Once
	key  [32]byte // random, so that digests are useless outside of this process
	// digests are indexed by the first byte of a hash.
	digests [256]atomic.Pointer[[sha512.Size]byte]
}

// digest returns the checksum of a password and the hash that it matched.
func (r *verifiedCache) digest(h *Hash, password []byte) *[sha512.Size]byte {
	r.once.Do(func() { rand.Read(r.key[:]) }) // never fails
	text := make([]byte, 0, 256)
	text = append(append(append(text, r.key[:]...), h.sum[:]...), password...)
	sum := sha512.Sum512(text)
	return &sum
}

// has reports whether password is known to match h.
func (r *verifiedCache) has(h *Hash, password []byte) bool {
	was := r.digests[h.sum[0]].Load()
	return was != nil && subtle.ConstantTimeCompare(was[:], r.digest(h, password)[:]) == 1
}

// add stores that password matches h.
func (r *verifiedCache) add(h *Hash, password []byte) {
	r.digests[h.sum[0]].Store(r.digest(h, password))
}
