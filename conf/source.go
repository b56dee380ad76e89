package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// RuntimeFile is the name of the file in the data directory with the values that commands have set
// permanently.
const RuntimeFile = "runtime.conf"

// Sources has the sources of values. Later ones override earlier ones: defaults, File, Env, the
// runtime file, Set, RunTime. Immutable after it was passed to Load.
type Sources struct {
	File    string   // path of the configuration file, which must exist and may be Mosquitto's; "" = none
	Env     []string // in the form of os.Environ
	Set     []string // KEY=VALUE of each --set, in order
	RunTime []string // KEY=VALUE of each command set, in order; see Result.Set

	// ReadFile reads File and DATA_DIR/runtime.conf. nil = os.ReadFile; only then are VerneMQ's default paths searched.
	ReadFile func(path string) ([]byte, error)
	// Root is the directory that has the paths of VerneMQ's container image, such as /vernemq/etc. "" = /.
	Root string
}

// OriginKind is the kind of a source.
type OriginKind uint8

// The sources. Later ones override earlier ones.
const (
	FromDefault OriginKind = iota
	FromFile
	FromEnv
	FromRuntimeFile
	FromSetFlag
	FromSet
)

// Origin is the position where a value was written. Immutable.
type Origin struct {
	Kind OriginKind
	File string // path, for FromFile and FromRuntimeFile
	Line int    // from 1, for the same sources
	Name string // variable (FromEnv), key (FromSetFlag, FromSet), or the broker whose default it is (FromDefault)
	// ValueFile is the path of FILE if the value was $(<FILE).
	ValueFile string
}

// String returns "default", "default of VerneMQ", "FILE:LINE", "env NAME", "--set" or "set".
func (o Origin) String() string {
	switch o.Kind {
	case FromFile, FromRuntimeFile:
		if o.Line == 0 { // implied by a configuration of Mosquitto, or by a file of VerneMQ
			return o.File
		}
		return fmt.Sprintf("%s:%d", o.File, o.Line)
	case FromEnv:
		return "env " + o.Name
	case FromSetFlag:
		return "--set"
	case FromSet:
		return "set"
	}
	if o.Name != "" {
		return "default of " + o.Name
	}
	return "default"
}

// place returns the File of a Problem. Outside of files it includes the name of the variable or
// key, because there is no line number.
func (o Origin) place() string {
	switch o.Kind {
	case FromFile, FromRuntimeFile:
		return o.File
	case FromSetFlag, FromSet:
		return o.String() + " " + o.Name
	}
	return o.String()
}

// collect reads all sources except the defaults, in ascending priority.
func (src Sources) collect(s *Schema) ([]Entry, []Problem, error) {
	read := src.ReadFile
	if read == nil {
		read = os.ReadFile
	}
	var entries []Entry
	var problems []Problem
	if src.File != "" {
		var err error
		if entries, problems, err = readMain(read, src.File); err != nil {
			return nil, nil, fmt.Errorf("conf: %w", err)
		}
	}
	env, bad := envEntries(src.Env)
	problems = append(problems, bad...)
	problems = append(problems, readValues(read, filepath.Dir(src.File), env)...)
	vernemq := vernemqFiles{Sources: src, schema: s, read: read}
	entries = vernemq.merge(entries, env)
	flags, bad := assignments(FromSetFlag, src.Set)
	problems = append(problems, bad...)

	if dir := s.dataDir(slices.Concat(entries, flags)); dir != "" {
		path := filepath.Join(dir, RuntimeFile)
		text, err := read(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, fmt.Errorf("conf: %w", err)
		}
		kept, bad := Parse(Origin{Kind: FromRuntimeFile, File: path}, text)
		entries, problems = append(entries, kept...), append(problems, bad...)
	}
	set, bad := assignments(FromSet, src.RunTime)
	entries = slices.Concat(entries, flags, set)
	vernemq.checkACL(entries)
	return entries, slices.Concat(problems, vernemq.problems, bad), nil
}

func assignments(kind OriginKind, texts []string) ([]Entry, []Problem) {
	var entries []Entry
	var problems []Problem
	for _, text := range texts {
		e, p := parseAssignment(Origin{Kind: kind}, text)
		if p != nil {
			problems = append(problems, *p)
			continue
		}
		entries = append(entries, e)
	}
	return entries, problems
}
