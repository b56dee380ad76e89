package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/shared"
)

// ViewScope is the scope of API keys for commands that change nothing.
const ViewScope = "view"

// validScopes returns the valid scopes of API keys: one for each HTTP module, and ViewScope, which
// permits a part of mgmt.
func validScopes() []string {
	return []string{"status", "mgmt", ViewScope, "metrics", "health", "api2", "httppub"}
}

// Errors of Keys.Check.
var (
	ErrKeyUnknown = errors.New("admin: API key is unknown")
	ErrKeyScope   = errors.New("admin: API key does not have this scope")
	ErrKeyExpired = errors.New("admin: API key has expired")
)

// KeysConfig holds the limits of new API keys.
type KeysConfig struct {
	MinLength int // minimum length of a key in bytes, 0 = none (min_apikey_length)
	MaxDays   int // maximum lifetime of a key in days, 0 = no limit (max_apikey_expiry_days)
}

// Key is a stored API key. It has only a hash, so the key itself cannot be shown again.
type Key struct {
	ID      string    `json:"id"`   // first 12 hexadecimal digits of Hash
	Hash    string    `json:"hash"` // SHA-256 of the key, hexadecimal
	Scope   string    `json:"scope"`
	Expires time.Time `json:"expires,omitzero"`  // zero = never
	Changed int64     `json:"changed,omitempty"` // time of its creation, in milliseconds since 1970
	// Mountpoint is the only one that the key has access to; "" = all, and the broker itself.
	Mountpoint string `json:"mountpoint,omitempty"`
	// Name says who uses the key; "" = none. It is the same for all scopes of a key.
	Name string `json:"name,omitempty"`
	// Login is nil unless single sign-on has created the key. All such keys of a person have the same name.
	Login *Login `json:"login,omitempty"`
}

// Label returns the ID of the key, followed by its name in parentheses if it has one.
func (e *Key) Label() string {
	if e.Name == "" {
		return e.ID
	}
	return e.ID + " (" + e.Name + ")"
}

func (e *Key) recordKey() string { return e.Hash + "/" + e.Scope }

func (e *Key) recordValue() string {
	text, _ := json.Marshal(e) // it always encodes
	return string(text)
}

// decodeKeys returns the keys in records. One that cannot be decoded is not a key.
func decodeKeys(records iter.Seq2[string, string]) (list []Key) {
	for _, text := range records {
		var e Key
		if json.Unmarshal([]byte(text), &e) == nil {
			list = append(list, e)
		}
	}
	return list
}

// Grant is what a new API key permits.
type Grant struct {
	Scopes     []string
	Expires    time.Time // zero = never
	Mountpoint string    // see Key
	Name       string    // see Key; "" keeps the name of a key that exists
}

// Keys has the API keys of a node or cluster, with one shared record per key and scope. Safe for concurrent use.
type Keys struct {
	records  *shared.Collection
	random   io.Reader
	config   atomic.Pointer[KeysConfig]
	policies atomic.Pointer[[]string] // see AcceptLogins
}

// NewKeys returns the API keys in a replica. random is crypto/rand.Reader.
func NewKeys(r *shared.Replica, config KeysConfig, random io.Reader) *Keys {
	k := &Keys{records: r.Collection("api_keys"), random: random}
	k.Apply(config)
	return k
}

// Apply sets the limits for new keys.
func (k *Keys) Apply(config KeysConfig) { k.config.Store(&config) }

// Create adds an API key of 32 random bytes, in base64url without padding. It returns the key, of which only the hash
// is stored. Errors are those of Add.
func (k *Keys) Create(ctx context.Context, now time.Time, g Grant) (string, shared.Receipt, error) {
	key, err := k.generate()
	if err != nil {
		return "", shared.Receipt{}, err
	}
	receipt, err := k.Add(ctx, now, key, g)
	return key, receipt, err
}

const generatedKeyBytes = 32

// LooksGenerated reports whether a text has the form of the keys of Create, which cannot be guessed.
func LooksGenerated(key string) bool {
	raw, err := base64.RawURLEncoding.Strict().DecodeString(key)
	return err == nil && len(raw) == generatedKeyBytes
}

func (k *Keys) generate() (string, error) {
	raw := make([]byte, generatedKeyBytes)
	if _, err := io.ReadFull(k.random, raw); err != nil {
		return "", fmt.Errorf("admin: generate API key: %w", err)
	}
	return base64.RawURLEncoding.EncodeToString(raw), nil
}

