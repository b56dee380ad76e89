package conf

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/lunemq/lunemq/conf/mosquitto"
)

// imageHome is the working directory of VerneMQ's container image.
const imageHome = "/vernemq"

// imageLinks has the symbolic links of that image, by their targets in imageHome. A file may be mounted through either.
var imageLinks = map[string]string{"etc": "/etc/vernemq", "data": "/var/lib/vernemq", "log": "/var/log/vernemq"}

// defaultPaths has the files that VerneMQ uses if no setting names another one, relative to imageHome.
var defaultPaths = []struct{ key, path string }{
	{"acl.acl_file", "etc/vmq.acl"},
	{"passwd.password_file", "etc/vmq.passwd"},
	{"script.script_dir", "share/lua"},
	{"script.auth_cockroachdb.script", "share/lua/auth/cockroachdb.lua"},
	{"script.auth_mongodb.script", "share/lua/auth/mongodb.lua"},
	{"script.auth_mysql.script", "share/lua/auth/mysql.lua"},
	{"script.auth_mysql2.script", "share/lua/auth/mysql2.lua"},
	{"script.auth_postgres.script", "share/lua/auth/postgres.lua"},
	{"script.auth_redis.script", "share/lua/auth/redis.lua"},
}

// vernemqFiles finds the files that VerneMQ reads although no setting names them. Used by one call of Load.
//
// Source: vernemq/docker-vernemq: Dockerfile, bin/vernemq.sh and the Helm chart.
type vernemqFiles struct {
	Sources
	schema   *Schema
	read     func(path string) ([]byte, error)
	problems []Problem
}

// merge returns the entries of the configuration file, of VerneMQ's files and of the variables, in ascending priority.
func (v *vernemqFiles) merge(main, env []Entry) []Entry {
	switch {
	case v.File == "" || v.ReadFile != nil:
	case v.hasImageVariables() || exists(v.Root+imageHome) || v.find("etc/vernemq.conf.local") != "":
		return v.mergeImage(main, env)
	case v.fromVerneMQ():
		return v.withDefaults(slices.Concat(main, env), v.besideFile)
	}
	return slices.Concat(main, env)
}

// exists is also true if that cannot be told, so that an unreadable ACL file is an error.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

// places returns where a path relative to imageHome may be mounted.
func (v *vernemqFiles) places(path string) []string {
	list := []string{filepath.Join(v.Root+imageHome, path)}
	if dir, rest, _ := strings.Cut(path, "/"); imageLinks[dir] != "" {
		list = append(list, filepath.Join(v.Root+imageLinks[dir], rest))
	}
	return list
}

// find returns the first of places that exists, or "".
func (v *vernemqFiles) find(path string) string {
	for _, place := range v.places(path) {
		if exists(place) {
			return place
		}
	}
	return ""
}

// besideFile is like find for the directory of a vernemq.conf that was named on the command line.
func (v *vernemqFiles) besideFile(path string) string {
	name, inEtc := strings.CutPrefix(path, "etc/")
	if path = filepath.Join(filepath.Dir(v.File), name); inEtc && filepath.Base(v.File) == "vernemq.conf" && exists(path) {
		return path
	}
	return ""
}

func (v *vernemqFiles) report(at Origin, s Severity, text, remedy string) {
	v.problems = append(v.problems, Problem{Severity: s, Text: text, Remedy: remedy}.at(at))
}

func wholeFile(path string) Origin { return Origin{Kind: FromFile, File: path} }

// implied returns the entry that follows from the existence of a file, or none if the program lacks the setting.
func (v *vernemqFiles) implied(file, key, value string) []Entry {
	if len(v.schema.find(key)) == 0 {
		return nil
	}
	return []Entry{{Key: key, Value: value, Origin: wholeFile(file), literal: true}}
}

// last returns the entry that decides a setting.
func (v *vernemqFiles) last(entries []Entry, key string) (Entry, bool) {
	key = v.schema.canonical(key)
	for _, e := range slices.Backward(entries) {
		if v.schema.canonical(e.Key) == key {
			return e, true
		}
	}
	return Entry{}, false
}

// withDefaults adds the defaultPaths that exist.
func (v *vernemqFiles) withDefaults(entries []Entry, find func(string) string) []Entry {
	for _, d := range defaultPaths {
		path := find(d.path)
		if path == "" {
			continue
		}
		if e, set := v.last(entries, d.key); !set {
			entries = append(v.implied(path, d.key, path), entries...)
		} else if filepath.Base(e.Value) != filepath.Base(path) {
			v.report(e.Origin, Warning, fmt.Sprintf("%s is not read, because %s is set", path, e.Key), "remove one of them")
		}
	}
	if path := find("etc/advanced.config"); path != "" {
		v.report(wholeFile(path), Error, "Erlang terms cannot be read, and this file may restrict clients", "write its content as settings, and remove it")
	}
	return entries
}

// defaultACL is the default of acl.acl_file. In our image it matches allTopics.
const defaultACL = "/etc/lunemq/lunemq.acl"

