package users

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"iter"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
)

// records is a shared.View or a *shared.Tx.
type records interface {
	Get(key string) (string, bool)
	Scan(prefix string) iter.Seq2[string, string]
	From(key string) iter.Seq2[string, string]
}

// directory reads the users, groups and roles of one mountpoint. The caller owns the values that it returns.
type directory struct {
	records    records
	mountpoint string
	memory     *workMemory
}

// missingError is about a user, group or role that does not exist.
type missingError struct {
	kind kind
	name string
}

func (e *missingError) Error() string {
	return fmt.Sprintf("%s %q does not exist; %[1]s add creates it", e.kind, e.name)
}

func (*missingError) Unwrap() error { return admin.ErrNotFound }

// existsError is about a name that is taken.
type existsError missingError

func (e *existsError) Error() string { return fmt.Sprintf("%s %q already exists", e.kind, e.name) }

func (d directory) get(k kind, name string) (string, error) {
	record, ok := d.records.Get(k.key(d.mountpoint, name))
	if !ok {
		return "", &missingError{k, name}
	}
	return record, nil
}

// load is get for a record that will be decoded.
func (d directory) load(k kind, name string) (string, error) {
	record, err := d.get(k, name)
	if !d.memory.mayDecode(record) {
		return "", d.memory.err
	}
	return record, err
}

// absent returns an error if the name is taken.
func (d directory) absent(k kind, name string) error {
	if _, err := d.get(k, name); err == nil {
		return &existsError{k, name}
	}
	return nil
}

// exist returns an error unless all names exist.
func (d directory) exist(k kind, names ...string) error {
	for _, name := range names {
		if _, err := d.get(k, name); err != nil {
			return err
		}
	}
	return nil
}

func (d directory) user(name string) (*user, error) {
	record, err := d.load(kindUser, name)
	return decodeUser(record), err
}

func (d directory) group(name string) (*group, error) {
	record, err := d.load(kindGroup, name)
	return decode[group](record), err
}

func (d directory) role(name string) (*role, error) {
	record, err := d.load(kindRole, name)
	return decode[role](record), err
}

func (d directory) defaults() *defaults {
	record, _ := d.load(kindDefaults, "")
	return decode[defaults](record)
}

// all yields names and records, ordered by name.
func (d directory) all(k kind) iter.Seq2[string, string] { return d.after(k, "") }

// after is like all for the names that follow a name. It does not visit the earlier ones.
func (d directory) after(k kind, name string) iter.Seq2[string, string] {
	prefix := k.key(d.mountpoint, "")
	return func(yield func(string, string) bool) {
		list := d.records.Scan(prefix) // a transaction then depends on no other mountpoint
		if name != "" {
			list = d.records.From(prefix + name + "\x00")
		}
		for key, record := range list {
			if !strings.HasPrefix(key, prefix) || !yield(key[len(prefix):], record) {
				return
			}
		}
	}
}

// mentioning yields the users that may refer to a name with a prefix. It does not decode the others, of which there can
// be millions.
func (d directory) mentioning(prefix string) iter.Seq2[string, *user] {
	quoted := strings.TrimSuffix(encode(prefix), `"`)
	return func(yield func(string, *user) bool) {
		for username, record := range d.all(kindUser) {
			if strings.Contains(record, quoted) && (!d.memory.mayDecode(record) || !yield(username, decodeUser(record))) {
				return
			}
		}
	}
}

// members returns the names of the users of each group, in order.
func (d directory) members() map[string][]string {
	members := map[string][]string{}
	for name, u := range d.mentioning("groups") { // the name of the field
		for _, g := range u.Groups {
			bytes := 32 // a string in a list that grows
			if members[g.Name] == nil {
				bytes += entryBytes + len(g.Name)
			}
			if d.memory.reserve(int64(bytes)) {
				members[g.Name] = append(members[g.Name], name)
			}
		}
	}
	return members
}

// memberCounts returns the number of users of each group. It decodes each combination of groups only once.
func (d directory) memberCounts() map[string]int {
	combinations := map[string]int{}
	for _, record := range d.all(kindUser) {
		if i := strings.Index(record, `"groups":[`); i >= 0 { // within a JSON string the quotes would be escaped
			if fields := record[i:]; combinations[fields] > 0 || d.memory.reserve(entryBytes) {
				combinations[fields]++
			}
		}
	}
	counts := map[string]int{}
	for fields, users := range combinations {
		for _, g := range decode[user]("{" + fields).Groups {
			if counts[g.Name] > 0 || d.memory.reserve(int64(entryBytes+len(g.Name))) {
				counts[g.Name] += users
			}
		}
	}
	return counts
}

// editor changes a directory in a transaction, which is discarded after an error. No record refers to one that does
// not exist.
type editor struct {
	directory
	tx *shared.Tx
}

// put stores a record, unless e.memory fails. The transaction keeps each version that it writes.
func (e editor) put(k kind, name, record string) {
	if key := k.key(e.mountpoint, name); e.memory.reserve(int64(entryBytes + len(key) + len(record))) {
		e.tx.Put(key, record)
	}
}

// firstGeneration is user.Generation until a user of the mountpoint is deleted.
const firstGeneration = 1