// Add adds an API key that the operator has chosen. An error for an invalid argument wraps
// ErrUsage: the name is invalid or taken, the scope is unknown, the key is too short or contains ":" (which basic authentication
// cannot transport), or the expiry is in the past or too late. Others are those of shared.Collection.Update.
func (k *Keys) Add(ctx context.Context, now time.Time, key string, g Grant) (shared.Receipt, error) {
	if err := k.validate(now, key, g); err != nil {
		return shared.Receipt{}, err
	}
	hash := hashKey(key)
	return k.records.Update(ctx, func(tx *shared.Tx) error {
		g := g // the transaction may be repeated
		if err := checkKeyName(tx, hash, g.Name); err != nil {
			return err
		}
		for _, e := range decodeKeys(tx.Scan(hash + "/")) {
			if e.Login != nil {
				return errLoginKey
			}
			if e.Mountpoint != g.Mountpoint {
				return fmt.Errorf("%w: this key exists with another mountpoint=; delete it first", ErrUsage)
			}
			g.Name = cmp.Or(g.Name, e.Name)
			e.Name = g.Name
			tx.Put(e.recordKey(), e.recordValue())
		}
		for _, s := range g.Scopes {
			e := Key{ID: hash[:12], Hash: hash, Scope: s, Expires: g.Expires.UTC(), Changed: now.UnixMilli(), Mountpoint: g.Mountpoint, Name: g.Name}
			tx.Put(e.recordKey(), e.recordValue())
		}
		return nil
	})
}

func (k *Keys) validate(now time.Time, key string, g Grant) error {
	config := k.config.Load()
	if g.Mountpoint != "" {
		if err := ValidateMountpoint(g.Mountpoint); err != nil {
			return err
		}
	}
	if key == "" || len(key) < config.MinLength {
		return fmt.Errorf("%w: key has %d bytes, min_apikey_length is %d", ErrUsage, len(key), max(config.MinLength, 1))
	}
	if strings.Contains(key, ":") {
		return fmt.Errorf("%w: key must not contain \":\"", ErrUsage)
	}
	if err := checkScopes(g.Scopes); err != nil {
		return err
	}
	return k.checkExpiry(now, now, g.Expires)
}

func checkScopes(scopes []string) error {
	if len(scopes) == 0 {
		return fmt.Errorf("%w: no scope given; valid: %s", ErrUsage, strings.Join(validScopes(), ", "))
	}
	for _, s := range scopes {
		if !slices.Contains(validScopes(), s) {
			return fmt.Errorf("%w: unknown scope %q%s", ErrUsage, s, Suggest(s, validScopes()))
		}
	}
	return nil
}

// checkExpiry checks the expiry of a key, whose lifetime counts from its creation.
func (k *Keys) checkExpiry(now, created, expires time.Time) error {
	if !expires.IsZero() && !expires.After(now) {
		return fmt.Errorf("%w: expires=%s is in the past", ErrUsage, cell(expires))
	}
	if days := k.config.Load().MaxDays; days > 0 {
		if last := created.AddDate(0, 0, days); expires.IsZero() || expires.After(last) {
			return fmt.Errorf("%w: expires= must be at most %s (max_apikey_expiry_days is %d)", ErrUsage, cell(last), days)
		}
	}
	return nil
}

// maxKeyName is the maximum length of a key's name in bytes.
const maxKeyName = 64

// checkKeyName returns an error that wraps ErrUsage unless the key with a hash may get a name. "" is no name.
func checkKeyName(tx *shared.Tx, hash, name string) error {
	switch {
	case name == "":
		return nil
	case isLoginName(name):
		return fmt.Errorf("%w: names that begin with %q are reserved for single sign-on", ErrUsage, LoginPrefix)
	case len(name) > maxKeyName || !utf8.ValidString(name) || name != strings.TrimSpace(name) ||
		strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("%w: name= must have at most %d bytes of printable text, without spaces at its ends", ErrUsage, maxKeyName)
	}
	for _, e := range decodeKeys(tx.Scan("")) {
		if e.Name == name && e.Hash != hash {
			return fmt.Errorf("%w: the API key %s already has the name %q; choose another name, or rename that key", ErrUsage, e.ID, name)
		}
	}
	if hashKey(name) == hash {
		return fmt.Errorf("%w: name= must not be the key itself, because lists and logs show it", ErrUsage)
	}
	return nil
}

// findKey returns the entries of one API key, which ref names by the key itself, its ID, or else its name. It returns
// ErrKeyUnknown if there is none. The name of a person stands for all their logins.
func findKey(records iter.Seq2[string, string], ref string) ([]Key, error) {
	var found, named []Key
	hash := hashKey(ref)
	for _, e := range decodeKeys(records) {
		if e.Hash == hash || e.ID == ref {
			found = append(found, e)
		} else if e.Name == ref && ref != "" {
			named = append(named, e)
		}
	}
	switch {
	case len(found) > 0:
		return found, nil
	case len(named) == 0:
		return nil, ErrKeyUnknown
	case named[0].Hash != named[len(named)-1].Hash && !isLoginName(ref): // after an import
		return nil, fmt.Errorf("%w: several API keys have this name; use the ID that api-key show prints", ErrUsage)
	}
	return named, nil
}