var allTopics = regexp.MustCompile(`(?m)^topic #\s*$`)

// checkACL reports the files from which VerneMQ may have taken its ACL and that are not read, unless a setting chooses the
// ACL file. They are not applied instead, because those of an installed VerneMQ may permit more than ours.
func (v *vernemqFiles) checkACL(entries []Entry) {
	const key, remedy = "acl.acl_file", "set acl.acl_file to the ACL file that should apply"
	if v.File == "" || v.ReadFile != nil || len(v.schema.find(key)) == 0 {
		return
	}
	used, set := v.last(entries, key)
	if plugin, _ := v.last(entries, "plugins.acl"); plugin.Value == "off" || set && used.Origin != wholeFile(used.Value) {
		return
	}
	active := cmp.Or(used.Value, v.Root+defaultACL)
	rules, _ := v.read(active) // the plugin reports the error
	paths := v.places("etc/vmq.acl")
	if beside := filepath.Join(filepath.Dir(v.File), "vmq.acl"); !slices.Contains(paths, beside) {
		paths = append(paths, beside)
	}
	if dir := v.replacedEtc(); dir != "" && !slices.ContainsFunc(paths, exists) && allTopics.Match(rules) {
		v.report(wholeFile(dir), Error, "the directory has no vmq.acl, without which VerneMQ's ACL permits nothing, but "+active+" permits all topics",
			"add a vmq.acl, which may be empty, or set acl.acl_file")
	}
	if !set && !v.fromVerneMQ() {
		paths = append(paths, v.places("etc/vernemq.conf")...)
	}
	for _, path := range paths {
		if !exists(path) || slices.ContainsFunc(entries, func(e Entry) bool { return e.Origin.File == path }) {
			continue
		}
		switch other, err := v.read(path); {
		case err == nil && bytes.Equal(other, rules):
		case set:
			v.report(wholeFile(path), Error, "the file differs from "+active+", and VerneMQ may have used either", remedy)
		case allTopics.Match(rules):
			v.report(wholeFile(path), Error, "this file of VerneMQ is not read, and "+active+" permits all topics", remedy)
		default:
			v.report(wholeFile(path), Warning, "this file of VerneMQ is not read; the ACL file is "+active, remedy)
		}
	}
}

// replacedEtc returns the directory that seems to replace VerneMQ's etc as a whole, and so hides its shipped vmq.acl, or "".
// It is a mount point, or has a vernemq.conf that is not one.
func (v *vernemqFiles) replacedEtc() string {
	for _, dir := range v.places("etc") {
		file := filepath.Join(dir, "vernemq.conf")
		if exists(dir) && (v.isMountPoint(dir) || exists(file) && !v.isMountPoint(file)) {
			return dir
		}
	}
	return ""
}

// isMountPoint is false if that cannot be told.
//
// Source: proc_pid_mountinfo(5).
func (v *vernemqFiles) isMountPoint(path string) bool {
	mounts, _ := v.read(v.Root + "/proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		if fields := strings.Fields(line); len(fields) > 4 && v.Root+fields[4] == path {
			return true
		}
	}
	return false
}

func (v *vernemqFiles) mergeImage(main, env []Entry) []Entry {
	var mounted []Entry
	if local := v.find("etc/vernemq.conf.local"); local != "" { // it replaces all that the start script would write
		mounted, main = v.readConf(local, main), slices.DeleteFunc(main, v.isImageListener)
		env = slices.DeleteFunc(env, func(e Entry) bool {
			ignored := isImageVariable(e.Origin.Name) && e.Key != "nodename"
			if ignored {
				v.report(e.Origin, Warning, "the variable is ignored because "+local+" exists, as in VerneMQ's image", "move the setting into that file")
			}
			return ignored
		})
	} else if path := v.find("etc/vernemq.conf"); path != "" {
		mounted = v.readConf(path, main)
		for _, key := range []string{"listener.tcp.default", "listener.ws.default", "listener.http.metrics", "log.console"} {
			if e, set := v.last(mounted, key); set {
				v.report(e.Origin, Warning, key+" applies; VerneMQ's image replaces it if it can write this file", "remove the line to get the image's value")
			}
		}
	}
	for _, pattern := range v.places("etc/conf.d/*.conf") {
		paths, _ := filepath.Glob(pattern) // the pattern is valid
		for _, path := range paths {
			more := v.readConf(path, slices.Concat(main, mounted))
			v.refuseConflicts(more, env)
			mounted = append(mounted, more...)
		}
	}
	entries := slices.Concat(main, mounted, env)
	for i := range entries {
		v.resolvePath(&entries[i])
	}
	if len(mounted) > 0 {
		entries = append(v.implied(mounted[0].Origin.File, CompatibilitySetting, "vernemq"), entries...)
	}
	v.adjustListeners(entries)
	v.reportUnread()
	return v.withVolumes(v.withDefaults(entries, func(path string) string { return cmp.Or(v.besideFile(path), v.find(path)) }))
}

