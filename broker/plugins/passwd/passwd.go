package passwd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

// Passwd checks user names and passwords with a file and with the users of settings. Safe for concurrent use.
type Passwd struct {
	file         *watched.File[users]
	listeners    watched.PerListener[users]
	open         func(setting, path string, reload time.Duration) (*watched.File[users], error)
	changed      func(*Change) // may be nil
	settingUsers atomic.Pointer[settingUsers]
	checker      pwhash.Checker
	upgrader     upgrader
}

// Open reads the users and watches their file until ctx ends or Close is called. changed is called after passwords have
// changed; it must not block, and may be nil. An error names the file, or joins a *watched.LineError for each invalid
// line. Errors contain no passwords.
func Open(ctx context.Context, c Config, d watched.Deps, changed func(*Change)) (*Passwd, error) {
	named, err := new(settingUsers).update(c.Users)
	if err != nil {
		return nil, err
	}
	p := &Passwd{changed: changed}
	p.open = func(setting, path string, reload time.Duration) (*watched.File[users], error) {
		f := &watched.File[users]{
			Description:   "password file",
			MissingRemedy: "create it with `lunemq passwd -c %s USER`, or set plugins.passwd = off",
			Setting:       setting,
			Alarm:         AlarmReloadFailed,
			Parse:         parseUsers, Empty: (*users).empty, SkipBad: c.Skip, Deps: d,
			Changed: func(*users) { p.notify() },
		}
		return f, f.Start(ctx, path, reload)
	}
	p.settingUsers.Store(named)
	if p.file, err = p.open("passwd.password_file", c.File, c.Reload); err != nil {
		return nil, err
	}
	if _, err := p.configureListeners(c, nil); err != nil {
		p.Close()
		return nil, err
	}
	p.upgrader.configure(c.File, c.Upgrade)
	return p, nil
}

func (p *Passwd) configureListeners(c Config, declared func(listener string) bool) (changed bool, err error) {
	return p.listeners.Configure(c.Listeners.Paths(), declared,
		func(listener, path string) (*watched.File[users], error) {
			return p.open(listenerPrefix+listener, path, c.Reload)
		},
		func(f *watched.File[users], path string) error { return f.Watch(path, c.Reload) })
}

// usersFor returns the content of the password file for a client.
func (p *Passwd) usersFor(c *hook.Client) *users { return p.listeners.Of(c.Through().Name, p.file) }

func (p *Passwd) notify() {
	if p.changed != nil {
		p.changed(&Change{p})
	}
}

// Close stops watching the file. Its last content stays active.
func (p *Passwd) Close() {
	p.upgrader.close()
	p.file.Close()
	p.listeners.Close()
}

// Configure changes the users of settings, the file and the interval of checking it, see watched.File.Watch.
// declared reports whether the configuration has a listener.
func (p *Passwd) Configure(c Config, declared func(listener string) bool) error {
	before := p.settingUsers.Load()
	named, err := before.update(c.Users)
	if err != nil {
		return err
	}
	if err := p.file.Watch(c.File, c.Reload); err != nil {
		return err
	}
	changed, err := p.configureListeners(c, declared)
	if err != nil {
		return err
	}
	p.upgrader.configure(c.File, c.Upgrade)
	p.settingUsers.Store(named)
	if changed || !named.equal(before) {
		p.notify()
	}
	return nil
}

// find returns the password of a user, and the setting or the line of the file that defines it. Settings take precedence.
func (p *Passwd) find(u *users, name string) (h hash, at hook.Verdict, known bool) {
	if h, known = p.settingUsers.Load().hashes[name]; known {
		return h, hook.Verdict{File: "passwd.user." + name}, true
	}
	h, known = u.byName[name]
	return h, hook.Verdict{File: u.path, Line: h.line}, known
}

// slowest returns the hash that takes most time to check.
func (p *Passwd) slowest(u *users) hash {
	h, named := u.slowest, p.settingUsers.Load().slowest
	if named.Cost() > h.Cost() {
		return named
	}
	return h
}

// Plugin returns p as an entry of a hook.Chain. It is marked as blocking, because hashing takes 2
// ms.
func (p *Passwd) Plugin() hook.Plugin {
	return hook.Plugin{Name: "passwd", Hooks: p, Blocks: func(string) bool { return true },
		Admit: p.admit, Unbound: true, NoUsers: func(string) bool {
			return p.file.Current.Load().empty() && len(p.settingUsers.Load().hashes) == 0 && len(p.listeners.All()) == 0
		}}
}

// AuthOnRegister accepts a known user with the right password, and refuses a wrong one. It leaves
// unknown users and clients without user name or password to the next plugin.
//
// Neither the reason code nor the duration of a refusal reveals which users exist: both cases take
// as long as the file's slowest hash.
func (p *Passwd) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	if !r.Client.HasUser {
		return hook.Verdict{Reason: "the client sent no user name"}, nil
	}
	u := p.usersFor(r.Client)
	if _, named := p.settingUsers.Load().hashes[r.Client.Username]; u.everyone && !named {
		return hook.Verdict{Decision: hook.OK, File: u.path, Proof: noProof, Reason: "all user names are accepted"}, nil
	}
	if r.Password == nil {
		return hook.Verdict{Reason: "the client sent no password"}, nil
	}
	h, at, known := p.find(u, r.Client.Username)
	slowest := p.slowest(u)
	if !known {
		p.checker.Delay(&slowest.Hash, r)
		return hook.Verdict{File: at.File, Reason: "the user is not in the password file", InvalidCredentials: true}, nil
	}
	at.Decision, at.Proof = hook.OK, h.Proof()
	right, gone := p.checker.Check(&h.Hash, &slowest.Hash, r)
	if gone {
		return hook.Verdict{Decision: hook.Deny, Undecided: true, Reason: "the client disconnected before its password was checked"}, nil
	}
	if !right {
		at.Decision, at.Code, at.InvalidCredentials = hook.Deny, mqtt.BadUserNameOrPassword, true
		at.Reason = fmt.Sprintf("wrong password for user %q", r.Client.Username)
		return at, nil
	}
	if at.Line > 0 && u == p.file.Current.Load() {
		p.upgrader.add(time.Now(), r.Client.Username, &h, r.Password)
	}
	return at, nil
}

