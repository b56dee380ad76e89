package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	aclfile "github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
)

// imported is the content of a file.
type imported struct {
	roles    map[string]*role
	groups   map[string]*group
	users    map[string]*user
	defaults func(*defaults) // may be nil
	// merge is nil if users are complete. Otherwise it adds what the file says about a user to a stored one, and reports
	// whether that replaces something.
	merge func(stored, given *user) (replaces bool)
	// ownedRoles is the prefix of stored roles that must not remain unless the file has them; "" = none.
	ownedRoles string

	path  string
	lines map[string]int // of users, groups and roles, by their key in the default mountpoint
	notes []conf.Problem // what is skipped, or has another meaning here
}

func newImported(path string) *imported {
	return &imported{roles: map[string]*role{}, groups: map[string]*group{}, users: map[string]*user{}, path: path, lines: map[string]int{}}
}

// maxNotes limits the notes about a file, and its errors.
const maxNotes = 1000

// maxNoteBytes limits the text of a note, since many of them can repeat one long name.
const maxNoteBytes = 600

// note adds a warning about a line, or with 0 about the file.
func (imp *imported) note(line int, format string, args ...any) {
	p := conf.Problem{File: imp.path, Severity: conf.Warning}
	switch {
	case len(imp.notes) > maxNotes:
		return
	case len(imp.notes) == maxNotes:
		p.Text = "further warnings are omitted"
	default:
		p.Line, p.Text = line, admin.Abbreviate(fmt.Sprintf(format, args...), maxNoteBytes)
	}
	imp.notes = append(imp.notes, p)
}

func (imp *imported) errorAt(line int, err error) error {
	return fmt.Errorf("%s:%d: %w", imp.path, line, err)
}

// errorOf adds the line of a user, group or role to an error, if it is known.
func (imp *imported) errorOf(k kind, name string, err error) error {
	if line := imp.lines[k.key("", name)]; line > 0 {
		return imp.errorAt(line, err)
	}
	return err
}

func (imp *imported) String() string {
	lines := []string{fmt.Sprintf("Imported %d users, %d groups and %d roles", len(imp.users), len(imp.groups), len(imp.roles))}
	for _, p := range imp.notes {
		lines = append(lines, p.String())
	}
	return strings.Join(lines, "\n")
}

func (imp *imported) conflict(k kind, name string) error {
	return imp.errorOf(k, name, fmt.Errorf("%w and differs from the file; nothing was imported; user import --replace overwrites it", &existsError{k, name}))
}

// deleteStale deletes the roles that remain of an earlier version of the file.
func (imp *imported) deleteStale(e editor, replace bool) error {
	if imp.ownedRoles == "" {
		return nil
	}
	stale := map[string]bool{}
	for name := range e.all(kindRole) {
		if !strings.HasPrefix(name, imp.ownedRoles) || imp.roles[name] != nil {
			continue
		}
		if !replace {
			return imp.conflict(kindRole, name)
		}
		if !e.memory.reserve(int64(2*entryBytes + len(name))) {
			return e.memory.err
		}
		stale[name] = true
		e.tx.Delete(kindRole.key(e.mountpoint, name))
	}
	if len(stale) > 0 {
		e.removeRoleRefs(imp.ownedRoles, stale)
	}
	return e.memory.err
}

