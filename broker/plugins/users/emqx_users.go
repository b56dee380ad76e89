package users

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
)

const superuserRole = "emqx-superuser"

// emqxArgs are the settings of EMQX's authenticator, which its files do not contain.
var emqxArgs = []admin.Arg{
	{Name: "algorithm", Doc: "for EMQX's users: plain, md5, sha, sha256, sha512, bcrypt or pbkdf2"},
	{Name: "salt-position", Doc: "for EMQX's users with a salt: prefix, suffix or disable"},
	{Name: "mac", Doc: "for pbkdf2: EMQX's mac_fun, such as sha256"},
	{Name: "iterations", Doc: "for pbkdf2: their number"},
	{Name: "user-id-type", Doc: "for EMQX's users: username (default) or clientid"},
}

// emqxUsers reads the CSV or JSON file with which EMQX 5 imports users.
//
// Source: EMQX's manual, "Use HTTP API to Manage User Data".
type emqxUsers struct {
	*imported
	hashing    pwhash.EMQX
	byClientID bool
}

func readEMQXUsers(path, text string, c *admin.Call) (*imported, error) {
	x := emqxUsers{newImported(path), pwhash.EMQX{Algorithm: c.Arg("algorithm"), SaltPosition: c.Arg("salt-position"), MAC: c.Arg("mac")},
		c.Arg("user-id-type") == "clientid"}
	x.hashing.Iterations, _ = strconv.Atoi(c.Arg("iterations")) // Validate refuses 0
	if x.byClientID {
		x.note(0, "unlike in EMQX, each client must send its client identifier as the user name too")
	} else if cmp.Or(c.Arg("user-id-type"), "username") != "username" {
		return nil, usageError("user-id-type", errors.New("want username or clientid"))
	}
	x.merge = mergeEMQXUser
	text = strings.TrimPrefix(text, "\ufeff")
	if strings.HasPrefix(strings.TrimSpace(text), "[") {
		return x.imported, x.readJSON(text)
	}
	return x.imported, x.readCSV(text)
}

func mergeEMQXUser(stored, given *user) (replaces bool) {
	if stored.hash != given.hash {
		replaces, stored.credentials = stored.hash != "", given.credentials
	}
	if given.ClientID != "" && given.ClientID != stored.ClientID {
		replaces, stored.ClientID = replaces || stored.ClientID != "", given.ClientID
	}
	if len(given.Roles) == 0 {
		return stored.Roles.remove(superuserRole) || replaces
	}
	stored.Roles.add(given.Roles...)
	return replaces
}

func (x emqxUsers) readJSON(text string) error {
	parsed, err := parseJSON(x.path, text)
	if err != nil {
		return err
	}
	list, _ := parsed.([]any)
	line := 1
	for i, element := range list {
		o, ok := newObject(element)
		line = max(line, o.line())
		if !ok {
			return x.errorAt(line, fmt.Errorf("entry %d is not an object", i+1))
		}
		err := x.add(line, func(name string) string {
			v := o.members[name]
			if v == nil {
				return ""
			} else if name == "is_superuser" {
				return fmt.Sprint(v)
			}
			return o.text(name)
		})
		err = cmp.Or(*o.err, err)
		if err != nil {
			return x.errorAt(line, err)
		}
	}
	return nil
}

func (x emqxUsers) readCSV(text string) error {
	r := csv.NewReader(strings.NewReader(text))
	r.TrimLeadingSpace = true
	for header := []string(nil); ; {
		record, err := r.Read()
		if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			return x.errorAt(bad.StartLine, bad.Err)
		} else if err == io.EOF {
			return nil
		}
		for i := range record {
			record[i] = strings.TrimSpace(record[i])
		}
		line, _ := r.FieldPos(0)
		if header == nil {
			if header = record; !slices.Contains(header, "user_id") {
				return x.errorAt(line, errors.New("want a header with the column user_id"))
			}
			continue
		}
		if err := x.add(line, func(name string) string {
			if i := slices.Index(header, name); i >= 0 {
				return record[i]
			}
			return ""
		}); err != nil {
			return x.errorAt(line, err)
		}
	}
}

// add adds one user. field returns "" for a field that is absent.
func (x emqxUsers) add(line int, field func(name string) string) error {
	name := field("user_id")
	if err := checkName(name); err != nil {
		return fmt.Errorf("user_id: %w", err)
	}
	if x.users[name] != nil {
		return fmt.Errorf("user %q is also in line %d", name, x.lines[kindUser.key("", name)])
	}
	hash, err := x.hash(name, field)
	if err != nil {
		return fmt.Errorf("user %q: %w", name, err)
	}
	u := &user{hash: hash, Proof: ownProof(rand.Uint64())}
	if x.byClientID {
		u.ClientID = name
	}
	switch field("is_superuser") {
	case "true":
		u.Roles = refs{{superuserRole, maxPriority}}
		x.roles[superuserRole] = &role{Rules: slices.Concat(expand(acl.Rule{Filter: "#", Read: true, Write: true}, 0),
			expand(acl.Rule{Filter: "$SYS/#", Read: true}, 0))}
	case "false", "0", "":
	default:
		x.note(line, "is_superuser is neither true nor false; %q is not a superuser", name)
	}
	x.users[name], x.lines[kindUser.key("", name)] = u, line
	return nil
}

func (x emqxUsers) hash(name string, field func(name string) string) (string, error) {
	hashing, given, salt := x.hashing, field("password_hash"), field("salt")
	if given == "" {
		hashing, given, salt = pwhash.EMQX{Algorithm: "plain"}, field("password"), ""
	}
	if given == "" {
		return "", errors.New("it has neither password_hash nor password")
	}
	if salt == "" {
		hashing.SaltPosition = cmp.Or(hashing.SaltPosition, "disable")
	}
	if err := hashing.Validate(); err != nil {
		return "", fmt.Errorf("%w; add the values of EMQX's password_hash_algorithm to the command", err)
	}
	hash, err := hashing.Convert(name, given, salt)
	if err != nil {
		return "", err
	}
	return hash, checkGivenHash(hash)
}