// hash is a hashed password and its line in the password file.
type hash struct {
	pwhash.Hash
	line int32
}

// syntaxError is a watched.LineError without its position.
type syntaxError struct{ problem, remedy string }

func parseHash(text string) (hash, *syntaxError) {
	h, err := pwhash.Parse(text)
	if err != nil {
		return hash{}, &syntaxError{err.Error(), "set the password again with lunemq passwd"}
	}
	return hash{Hash: h}, nil
}

// HashPassword returns the Argon2id hash of a password as a password file has it. The salt should be 16 random
// bytes.
func HashPassword(password, salt []byte) string { return pwhash.New(password, salt) }

// Hashes returns the hashed passwords of a password file by user name. The error joins a *watched.LineError for each
// invalid line.
func Hashes(path, text string) (map[string]string, error) {
	if _, err := parseUsers(path, text); err != nil {
		return nil, err
	}
	all := map[string]string{}
	for _, line := range watched.Lines(text) {
		name, secret, _ := strings.Cut(line, ":")
		all[name] = secret
	}
	return all, nil
}

// users is the content of a password file:
//
//	# comment
//	USER:$argon2id$v=19$COST$SALT$HASH   lunemq passwd
//	USER:$6$SALT$HASH                    vmq-passwd, mosquitto_passwd -H sha512
//	USER:$7$ITERATIONS$SALT$HASH         mosquitto_passwd -H sha512-pbkdf2
//
// Immutable.
type users struct {
	path     string
	byName   map[string]hash
	slowest  hash // the one that takes most time to check
	everyone bool // the path is allow_all
}

func (u *users) empty() bool { return len(u.byName) == 0 && !u.everyone }

// parseUsers parses a password file. It returns all valid users and joins a *LineError for each
// invalid line. If a user has several lines, the last one is in the result.
func parseUsers(path, text string) (*users, error) {
	u := &users{path: path, everyone: path == watched.AllowAll, byName: make(map[string]hash, strings.Count(text, "\n")+1)}
	var bad watched.BadLines
	for n, line := range watched.Lines(text) {
		name, h, f := parseUser(line)
		if f != nil {
			bad.Add(&watched.LineError{File: path, Line: n, Problem: f.problem, Remedy: f.remedy})
			continue
		}
		if first, twice := u.byName[name]; twice {
			bad.Add(&watched.LineError{File: path, Line: int(first.line), Problem: fmt.Sprintf("line %d has a different password for user %q", n, name), Remedy: "remove one of the lines"})
		}
		h.line = int32(n)
		u.byName[strings.Clone(name)] = h // a substring would keep the whole text in memory
		if h.Cost() > u.slowest.Cost() {
			u.slowest = h
		}
	}
	return u, bad.Err()
}

func parseUser(line string) (name string, h hash, f *syntaxError) {
	name, secret, found := strings.Cut(line, ":")
	if !found {
		return "", h, &syntaxError{"no colon between user name and password", "write lines with lunemq passwd"}
	}
	if err := CheckUser(name); err != nil {
		return "", h, &syntaxError{strings.TrimPrefix(err.Error(), "auth: "), "remove the line"}
	}
	if !strings.HasPrefix(secret, "$") {
		return "", h, &syntaxError{fmt.Sprintf("the password of user %q is not hashed, or the name has a colon", name), "convert clear text with `lunemq passwd -U FILE`"}
	}
	h, f = parseHash(secret)
	if f != nil {
		f.problem = fmt.Sprintf("user %q: %s", name, f.problem)
	}
	return name, h, f
}

// CheckUser returns an error for a name that a password file cannot have: an empty one, one with a
// colon or control character, and one that begins with #, a space or a byte order mark.
func CheckUser(name string) error {
	switch {
	case name == "":
		return errors.New("auth: the user name is empty")
	case strings.ContainsRune(name, ':'):
		return fmt.Errorf("auth: the user name %q has a colon", name)
	case strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return fmt.Errorf("auth: the user name %q has a control character", name)
	case strings.IndexAny(name, "# \ufeff") == 0:
		return fmt.Errorf("auth: the user name %q begins with a character that has a special meaning in the file", name)
	}
	return nil
}

// HashLine returns a line of a password file with its password hashed by HashPassword. It does not
// change empty lines, comments and hashed passwords. Errors do not contain the password.
func HashLine(line string, salt []byte) (string, error) {
	if watched.Ignored(line) {
		return line, nil
	}
	name, password, found := strings.Cut(line, ":")
	if !found {
		return "", errors.New("auth: no colon between user name and password")
	}
	if err := CheckUser(name); err != nil {
		return "", err
	}
	switch {
	case password == "":
		return "", fmt.Errorf("auth: user %q has an empty password", name)
	case pwhash.Is(password):
		if _, f := parseHash(strings.TrimRight(password, " \t")); f != nil {
			return "", fmt.Errorf("auth: user %q: %s", name, f.problem)
		}
		return line, nil
	}
	return name + ":" + HashPassword([]byte(password), salt), nil
}
