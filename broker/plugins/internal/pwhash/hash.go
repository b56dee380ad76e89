package pwhash

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"golang.org/x/crypto/argon2"
)

// Hash is a hashed password. The zero value matches no password. Immutable.
type Hash struct {
	// iterations is the cost in iterations of PBKDF2, converted for Argon2id; 0 = one
	// round of SHA-512 over password and salt.
	iterations int32
	memory     uint32 // of Argon2id in KiB; 0 = another kind
	passes     uint8  // of Argon2id over its memory
	lanes      uint8
	size       uint8 // bytes of sum in use
	emqx       *EMQX // nil = another kind
	salt       []byte
	sum        [sha512.Size]byte
}

// The cost of a new hash: 2 ms of a processor. Ten thousand devices that connect at once to a
// machine with four processors, half of them for hashing, are then accepted within ten seconds.
// After that time client libraries give up. A guess costs forty times as much as with
// mosquitto_passwd (101 iterations of PBKDF2), and needs memory that graphics processors lack.
const (
	newMemory = 2048 // KiB
	newPasses = 1
	newSize   = 32
)

// Limits for the cost of one login: about 5 s of a processor, and 256 MB.
const (
	maxIterations = 10_000_000
	maxMemory     = 256 << 10 // KiB
	maxLanes      = 16        // each is a goroutine in each pass
	maxSalt       = 512       // bytes
)

// iterationsPerKiB is the number of PBKDF2 iterations that take as long as a pass of Argon2id over
// 1 KiB.
const iterationsPerKiB = 2

const argon2Prefix = "$argon2id$v=19$" // version 1.3, the only one in use

// New returns "$argon2id$v=19$m=MEMORY,t=PASSES,p=1$SALT$HASH", the format of Argon2's
// reference implementation. The salt should be 16 random bytes.
//
// Spec: RFC 9106.
func New(password, salt []byte) string {
	h := Hash{memory: newMemory, passes: newPasses, lanes: 1, size: newSize, salt: salt}
	sum := h.of(password)
	return fmt.Sprintf("%sm=%d,t=%d,p=1$%s$%s", argon2Prefix, newMemory, newPasses, base64.RawStdEncoding.EncodeToString(salt),
		base64.RawStdEncoding.EncodeToString(sum[:newSize]))
}

// Weak reports whether the hash is weaker than those of New.
func (h *Hash) Weak() bool { return h.memory*uint32(h.passes) < newMemory*newPasses }

// Matches reports whether h is the hash of password. Its duration does not depend on the result.
func (h *Hash) Matches(password []byte) bool {
	if h.emqx != nil {
		return subtle.ConstantTimeCompare(h.emqx.sum(h, password), h.sum[:h.size]) == 1
	}
	sum := h.of(password)
	return subtle.ConstantTimeCompare(sum[:], h.sum[:]) == 1
}

// of hashes a password with the salt and cost of h.
func (h *Hash) of(password []byte) (sum [sha512.Size]byte) {
	switch {
	case h.memory > 0:
		copy(sum[:], argon2.IDKey(password, h.salt, uint32(h.passes), h.memory, h.lanes, uint32(h.size)))
		return sum
	case h.iterations > 0:
		key, err := pbkdf2.Key(sha512.New, string(password), h.salt, int(h.iterations), len(sum))
		if err != nil {
			panic("auth: PBKDF2 with checked parameters: " + err.Error())
		}
		copy(sum[:], key)
		return sum
	}
	return sha512.Sum512(append(password[:len(password):len(password)], h.salt...))
}

// NewSalt returns a random salt for New.
func NewSalt() []byte {
	salt := make([]byte, 16)
	rand.Read(salt) // never fails
	return salt
}

// Is reports whether a text begins like a hash that Parse reads.
func Is(text string) bool {
	return strings.HasPrefix(text, "$argon2id$") || strings.HasPrefix(text, "$6$") || strings.HasPrefix(text, "$7$")
}

// Cost returns the time that a check takes, in iterations of PBKDF2.
func (h *Hash) Cost() int32 { return h.iterations }

// Memory returns the memory that a check needs, in KiB.
func (h *Hash) Memory() uint32 { return h.memory }

// Salt returns the salt, which the caller must not change.
func (h *Hash) Salt() []byte { return h.salt }