// store adds the content to a directory. Unless replace is set, a stored record that differs is an error.
func (imp *imported) store(e editor, replace bool) error {
	differs := func(k kind, name, record string) bool {
		stored, err := e.get(k, name)
		return !replace && err == nil && stored != record
	}
	for _, name := range slices.Sorted(maps.Keys(imp.roles)) {
		imp.roles[name].sort()
		if differs(kindRole, name, encode(imp.roles[name])) {
			return imp.conflict(kindRole, name)
		}
		if err := e.putRole(name, imp.roles[name]); err != nil {
			return imp.errorOf(kindRole, name, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(imp.groups)) {
		if differs(kindGroup, name, encode(imp.groups[name])) {
			return imp.conflict(kindGroup, name)
		}
		if err := e.putGroup(name, imp.groups[name]); err != nil {
			return imp.errorOf(kindGroup, name, fmt.Errorf("group %q: %w", name, err))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(imp.users)) {
		u := new(*imp.users[name]) // the transaction may be repeated
		if record, err := e.get(kindUser, name); err == nil {
			stored := decodeUser(record)
			u.Generation, u.Inherits = stored.Generation, cmp.Or(u.Inherits, stored.Inherits)
			if !replace && u.provisional() && stored.Proof != 0 && !stored.provisional() {
				return imp.errorOf(kindUser, name, fmt.Errorf("%w with a strong hash, such as a login puts in place of the file's weak one, so the passwords cannot be compared; "+
					"nothing was imported; remove the user from the file, or overwrite the password with user import --replace", &existsError{kindUser, name}))
			}
			replaces := record != u.encode()
			if imp.merge != nil {
				replaces, u = imp.merge(stored, u), stored
			}
			if replaces && !replace {
				return imp.conflict(kindUser, name)
			}
		} else {
			u.Inherits = cmp.Or(u.Inherits, nameOnly)
		}
		if err := e.putUser(name, u); err != nil {
			return imp.errorOf(kindUser, name, fmt.Errorf("user %q: %w", name, err))
		}
	}
	if imp.defaults != nil {
		e.editDefaults(imp.defaults)
	}
	return imp.deleteStale(e, replace)
}

// Values of user.Inherits.
const (
	passwordFile = "passwd" // the login source of password files
	nameOnly     = "name"   // no login source: the user keeps only its sessions of another broker or an earlier version
)

func readPasswords(path, text string) (*imported, error) {
	hashes, err := passwd.Hashes(path, text)
	if err != nil {
		return nil, err
	}
	x := newImported(path)
	for number, line := range watched.Lines(text) {
		name, _, _ := strings.Cut(line, ":")
		x.lines[kindUser.key("", strings.TrimSpace(name))] = number
	}
	for name, hash := range hashes {
		if err := errors.Join(checkName(name), checkGivenHash(hash)); err != nil {
			return nil, x.errorOf(kindUser, name, fmt.Errorf("user %q: %w", name, err))
		}
		x.users[name] = &user{hash: hash, Inherits: passwordFile}
	}
	x.merge = func(stored, given *user) (replaces bool) {
		stored.Inherits = given.Inherits
		if stored.hash != given.hash {
			replaces, stored.credentials = stored.hash != "", given.credentials
		}
		return replaces
	}
	return x, nil
}

// The roles and the group that an ACL file becomes.
const (
	everyoneRole   = "acl-everyone"
	anonymousRole  = "acl-anonymous"
	userRolePrefix = "acl-user-"
)

func readACL(path, text string, mosquitto bool) (*imported, error) {
	lines, err := aclfile.Lines(path, text, mosquitto)
	if err != nil {
		return nil, err
	}
	x := newImported(path)
	var bad watched.BadLines
	for _, l := range lines {
		if err := checkLine(l); err != nil {
			bad.Add(&watched.LineError{File: path, Line: l.Number, Problem: err.Error(), Remedy: "change or remove the line"})
			continue
		}
		name := userRolePrefix + l.User
		switch {
		case l.Everyone:
			name = everyoneRole
		case l.User == "":
			name = anonymousRole
			x.groups[name] = &group{Roles: refsTo([]string{name})}
		default:
			x.users[l.User] = &user{Roles: refsTo([]string{name})}
		}
		if x.roles[name] == nil {
			x.roles[name], x.lines[kindRole.key("", name)] = new(role), l.Number
		}
		priority := 0
		if l.Deny { // not overriding: the lines of a user take precedence over patterns
			priority = 1
		}
		x.roles[name].Rules = append(x.roles[name].Rules, expand(l.Rule, priority)...)
	}
	x.merge = func(stored, given *user) bool { stored.Roles.add(given.Roles[0]); return false }
	x.defaults = func(d *defaults) {
		if x.roles[everyoneRole] != nil {
			d.Everyone.add(ref{everyoneRole, noPriority})
		}
		if x.groups[anonymousRole] != nil {
			d.AnonymousGroup = anonymousRole
		}
	}
	if mosquitto {
		x.note(0, "unlike Mosquitto's ACL file, roles permit a subscription only if a rule covers its whole filter")
	}
	return x, bad.Err()
}

// checkLine returns why a line of an ACL file cannot become a rule of a role.
func checkLine(l aclfile.Line) error {
	if l.User != "" {
		if err := checkName(userRolePrefix + l.User); err != nil {
			return fmt.Errorf("its user: %w", err)
		}
	}
	if l.Pattern {
		return checkRule(l.Rule)
	}
	for level := range strings.SplitSeq(l.Filter, "/") {
		if slices.Contains(acl.Placeholders[:], level) {
			return fmt.Errorf("the level %s is ordinary text here, but would be a placeholder in a role", level)
		}
	}
	return nil
}

func (p *plugin) importCommand() admin.Command {
	return admin.Command{Path: "user import", Changes: true, Run: p.runImport,
		Doc: "Import a password file, an ACL file, or the users of Mosquitto or EMQX\n\nIt also reads dynamic-security.json, EMQX's CSV and JSON files, and its acl.conf.\nThe file is imported as a whole, or not at all. Users and roles that it does not\nmention stay as they are.",
		Args: append([]admin.Arg{
			{Name: "source", Secret: true, Doc: "the content of the file; with @FILE lunemq-admin reads it"},
			{Name: "path", Doc: "instead of source, the path of a file that the broker reads; for files above 30 MB"},
			{Name: "type", Doc: "passwd, acl, mosquitto-acl, dynamic-security, emqx-users or emqx-acl; by default it is detected, and an ACL file has the meaning of acl.format"}}, emqxArgs...),
		Flags: []admin.Flag{{Name: "replace", Doc: "overwrite passwords, users, groups and roles that differ from the file"}},
		SocketOnly: func(c *admin.Call) string {
			if _, given := c.Args["path"]; given {
				return admin.NamesFiles(c)
			}
			return ""
		}}
}

func (p *plugin) runImport(ctx context.Context, c *admin.Call) (admin.Result, error) {
	text, hasText := c.Args["source"]
	path, hasPath := c.Args["path"]
	switch {
	case !p.running.Load():
		return nil, errOff
	case hasText == hasPath:
		return nil, fmt.Errorf("%w: user import needs either source=@FILE or path=", admin.ErrUsage)
	case hasText:
		path = "source"
	default:
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("path=: %w", err)
		}
		text = string(data)
	}
	fileType, given := c.Args["type"]
	if !given {
		fileType = detect(text, p.host.Load().ActiveConfig())
	}
	if err := admin.Reserve(ctx, importCost(fileType, text)); err != nil {
		return nil, fmt.Errorf("%w; nothing was imported", err)
	}
	var x *imported
	var err error
	switch fileType {
	case "passwd":
		x, err = readPasswords(path, text)
	case "acl", "mosquitto-acl":
		x, err = readACL(path, text, fileType != "acl")
	case "dynamic-security":
		x, err = readDynamicSecurity(path, text, false)
	case "emqx-users":
		x, err = readEMQXUsers(path, text, c)
	case "emqx-acl":
		x, err = readEMQXACL(path, text, limited(c.Arg("mountpoint")))
	default:
		return nil, usageError("type", fmt.Errorf("%q is not passwd, acl, mosquitto-acl, dynamic-security, emqx-users or emqx-acl", fileType))
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nnothing was imported; the file was read as type=%s", err, fileType)
	}
	return p.change(ctx, c, x.String(), func(e editor) error { return x.store(e, c.Bool("replace", false)) })
}

// The beginnings of EMQX's files.
var (
	emqxACLStart   = regexp.MustCompile(`^\x{feff}?(\s|%.*\n)*\{\s*(allow|deny)\b`)
	emqxUsersStart = regexp.MustCompile(`^\x{feff}?\s*(\[\s*[{\]]|[\w", ]*\buser_id\b[\w", ]*(\r?\n|$))`)
)

// detect returns the type of a file by its first line.
func detect(text string, cfg *conf.Result) string {
	if emqxACLStart.MatchString(text) {
		return "emqx-acl"
	} else if emqxUsersStart.MatchString(text) {
		return "emqx-users"
	}
	for _, line := range watched.Lines(text) {
		words := strings.Fields(line)
		switch format, _ := cfg.Get("acl.format"); {
		case len(words) == 0:
			continue
		case strings.HasPrefix(words[0], "{"):
			return "dynamic-security"
		case !slices.Contains([]string{"topic", "user", "pattern"}, words[0]) || strings.Contains(line, ":$"):
			return "passwd"
		case format.Value == "mosquitto":
			return "mosquitto-acl"
		}
		return "acl"
	}
	return "passwd"
}

const importRetry = 5 * time.Second

// startImport imports users.dynamic_security_file unless this or another node has done so.
func (p *plugin) startImport(ctx context.Context, host *broker.Host) {
	path := conf.Section[Config](host.Config()).File
	if _, done := host.Shared(pluginName).Get(keyImported); done || path == "" {
		return
	}
	tried := make(chan struct{})
	p.importing.Store(&tried)
	host.OnReady(ctx, func() {
		host.Go(func() {
			defer host.Alarms.Clear(AlarmImportFailed, path)
			err := p.importOnce(ctx, path)
			p.importing.CompareAndSwap(&tried, nil)
			close(tried)
			for ; err != nil && ctx.Err() == nil; err = p.importOnce(ctx, path) {
				host.Alarms.Raise(AlarmImportFailed, path, err.Error())
				select {
				case <-time.After(importRetry):
				case <-ctx.Done():
				}
			}
		})
	})
}

// awaitImport delays a login until the first attempt to import the file has ended. Many clients never try again after
// a refusal.
func (p *plugin) awaitImport(ctx context.Context) {
	if tried := p.importing.Load(); tried != nil {
		select {
		case <-*tried:
		case <-ctx.Done():
		case <-time.After(importRetry):
		}
	}
}

func (p *plugin) importOnce(ctx context.Context, path string) error {
	x, readErr := readDynamicSecurityFile(p.host.Load().ActiveConfig(), path)
	first := false
	_, err := p.update(ctx, "", func(e editor) error {
		_, done := e.tx.Get(keyImported)
		first = !done
		if done {
			return nil
		}
		if readErr != nil {
			return readErr
		}
		e.tx.Put(keyImported, path)
		return x.store(e, false)
	})
	if err == nil && first {
		p.host.Load().Log.Info("imported users.dynamic_security_file; later changes of the file are ignored", "file", path, "result", x.String())
	}
	return err
}

func replacesMosquitto(cfg *conf.Result) bool { return broker.Core(cfg).Compatibility == "mosquitto" }

func readDynamicSecurityFile(cfg *conf.Result, path string) (*imported, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return readDynamicSecurity(path, string(data), replacesMosquitto(cfg))
}

// examineFile reads users.dynamic_security_file, if it is set. The error is a *value.SettingError.
func examineFile(cfg *conf.Result) (notes []conf.Problem, missing bool, err error) {
	path := conf.Section[Config](cfg).File
	if path == "" {
		return nil, false, nil
	}
	x, err := readDynamicSecurityFile(cfg, path)
	if err != nil {
		return nil, errors.Is(err, fs.ErrNotExist), &value.SettingError{Setting: "users.dynamic_security_file", Err: err}
	}
	return x.notes, false, nil
}

// checkBeforeImport keeps a configuration of Mosquitto from running without the restrictions in its file. A missing file
// is left to the alarm, since another node may have imported it.
func checkBeforeImport(host *broker.Host) error {
	if _, done := host.Shared(pluginName).Get(keyImported); done || !replacesMosquitto(host.Config()) {
		return nil
	}
	if _, missing, err := examineFile(host.Config()); !missing {
		return err
	}
	return nil
}

// hasRun reports whether a broker has used data_dir, and so may have imported the file.
func hasRun(cfg *conf.Result) bool {
	_, err := os.Stat(filepath.Join(broker.Core(cfg).DataDir, datadir.LockFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Check implements broker.Checker.
func (*plugin) Check(cfg *conf.Result) []error {
	if _, missing, err := examineFile(cfg); err != nil && !(missing && hasRun(cfg)) {
		return []error{err}
	}
	return nil
}

// Warnings implements broker.Warner.
func (*plugin) Warnings(cfg *conf.Result) []conf.Problem {
	notes, missing, err := examineFile(cfg)
	if missing && hasRun(cfg) {
		for _, p := range cfg.Explain(err) {
			p.Severity, p.Remedy = conf.Warning, "remove the setting if the file has been imported"
			notes = append(notes, p)
		}
	}
	return notes
}