// KeyChange is a change of an API key. Fields that are nil stay as they are.
type KeyChange struct {
	Name    *string    // "" removes the name
	Scopes  []string   // replace those of the key
	Expires *time.Time // zero = never
}

// Change changes an API key, which ref names as for Delete. It returns ErrKeyUnknown if there is none, and otherwise
// the errors of Add.
func (k *Keys) Change(ctx context.Context, now time.Time, ref string, c KeyChange) (shared.Receipt, error) {
	return k.records.Update(ctx, func(tx *shared.Tx) error {
		entries, err := findKey(tx.Scan(""), ref)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(entries, func(e Key) bool { return e.Login != nil }) {
			return errLoginKey
		}
		if c.Scopes != nil {
			if entries, err = changeScopes(tx, entries, c.Scopes); err != nil {
				return err
			}
		}
		for _, e := range entries {
			if c.Name != nil {
				if err := checkKeyName(tx, e.Hash, *c.Name); err != nil {
					return err
				}
				e.Name = *c.Name
			}
			if c.Expires != nil {
				if err := k.checkExpiry(now, time.UnixMilli(cmp.Or(e.Changed, now.UnixMilli())).UTC(), *c.Expires); err != nil {
					return err
				}
				e.Expires = c.Expires.UTC()
			}
			tx.Put(e.recordKey(), e.recordValue())
		}
		return nil
	})
}

// changeScopes deletes the entries of a key that are not in scopes, and returns one for each scope. New ones get the
// earliest expiry of the key.
func changeScopes(tx *shared.Tx, entries []Key, scopes []string) (wanted []Key, err error) {
	template := entries[0]
	for _, e := range entries {
		if !e.Expires.IsZero() && (template.Expires.IsZero() || e.Expires.Before(template.Expires)) {
			template = e
		}
		if !slices.Contains(scopes, e.Scope) {
			tx.Delete(e.recordKey())
		}
	}
	for _, scope := range scopes {
		e := template
		if i := slices.IndexFunc(entries, func(e Key) bool { return e.Scope == scope }); i >= 0 {
			e = entries[i]
		}
		e.Scope = scope
		wanted = append(wanted, e)
	}
	return wanted, checkScopes(scopes)
}

// Delete removes an API key from a scope, or from all if scope is "". ref is the key, its ID or its name. It returns
// ErrKeyUnknown if there is none.
func (k *Keys) Delete(ctx context.Context, ref, scope string) (shared.Receipt, error) {
	return k.records.Update(ctx, func(tx *shared.Tx) error {
		entries, err := findKey(tx.Scan(""), ref)
		if err != nil {
			return err
		}
		err = ErrKeyUnknown
		for _, e := range entries {
			if scope == "" || e.Scope == scope {
				tx.Delete(e.recordKey())
				err = nil
			}
		}
		return err
	})
}

// List returns all entries in the order of their creation.
func (k *Keys) List() []Key {
	list := decodeKeys(k.records.Scan(""))
	slices.SortStableFunc(list, func(a, b Key) int { return cmp.Compare(a.Changed, b.Changed) })
	return list
}

// Check returns the mountpoint of an API key, see Key, if it is valid for the scope now. Otherwise it returns
// ErrKeyUnknown, ErrKeyScope or ErrKeyExpired. It does not block. Its time depends only on the hash of the key.
func (k *Keys) Check(now time.Time, key, scope string) (mountpoint string, err error) {
	err = ErrKeyUnknown
	for _, e := range decodeKeys(k.records.Scan(hashKey(key) + "/")) {
		switch {
		case e.Scope != scope:
			err = ErrKeyScope
		case e.expired(now) || k.revoked(&e):
			return "", ErrKeyExpired
		default:
			return e.Mountpoint, nil
		}
	}
	return "", err
}

func (e *Key) expired(now time.Time) bool { return !e.Expires.IsZero() && !now.Before(e.Expires) }

// Has reports whether an API key exists, even if it has expired. It does not block.
func (k *Keys) Has(key string) bool { return len(decodeKeys(k.records.Scan(hashKey(key)+"/"))) > 0 }

// Label returns what logs show instead of a key: Key.Label if it exists, and otherwise KeyID. It does not block.
func (k *Keys) Label(key string) string {
	if list := decodeKeys(k.records.Scan(hashKey(key) + "/")); len(list) > 0 {
		return list[0].Label()
	}
	return KeyID(key)
}

// KeyID returns the ID of a key, which lists and logs show instead of the key.
func KeyID(key string) string { return hashKey(key)[:12] }

func hashKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}
