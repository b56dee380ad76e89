package passwd

import (
	"errors"
	"maps"

	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/conf/value"
)

// settingUsers are the users of the settings passwd.user.NAME. Immutable.
type settingUsers struct {
	passwords map[string]value.Secret
	hashes    map[string]hash
	slowest   hash // the one that takes most time to check
}

// update returns the users of a changed configuration. Users with the same password keep their hash, so that
// their clients stay connected.
func (u *settingUsers) update(passwords map[string]value.Secret) (*settingUsers, error) {
	next := &settingUsers{passwords: passwords, hashes: make(map[string]hash, len(passwords))}
	for name, password := range passwords {
		h, known := u.hashes[name]
		if !known || !password.Equal(u.passwords[name]) {
			var err error
			if h, err = hashOf(name, password.Reveal()); err != nil {
				return nil, &value.SettingError{Setting: "passwd.user." + name, Err: err}
			}
		}
		next.hashes[name] = h
		if h.Cost() > next.slowest.Cost() {
			next.slowest = h
		}
	}
	return next, nil
}

// hashOf returns the hash of a password that is in clear text or a hash already.
func hashOf(name, password string) (h hash, err error) {
	line, err := HashLine(name+":"+password, pwhash.NewSalt())
	if err != nil {
		return h, err
	}
	_, h, f := parseUser(line)
	if f != nil {
		return h, errors.New("auth: " + f.problem)
	}
	return h, nil
}

// equal reports whether users and passwords are the same.
func (u *settingUsers) equal(o *settingUsers) bool {
	return maps.EqualFunc(u.passwords, o.passwords, value.Secret.Equal)
}