// Parse parses $argon2id$..., $6$SALT$HASH or $7$ITERATIONS$SALT$HASH. Errors do not contain
// the hash.
func Parse(s string) (h Hash, err error) {
	if strings.HasPrefix(s, "$argon2id$") {
		return parseArgon2(s)
	}
	fields := strings.Split(s, "$") // the first one is empty
	switch {
	case len(fields) == 4 && fields[1] == "6":
	case len(fields) == 5 && fields[1] == "7":
		n, err := strconv.Atoi(fields[2])
		if err != nil || n < 1 || n > maxIterations {
			return h, errors.New("the iterations after $7$ must be a number from 1 to " + strconv.Itoa(maxIterations))
		}
		h.iterations = int32(n)
	case len(fields) > 1 && (fields[1] == "6" || fields[1] == "7"):
		return h, errors.New("the hash is not of the form $6$SALT$HASH or $7$ITERATIONS$SALT$HASH")
	default:
		return h, errors.New("unknown hash type; accepted: $argon2id$, $6$ and $7$")
	}
	h.size = sha512.Size
	return h, h.decode(base64.StdEncoding, fields[len(fields)-2], fields[len(fields)-1])
}

// parseArgon2 parses $argon2id$v=19$m=MEMORY,t=PASSES,p=LANES$SALT$HASH.
func parseArgon2(s string) (h Hash, err error) {
	text, is := strings.CutPrefix(s, argon2Prefix)
	fields := strings.Split(text, "$")
	if !is || len(fields) != 3 {
		return h, errors.New("the hash is not of the form " + argon2Prefix + "m=MEMORY,t=PASSES,p=LANES$SALT$HASH")
	}
	if n, err := fmt.Sscanf(fields[0]+";", "m=%d,t=%d,p=%d;", &h.memory, &h.passes, &h.lanes); err != nil || n != 3 ||
		h.memory < 8*uint32(h.lanes) || h.lanes > maxLanes || h.memory > maxMemory || h.passes < 1 || h.lanes < 1 ||
		uint64(h.memory)*uint64(h.passes)*iterationsPerKiB > maxIterations {
		return Hash{}, fmt.Errorf("the cost of Argon2id is invalid; accepted: p=1 to p=%d, m from 8 times p to %d, t from 1, less than 5 s in total", maxLanes, maxMemory)
	}
	h.iterations = int32(h.memory) * int32(h.passes) * iterationsPerKiB
	h.size = uint8(min(len(h.sum)+1, base64.RawStdEncoding.DecodedLen(len(fields[2]))))
	if h.size < 16 || int(h.size) > len(h.sum) {
		return Hash{}, fmt.Errorf("the hash must have 16 to %d bytes", len(h.sum))
	}
	return h, h.decode(base64.RawStdEncoding, fields[1], fields[2])
}

// decode sets salt and sum.
func (h *Hash) decode(as *base64.Encoding, salt, hashed string) error {
	var err error
	if h.salt, err = as.DecodeString(salt); err != nil || len(h.salt) == 0 {
		return errors.New("the salt is not base64")
	}
	if len(h.salt) > maxSalt {
		return fmt.Errorf("the salt has more than %d bytes", maxSalt)
	}
	sum := make([]byte, 0, 2*len(h.sum)) // on the stack
	sum, err = as.AppendDecode(sum, []byte(hashed))
	if err != nil || len(sum) != int(h.size) {
		return fmt.Errorf("the hash is not %d bytes in base64", h.size)
	}
	copy(h.sum[:], sum)
	return nil
}

// Proof returns a number that identifies the password of a hash, see SamePassword. It consists of
// 32 bits of the salt's checksum, 30 bits of the sum, a 1, and whether the hash is weak.
// It is never 0.
func (h *Hash) Proof() uint64 {
	p := uint64(crc32.ChecksumIEEE(h.salt))<<32 | uint64(binary.BigEndian.Uint32(h.sum[:])&^3) | 2
	if h.Weak() {
		p |= 1
	}
	return p
}

// SamePassword reports whether two proofs are of the same password. An upgraded hash keeps the salt
// of the old one.
func SamePassword(a, b uint64) bool { return a == b || a>>32 == b>>32 && a&1 != b&1 }

// Rounds returns the passes times the lanes of Argon2id, which starts four goroutines for each. It is 0 for other hashes.
func (h *Hash) Rounds() int { return int(h.passes) * int(h.lanes) }