// readConf returns the entries of a file, unless they are among those read before.
func (v *vernemqFiles) readConf(path string, before []Entry) []Entry {
	if slices.ContainsFunc(before, func(e Entry) bool { return e.Origin.File == path }) {
		return nil
	}
	text, err := v.read(path)
	if err != nil {
		v.report(wholeFile(path), Error, err.Error(), "make the file readable, or remove it")
	}
	entries, problems := (&reader{read: v.read}).parse(path, bytes.ReplaceAll(text, []byte("###IPADDRESS###"), []byte(v.address())))
	v.problems = append(v.problems, problems...)
	return entries
}

// refuseConflicts reports the settings of conf.d that a variable of the image contradicts.
func (v *vernemqFiles) refuseConflicts(file, env []Entry) {
	for _, e := range env {
		if other, set := v.last(file, e.Key); set && other.Value != e.Value && isImageVariable(e.Origin.Name) {
			v.report(other.Origin, Error, e.Origin.Name+" gives "+other.Key+" another value, and VerneMQ may have used either", "remove one of them")
		}
	}
}

// resolvePath finds a file that is named relative to imageHome, or through one of imageLinks.
func (v *vernemqFiles) resolvePath(e *Entry) {
	namesFile := strings.HasSuffix(e.Key, "file") || strings.HasSuffix(e.Key, "script_dir") || strings.HasSuffix(e.Key, ".script")
	if !namesFile || e.Value == "" || exists(e.Value) {
		return
	}
	path := strings.TrimPrefix(filepath.Clean(e.Value), imageHome+"/")
	for dir, link := range imageLinks {
		if rest, linked := strings.CutPrefix(path, link+"/"); linked {
			path = dir + "/" + rest
		}
	}
	if filepath.IsLocal(path) {
		e.Value = cmp.Or(v.find(path), e.Value)
	}
}

// isImageListener reports whether an entry is one of the listeners in the configuration file of our own image.
func (v *vernemqFiles) isImageListener(e Entry) bool {
	return e.Origin.File == v.File && filepath.Base(v.File) == "lunemq.conf" &&
		slices.Contains([]string{"listener.tcp.default", "listener.ws.default", "listener.http.default"}, e.Key)
}

// adjustListeners gives the image's listeners the name and the address that they have in VerneMQ's, where other settings
// depend on that. For example, the Helm chart adds a listener on 127.0.0.1:1883.
func (v *vernemqFiles) adjustListeners(entries []Entry) {
	const metrics = "listener.http.metrics"
	for i, e := range entries {
		if !v.isImageListener(e) {
			continue
		}
		for _, other := range entries {
			if e.Key == "listener.http.default" && strings.HasPrefix(other.Key+".", metrics+".") {
				entries[i].Key = metrics
			}
			if strings.HasPrefix(other.Key, "listener.") && other.Value == "127.0.0.1"+e.Value {
				entries[i].Value = v.address() + e.Value
			}
		}
	}
}

func (v *vernemqFiles) variable(name string) string {
	for _, kv := range v.Env {
		if value, found := strings.CutPrefix(kv, name+"="); found {
			return value
		}
	}
	return ""
}

// address returns the IPv4 address of the container.
func (v *vernemqFiles) address() string {
	if given := v.variable("DOCKER_IP_ADDRESS"); given != "" {
		return given
	}
	of := mosquitto.System(v.read).Addresses
	for _, a := range slices.Concat(of(cmp.Or(v.variable("DOCKER_NET_INTERFACE"), "eth0")), of("")) {
		if a.Is4() && !a.IsLoopback() {
			return a.String()
		}
	}
	return "127.0.0.1"
}

// reportUnread warns about what else VerneMQ's image would use.
func (v *vernemqFiles) reportUnread() {
	if path := v.find("etc/vm.args"); path != "" {
		v.report(wholeFile(path), Warning, "the file is not read: there is no Erlang VM", "set nodename instead of -name; a cluster needs its own settings")
	}
	if v.variable("API_KEY") != "" {
		v.report(Origin{Kind: FromEnv, Name: "API_KEY"}, Warning, "the variable creates no API key here", "run lunemq-admin api-key add once")
	}
}

// withVolumes puts the data and the log file on VerneMQ's volumes. Data that are in the default data_dir stay there.
func (v *vernemqFiles) withVolumes(entries []Entry) []Entry {
	if dir := v.find("log"); dir != "" {
		entries = append(v.implied(dir, "log.console.file", filepath.Join(dir, "console.log")), entries...)
	}
	dir := v.find("data")
	if _, set := v.last(entries, "data_dir"); set || dir == "" {
		return entries
	}
	own, usual := filepath.Join(dir, "lunemq"), v.Root+v.schema.dataDir(nil)
	if used, _ := os.ReadDir(usual); len(used) > 0 && !exists(own) {
		v.report(wholeFile(dir), Warning, "the volume is not used, because "+usual+" is not empty", "set data_dir to choose")
		return entries
	}
	v.report(wholeFile(dir), Warning, "data_dir is "+own+"; VerneMQ's own sessions and retained messages are not read", "set data_dir to confirm")
	return append(v.implied(dir, "data_dir", own), entries...)
}
