package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/shared"
)

// Login says for which person single sign-on has created an API key.
type Login struct {
	Subject string `json:"subject"` // identifies the person at the provider
	Policy  string `json:"policy"`  // identifies the settings that have granted the key, see Keys.AcceptLogins
}

// LoginPrefix begins the names of the keys of logins, and of no other new key.
const LoginPrefix = "sso:"

// The maximum numbers of logins of one person, and in one mountpoint.
const (
	maxPersonLogins     = 10
	maxMountpointLogins = 1000
)

// ErrManyLogins is an error of Keys.LogIn.
var ErrManyLogins = fmt.Errorf("admin: %d logins are active; wait until one expires, or end some with api-key delete", maxMountpointLogins)

var errLoginKey = fmt.Errorf("%w: this key belongs to a single sign-on, and can only be deleted", ErrUsage)

// AcceptLogins sets the values of Login.Policy that are valid on this node. The keys of other logins count as expired. The caller
// must not change the list.
func (k *Keys) AcceptLogins(policies []string) { k.policies.Store(&policies) }

// revoked reports whether a key belongs to a login whose policy is not valid.
func (k *Keys) revoked(e *Key) bool {
	policies := k.policies.Load()
	return e.Login != nil && (policies == nil || !slices.Contains(*policies, e.Login.Policy))
}

// LogIn creates the API key of a login. g must have one scope and an expiry, and its name gets LoginPrefix. It deletes expired
// logins, and the oldest one of a person who has too many. Errors are ErrManyLogins and those of Add.
func (k *Keys) LogIn(ctx context.Context, now time.Time, g Grant, who Login) (string, error) {
	key, err := k.generate()
	err = cmp.Or(err, checkScopes(g.Scopes), k.checkExpiry(now, now, g.Expires))
	if err != nil {
		return "", err
	}
	added := Key{ID: KeyID(key), Hash: hashKey(key), Scope: g.Scopes[0], Expires: g.Expires.UTC(), Changed: now.UnixMilli(),
		Mountpoint: g.Mountpoint, Name: LoginPrefix + g.Name, Login: &who}
	_, err = k.records.Update(ctx, func(tx *shared.Tx) error {
		var own []Key
		active := 0
		for _, e := range decodeKeys(tx.Scan("")) {
			switch {
			case e.Login == nil:
			case e.expired(now.Add(-shared.KeepExpired)):
				tx.Delete(e.recordKey())
			case e.expired(now):
			case e.Mountpoint == g.Mountpoint:
				active++
				if e.Login.Subject == who.Subject {
					own = append(own, e)
				}
			}
		}
		if len(own) >= maxPersonLogins {
			oldest := slices.MinFunc(own, func(a, b Key) int { return cmp.Compare(a.Changed, b.Changed) })
			tx.Delete(oldest.recordKey())
		} else if active >= maxMountpointLogins {
			return ErrManyLogins
		}
		tx.Put(added.recordKey(), added.recordValue())
		return nil
	})
	if err != nil {
		return "", err
	}
	return key, nil
}

// LogOut deletes the API key of a login, and returns its entry. For any other key it returns nil and changes nothing. Errors
// are those of shared.Collection.Update.
func (k *Keys) LogOut(ctx context.Context, key string) (*Key, shared.Receipt, error) {
	list := decodeKeys(k.records.Scan(hashKey(key) + "/"))
	if len(list) == 0 || list[0].Login == nil {
		return nil, shared.Receipt{}, nil
	}
	receipt, err := k.Delete(ctx, key, "")
	if errors.Is(err, ErrKeyUnknown) { // deleted meanwhile
		err = nil
	}
	return &list[0], receipt, err
}

func isLoginName(name string) bool { return strings.HasPrefix(name, LoginPrefix) }
