package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// reader reads the configuration file and the files that it includes. Owned by one call.
type reader struct {
	read func(path string) ([]byte, error)
	open []string // the files that include the present one, outermost first
}

// file returns the entries of a file. Entries of an included file replace the line that includes
// it. The error is for the file itself. Included files that cannot be read are Problems.
func (r *reader) file(path string) ([]Entry, []Problem, error) {
	text, err := r.read(path)
	if err != nil {
		return nil, nil, err
	}
	entries, problems := r.parse(path, text)
	return entries, problems, nil
}

// parse is file for a text that has been read.
func (r *reader) parse(path string, text []byte) ([]Entry, []Problem) {
	r.open = append(r.open, filepath.Clean(path))
	defer func() { r.open = r.open[:len(r.open)-1] }()
	entries, problems := parseWith(Origin{Kind: FromFile, File: path}, text, func(at Entry) ([]Entry, []Problem) {
		return r.include(filepath.Dir(path), at)
	})
	return entries, append(problems, readValues(r.read, filepath.Dir(path), entries)...)
}

// include reads the files that an include line names, by a path or pattern relative to dir.
func (r *reader) include(dir string, at Entry) (entries []Entry, problems []Problem) {
	report := func(format string, args ...any) {
		p := Problem{Token: "include", Column: at.Column, Text: fmt.Sprintf(format, args...), Remedy: "correct or remove the line"}
		problems = append(problems, p.at(at.Origin))
	}
	pattern := within(dir, at.Value)
	paths := []string{pattern}
	if strings.Contains(pattern, "*") {
		paths, _ = filepath.Glob(pattern) // it fails only for brackets, which the line cannot have
	}
	for _, path := range paths {
		if slices.Contains(r.open, filepath.Clean(path)) {
			report("%s includes itself", path)
			continue
		}
		more, bad, err := r.file(path)
		if err != nil {
			report("cannot read an included file: %v", err)
		}
		if errors.Is(err, fs.ErrNotExist) {
			problems[len(problems)-1].Severity = Warning
		}
		entries, problems = append(entries, more...), append(problems, bad...)
	}
	return entries, problems
}

// within returns a path. A relative path is relative to dir.
func within(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// readValues replaces each value $(<FILE) by the content of FILE, without trailing line ends.
func readValues(read func(string) ([]byte, error), dir string, entries []Entry) (problems []Problem) {
	for i, e := range entries {
		name, ok := strings.CutPrefix(e.Value, "$(<")
		if name, end := strings.CutSuffix(name, ")"); ok && end {
			entries[i].Origin.ValueFile = within(dir, strings.TrimSpace(name))
			text, err := read(entries[i].Origin.ValueFile)
			if err != nil {
				p := Problem{Token: e.Key, Column: e.Column, Text: fmt.Sprintf("cannot read the value of %q: %v", e.Key, err), Remedy: "specify a file that the broker can read"}
				problems = append(problems, p.at(e.Origin))
			}
			entries[i].Value = strings.TrimRight(string(text), "\r\n")
		}
	}
	return problems
}

// reference matches a reference to another setting or a variable in a value.
var reference = regexp.MustCompile(`\$\( *([A-Za-z0-9_.\\-]+) *\)`)

// substitute replaces $(KEY) in values by the value of KEY, which may contain references too. If
// KEY has no value, it is the name of a variable in env, which has the form of os.Environ.
//
// Values that commands have set do not count. An API key could otherwise change the address to which a
// secret is sent, or copy a secret into a visible value, through a setting that those refer to.
func (s *Schema) substitute(entries []Entry, env []string) (problems []Problem) {
	values := map[string]string{}
	for _, e := range entries {
		if !e.Origin.setAtRunTime() {
			values[s.canonical(e.Key)] = e.Value
		}
	}
	for i, e := range entries {
		if e.Origin.setAtRunTime() || e.literal {
			continue // a command must not show secrets
		}
		text, why := expand(e.Value, func(key string) (string, bool) {
			text, ok := values[s.canonical(key)]
			if hits := s.find(key); !ok && len(hits) > 0 && hits[0].leaf.hasDef {
				return hits[0].leaf.defText, true
			}
			for i := 0; !ok && i < len(env); i++ {
				text, ok = strings.CutPrefix(env[i], key+"=")
			}
			return text, ok
		})
		if hits := s.find(e.Key); why != "" && len(hits) > 0 && hits[0].leaf.secret() {
			why = "a $(KEY) in it is undefined" // the text may be part of the secret
		}
		if why != "" {
			p := Problem{Token: e.Key, Column: e.Column, Text: e.Key + ": " + why, Remedy: "replace $(KEY) with the value"}
			problems = append(problems, p.at(e.Origin))
		}
		entries[i].Value = text
	}
	return problems
}

// expand replaces each reference in text by the result of lookup. why is the problem of an invalid
// reference, or "".
func expand(text string, lookup func(key string) (string, bool)) (expanded, why string) {
	for range 20 {
		at := reference.FindStringSubmatchIndex(text)
		if at == nil {
			return text, ""
		}
		value, ok := lookup(text[at[2]:at[3]])
		if !ok {
			return text, fmt.Sprintf("%s is neither a setting with a value nor an environment variable", text[at[0]:at[1]])
		}
		text = text[:at[0]] + value + text[at[1]:]
	}
	return text, "settings refer to each other in a cycle"
}
