package pwhash

import (
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/bcrypt"
	//lint:ignore SA1019 EMQX offers it for PBKDF2
	"golang.org/x/crypto/md4"
	//lint:ignore SA1019 EMQX offers it for PBKDF2
	"golang.org/x/crypto/ripemd160"
)

// emqxPrefix begins the hashes of EMQX.Convert: $emqx$ALGORITHM,OPTION,ITERATIONS$SALT$SUM, with base64.
const emqxPrefix = "$emqx$"

var digests = map[string]func() hash.Hash{"md4": md4.New, "md5": md5.New, "ripemd160": ripemd160.New, "sha": sha1.New,
	"sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New}

const (
	minSum             = 8  // bytes
	bcryptSize         = 60 // bytes of its text
	iterationsPerRound = 96 // of PBKDF2 that take as long as a round of bcrypt
	ripemdCost         = 3  // of an iteration with RIPEMD-160, which has no assembly code
	// strongCost is the cost from which a hash of EMQX is kept: that of bcrypt with its usual 2^10 rounds.
	strongCost = iterationsPerRound << 10
)

// EMQX is the setting password_hash_algorithm of EMQX 5.
//
// Source: EMQX's manual, "Use Built-in Database".
type EMQX struct {
	Algorithm    string // plain, md5, sha, sha256, sha512, bcrypt or pbkdf2
	SaltPosition string // prefix, suffix or disable; not for bcrypt and pbkdf2
	MAC          string // the digest of pbkdf2
	Iterations   int    // of pbkdf2
}

// Validate returns what is wrong with the parameters, or nil.
func (e EMQX) Validate() error {
	switch e.Algorithm {
	case "bcrypt":
	case "pbkdf2":
		if digests[e.MAC] == nil || e.Iterations < 1 || e.Iterations > maxIterations {
			return errors.New("pbkdf2 needs iterations, and as mac one of md4, md5, ripemd160, sha, sha224, sha256, sha384 and sha512")
		}
	case "plain", "md5", "sha", "sha256", "sha512":
		if !slices.Contains([]string{"prefix", "suffix", "disable"}, e.SaltPosition) {
			return errors.New("salt-position must be prefix, suffix or disable")
		}
	default:
		return errors.New("algorithm must be plain, md5, sha, sha256, sha512, bcrypt or pbkdf2")
	}
	return nil
}

// Convert returns a hash for ParseStored from the fields of one of EMQX's users. A plain password is hashed, with the
// user as its salt. e must be valid. Errors do not contain the hash.
func (e EMQX) Convert(user, passwordHash, salt string) (string, error) {
	option := e.SaltPosition
	sum, err := hex.DecodeString(passwordHash)
	switch e.Algorithm {
	case "plain":
		password, salted := passwordHash, true
		if option == "prefix" {
			password, salted = strings.CutPrefix(password, salt)
		} else if option == "suffix" {
			password, salted = strings.CutSuffix(password, salt)
		}
		if !salted || password == "" {
			return "", errors.New("the password is empty, or lacks its salt")
		}
		salt = user[:min(len(user), maxSalt)]
		e, option, sum = EMQX{Algorithm: "sha512"}, "prefix", new(sha512.Sum512([]byte(salt + password)))[:]
	case "bcrypt": // its own text takes the place of the salt
		if e.Iterations, err = bcrypt.Cost([]byte(passwordHash)); err != nil || len(passwordHash) != bcryptSize {
			return "", errors.New("the hash is not of bcrypt")
		}
		option, salt, sum = "", passwordHash, new(sha256.Sum256([]byte(passwordHash)))[:]
	case "pbkdf2":
		if err != nil || len(sum) < minSum {
			return "", fmt.Errorf("the hash is not at least %d bytes in hexadecimal", minSum)
		}
		option, sum = e.MAC, sum[:min(len(sum), digests[e.MAC]().Size())] // further blocks would only take time
	default:
		if size := digests[e.Algorithm]().Size(); err != nil || len(sum) != size {
			return "", fmt.Errorf("the hash is not %d bytes in hexadecimal, as those of %s are", size, e.Algorithm)
		}
		e.Iterations = 0
		if option == "disable" {
			salt = ""
		}
	}
	text := base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf("%s%s,%s,%d$%s$%s", emqxPrefix, e.Algorithm, option, e.Iterations, text([]byte(salt)), text(sum)), nil
}

var errEMQX = errors.New("the hash is not a valid one from an import of EMQX's users")

// ParseStored is like Parse, and also reads the results of EMQX.Convert.
func ParseStored(s string) (h Hash, err error) {
	text, is := strings.CutPrefix(s, emqxPrefix)
	if !is {
		return Parse(s)
	}
	fields := strings.Split(strings.Replace(text, ",", "$", 2), "$")
	if len(fields) != 5 {
		return h, errEMQX
	}
	n, badNumber := strconv.Atoi(fields[2])
	salt, badSalt := base64.RawStdEncoding.DecodeString(fields[3])
	sum, badSum := base64.RawStdEncoding.DecodeString(fields[4])
	e := &EMQX{Algorithm: fields[0], SaltPosition: fields[1], MAC: fields[1], Iterations: n}
	if errors.Join(badNumber, badSalt, badSum, e.Validate()) != nil || len(salt) > maxSalt || len(sum) < minSum || len(sum) > len(h.sum) {
		return h, errEMQX
	}
	switch e.Algorithm {
	case "plain":
		return h, errEMQX
	case "pbkdf2":
		if len(sum) > digests[e.MAC]().Size() {
			return h, errEMQX
		}
		h.iterations = int32(n)
		if e.MAC == "ripemd160" {
			h.iterations = int32(min(ripemdCost*int64(n), maxIterations))
		}
	case "bcrypt":
		if cost, err := bcrypt.Cost(salt); err != nil || cost != n {
			return h, errEMQX
		}
		h.iterations = int32(min(int64(iterationsPerRound)<<n, maxIterations))
	}
	h.emqx, h.salt, h.size = e, salt, uint8(copy(h.sum[:], sum))
	return h, nil
}

// Provisional reports whether the hash is from EMQX, and so cheap that it should be replaced.
func (h *Hash) Provisional() bool { return h.emqx != nil && h.iterations < strongCost }

// sum hashes a password with the salt of h. It returns nil if the password cannot match.
func (e *EMQX) sum(h *Hash, password []byte) []byte {
	switch e.Algorithm {
	case "bcrypt":
		if bcrypt.CompareHashAndPassword(h.salt, password) != nil {
			return nil
		}
		return new(sha256.Sum256(h.salt))[:]
	case "pbkdf2":
		key, _ := pbkdf2.Key(digests[e.MAC], string(password), h.salt, e.Iterations, int(h.size)) // it fails only in FIPS mode
		return key
	}
	first, second, d := h.salt, password, digests[e.Algorithm]()
	if e.SaltPosition == "suffix" {
		first, second = second, first
	}
	d.Write(first)
	d.Write(second)
	return d.Sum(nil)
}
