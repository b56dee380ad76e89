package lualib

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	lua "github.com/yuin/gopher-lua"
	"golang.org/x/crypto/blowfish" //lint:ignore SA1019 bcrypt is defined by it

	"github.com/lunemq/lunemq/broker/limits/fair"
)

var bcryptModule = Module{
	Name: "bcrypt", Waits: true, Doc: "Hashes passwords with bcrypt. Up to bcrypt.pool_size hashes run concurrently; further calls wait.",
	Functions: []Function{
		{Name: "gen_salt", Returns: "string", Doc: "Returns a new salt with the cost of bcrypt.default_log_rounds."},
		{Name: "hashpw", Params: []Param{{"password", "string", "clear text, of which the first 72 bytes count"}, {"salt", "string", "from gen_salt, or an earlier hash ($2a$, $2b$ or $2y$)"}},
			Returns: "string", Doc: "Returns the hash. It equals an earlier hash given as salt if the password is the same."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{
			"gen_salt": func(L *lua.LState) int {
				L.Push(Text(L, b.state, b.hasher.salt()))
				return 1
			},
			"hashpw": func(L *lua.LState) int {
				b.state.Charge(L, 8<<10)
				ctx, cancel := b.state.Context()
				defer cancel()
				out, err := b.hasher.hash(ctx, text(L, 1), text(L, 2))
				if err != nil {
					L.RaiseError("bcrypt.hashpw: %s", err.Error())
				}
				L.Push(lua.LString(out))
				return 1
			},
		}
	},
}

// BcryptWorkers is the number of hashes that are computed at a time. 0 means half of the
// processors, so that many logins do not delay other clients.
type BcryptWorkers int

// UnmarshalText reads a number from 1 to 1024, or auto.
func (w *BcryptWorkers) UnmarshalText(text []byte) error {
	if string(text) == "auto" {
		*w = 0
		return nil
	}
	n, err := strconv.Atoi(string(text))
	if err != nil || n < 1 || n > 1024 {
		return fmt.Errorf("want auto or a whole number from 1 to 1024, got %q", text)
	}
	*w = BcryptWorkers(n)
	return nil
}

// MarshalText is the inverse of UnmarshalText.
func (w BcryptWorkers) MarshalText() ([]byte, error) {
	if w == 0 {
		return []byte("auto"), nil
	}
	return strconv.AppendInt(nil, int64(w), 10), nil
}

func (w BcryptWorkers) count() int {
	if w == 0 {
		return max(1, runtime.GOMAXPROCS(0)/2)
	}
	return int(w)
}

// hasher computes a limited number of bcrypt hashes at a time. Safe for concurrent use.
//
// It does not use x/crypto/bcrypt, which accepts no salt and cannot be interrupted.
type hasher struct {
	slots      chan struct{}
	turns      fair.Slots   // of mountpoints, in front of slots
	rounds     int          // binary logarithm
	nsPerRound atomic.Int64 // recent nanoseconds per round, 0 = not known
}

func newHasher(workers, rounds int) *hasher {
	return &hasher{slots: make(chan struct{}, workers), rounds: rounds}
}

// checkDeadline returns an error if a hash would probably not be ready when ctx ends. During many logins,
// the next call in the queue has waited almost as long as it may. Starting its hash anyway would
// waste the time, and the same would happen to the call after it.
func (h *hasher) checkDeadline(ctx context.Context, rounds int) error {
	end, has := ctx.Deadline()
	pace := h.nsPerRound.Load()
	if need := time.Duration(pace << rounds); has && time.Until(end) < need {
		h.nsPerRound.Store(pace - pace/64) // the estimate may be from a busy moment, so let it decay
		return fmt.Errorf("too many calls are waiting for a hash, which takes %s; see bcrypt.pool_size", need.Round(time.Millisecond))
	}
	return nil
}

// observe updates the moving average of the time per round.
func (h *hasher) observe(took time.Duration, rounds uint64) {
	if pace := int64(took) / int64(max(rounds, 1)); rounds >= 32 {
		h.nsPerRound.Store((3*cmp.Or(h.nsPerRound.Load(), pace) + pace) / 4)
	}
}

// bcrypt64 is base64 with the alphabet of bcrypt.
var bcrypt64 = base64.NewEncoding("./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789").WithPadding(base64.NoPadding)

// Lengths in a salt, which is $2a$12$ and 22 digits, and in a hash, which has 31 more.
const (
	prefixLen, saltLen, hashLen = 7, 22, 31
	minRounds, maxRounds        = 4, 31
)

func (h *hasher) salt() string {
	raw := make([]byte, 16)
	_, _ = rand.Read(raw) // never fails
	return fmt.Sprintf("$2a$%02d$%s", h.rounds, bcrypt64.EncodeToString(raw))
}

// parseSalt reads a salt or a hash.
func parseSalt(s string) (rounds int, raw []byte, err error) {
	bad := fmt.Errorf("invalid salt: want $2a$NN$ and 22 digits as bcrypt.gen_salt returns them, or a hash")
	if len(s) != prefixLen+saltLen && len(s) != prefixLen+saltLen+hashLen || s[0] != '$' || s[1] != '2' ||
		s[3] != '$' || s[6] != '$' {
		return 0, nil, bad
	}
	if s[2] != 'a' && s[2] != 'b' && s[2] != 'y' {
		return 0, nil, bad
	}
	rounds, err = strconv.Atoi(s[4:6])
	if err != nil || rounds < minRounds || rounds > maxRounds {
		return 0, nil, fmt.Errorf("the salt asks for 2^%s rounds, want 04 to 31", s[4:6])
	}
	if raw, err = bcrypt64.DecodeString(s[prefixLen : prefixLen+saltLen]); err != nil {
		return 0, nil, bad
	}
	return rounds, raw, nil
}

// hash waits for a free worker and computes a hash. It returns early when ctx ends.
func (h *hasher) hash(ctx context.Context, password, salt string) (string, error) {
	rounds, raw, err := parseSalt(salt)
	if err != nil {
		return "", err
	}
	release, err := h.awaitWorker(ctx)
	if err != nil {
		return "", fmt.Errorf("gave up waiting for one of %d workers: %w; see bcrypt.pool_size", cap(h.slots), err)
	}
	defer release()
	if err := h.checkDeadline(ctx, rounds); err != nil {
		return "", err
	}
	began := time.Now()
	sum, done, err := bcryptSum(ctx, password, rounds, raw)
	h.observe(time.Since(began), done)
	if err != nil {
		return "", err
	}
	return salt[:prefixLen+saltLen] + bcrypt64.EncodeToString(sum), nil
}

// awaitWorker waits for a worker, at which the mountpoints of calls take turns. The caller must call release, unless ctx has ended.
func (h *hasher) awaitWorker(ctx context.Context) (release func(), err error) {
	mountpoint, _ := ctx.Value(mountpointKey{}).(string)
	endTurn, err := h.turns.Take(ctx, mountpoint, 1)
	if err != nil {
		return nil, err
	}
	defer endTurn()
	select {
	case h.slots <- struct{}{}:
		return func() { <-h.slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// maxPassword is the number of bytes of a password that bcrypt uses.
const maxPassword = 72

// bcryptSum computes a raw hash. It checks ctx every few milliseconds, and returns the number of
// completed rounds.
func bcryptSum(ctx context.Context, password string, rounds int, salt []byte) (sum []byte, done uint64, err error) {
	key := append([]byte(password[:min(len(password), maxPassword)]), 0)
	key = key[:min(len(key), maxPassword)]
	c, err := blowfish.NewSaltedCipher(key, salt)
	if err != nil {
		return nil, 0, err
	}
	for i := range uint64(1) << rounds {
		if i%32 == 0 && ctx.Err() != nil {
			return nil, i, fmt.Errorf("hashing with 2^%d rounds was interrupted: %w", rounds, ctx.Err())
		}
		blowfish.ExpandKey(key, c)
		blowfish.ExpandKey(salt, c)
	}
	text := []byte("OrpheanBeholderScryDoubt")
	for i := 0; i < len(text); i += 8 {
		for range 64 {
			c.Encrypt(text[i:i+8], text[i:i+8])
		}
	}
	return text[:23], 1 << rounds, nil // the last byte is omitted, as in other implementations
}