// generationKey is the key of user.Generation for new users. Each deletion of a user makes it another random number.
func (d directory) generationKey() string { return keyGeneration + " " + d.mountpoint }

// dropDangling removes references to records that do not exist, which files of earlier versions may have.
func (d directory) dropDangling(k kind, l *refs) {
	*l = slices.DeleteFunc(*l, func(r ref) bool { return d.exist(k, r.Name) != nil })
}

func (e editor) putUser(name string, u *user) error {
	if err := cmp.Or(e.checkRefs(kindRole, u.Roles, func() refs { stored, _ := e.user(name); return stored.Roles }),
		e.checkRefs(kindGroup, u.Groups, func() refs { stored, _ := e.user(name); return stored.Groups })); err != nil {
		return err
	}
	if err := e.exist(kindRole, u.Roles.names()...); err != nil {
		return err
	}
	if err := e.exist(kindGroup, u.Groups.names()...); err != nil {
		return err
	}
	if _, ok := e.tx.Get(keySecret); !ok && u.scram != "" {
		e.tx.Put(keySecret, rand.Text())
	}
	if record, err := e.get(kindUser, name); err != nil {
		text, ok := e.tx.Get(e.generationKey())
		if !ok {
			text, _ = e.tx.Get(keyGeneration)
		}
		n, _ := strconv.ParseUint(text, 10, 32) // 0 before the first deletion
		u.Generation = max(firstGeneration, uint32(n))
	} else if !hasPassword(record) && u.hash != "" { // until now the record gave roles to a user of the password file
		u.Inherits = passwordFile
	}
	record := u.encode()
	if err := e.checkUserSize(name, record); err != nil {
		return err
	}
	e.put(kindUser, name, record)
	return e.memory.err
}

func (e editor) putGroup(name string, g *group) error {
	if err := e.checkRefs(kindRole, g.Roles, func() refs { stored, _ := e.group(name); return stored.Roles }); err != nil {
		return err
	}
	if err := e.exist(kindRole, g.Roles.names()...); err != nil {
		return err
	}
	e.put(kindGroup, name, encode(g))
	return e.memory.err
}

func (e editor) putRole(name string, r *role) error {
	if err := e.checkShapes(name, r); err != nil {
		return err
	}
	r.sort()
	e.put(kindRole, name, encode(r))
	return e.memory.err
}

// editUser stores what edit makes of an existing user.
func (e editor) editUser(name string, edit func(*user) error) error {
	u, err := e.user(name)
	if err == nil {
		e.dropDangling(kindRole, &u.Roles)
		e.dropDangling(kindGroup, &u.Groups)
		err = edit(u)
	}
	if err != nil {
		return err
	}
	return e.putUser(name, u)
}

func (e editor) editGroup(name string, edit func(*group) error) error {
	g, err := e.group(name)
	if err == nil {
		e.dropDangling(kindRole, &g.Roles)
		err = edit(g)
	}
	if err != nil {
		return err
	}
	return e.putGroup(name, g)
}

func (e editor) editRole(name string, edit func(*role) error) error {
	r, err := e.role(name)
	if err == nil {
		err = edit(r)
	}
	if err == nil {
		err = e.putRole(name, r)
	}
	return err
}

func (e editor) editDefaults(edit func(*defaults)) {
	d := e.defaults()
	edit(d)
	if record := encode(d); record != encode(defaults{}) {
		e.put(kindDefaults, "", record)
	} else {
		e.tx.Delete(kindDefaults.key(e.mountpoint, ""))
	}
}

// delete deletes a user, group or role, and the references to it.
func (e editor) delete(k kind, name string) error {
	if err := e.exist(k, name); err != nil {
		return err
	}
	e.tx.Delete(k.key(e.mountpoint, name))
	switch k {
	case kindUser:
		e.tx.Put(e.generationKey(), fmt.Sprint(2+mathrand.Uint32N(math.MaxUint32-1)))
	case kindGroup:
		e.removeMembers(name)
		e.editDefaults(func(d *defaults) {
			if d.AnonymousGroup == name {
				d.AnonymousGroup = ""
			}
		})
	case kindRole:
		e.removeRoleRefs(name, map[string]bool{name: true})
	}
	return e.memory.err
}

// removeRoleRefs removes the references to roles whose names share a prefix. It writes each record once.
func (e editor) removeRoleRefs(prefix string, names map[string]bool) {
	remove := func(l *refs) bool {
		before := len(*l)
		*l = slices.DeleteFunc(*l, func(r ref) bool { return names[r.Name] })
		return len(*l) < before
	}
	for name, u := range e.mentioning(prefix) {
		if remove(&u.Roles) {
			e.put(kindUser, name, u.encode())
		}
	}
	quoted := `"name":` + strings.TrimSuffix(encode(prefix), `"`)
	for name, record := range e.all(kindGroup) {
		if !strings.Contains(record, quoted) || !e.memory.mayDecode(record) {
			continue
		}
		if g := decode[group](record); remove(&g.Roles) {
			e.put(kindGroup, name, encode(g))
		}
	}
	e.editDefaults(func(d *defaults) { remove(&d.Everyone) })
}

func (e editor) removeMembers(group string) {
	for username, u := range e.mentioning(group) {
		if u.Groups.remove(group) {
			e.put(kindUser, username, u.encode())
		}
	}
}
