package main

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/conf"
)

// docPages returns the Markdown pages by their paths below docs/.
func docPages(t *testing.T) map[string]string {
	t.Helper()
	docs, pages := os.DirFS("../../docs"), map[string]string{}
	err := fs.WalkDir(docs, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".md") {
			return err
		}
		text, err := fs.ReadFile(docs, path)
		pages[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// TestRunbooks: docs/runbooks.md has one complete section for each alarm, and no others.
func TestRunbooks(t *testing.T) {
	sections := map[string]string{}
	for _, section := range strings.Split(docPages(t)["runbooks.md"], "\n## ")[1:] {
		heading, text, _ := strings.Cut(section, "\n")
		sections[heading] = text
	}
	for _, n := range allAlarms(t) {
		for _, part := range []string{fmt.Sprintf("**Meaning** (%s).", n.Entry().Severity), "**Impact.**", "**Diagnosis.**", "**Fix.**"} {
			if !strings.Contains(sections[n.String()], part) {
				t.Errorf("docs/runbooks.md needs a section %q with %q", "## "+n.String(), part)
			}
		}
		delete(sections, n.String())
	}
	for heading := range sections {
		t.Errorf("docs/runbooks.md has the section %q, but there is no such alarm", heading)
	}
}

// TestDocsNames: the admin commands and settings that a page names in code font exist.
func TestDocsNames(t *testing.T) {
	pages := docPages(t)
	v := newVocabulary(t, pages)
	for path, text := range pages {
		// The reference is generated. The other two name the values of the Helm chart, and the additions of a custom build.
		if strings.HasPrefix(path, "reference/") || path == "guides/kubernetes.md" || path == "guides/plugins.md" {
			continue
		}
		for _, mistake := range v.mistakes(text) {
			t.Errorf("docs/%s: %s", path, mistake)
		}
	}
	for _, wrong := range []string{
		"`lunemq-admin planted`", "`cluster planted`", "`lunemq-admin session show --planted`", "`cluster leave planted=1`",
		"```sh\ndist/lunemq-admin --socket s \\\n  store planted | cat\n```\n", "`lunemq-admin set planted=1`",
		"`max_planted`", "`cluster.planted = 1`", "`listener.ssl.default.planted`", "```ini\nacl.planted = on\n```\n",
	} {
		if len(v.mistakes(wrong)) != 1 {
			t.Errorf("%q: got %q, want one mistake", wrong, v.mistakes(wrong))
		}
	}
}

var (
	fence       = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```$")
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	quoted      = regexp.MustCompile(`'[^']*'|"[^"]*"|\$\([^)]*\)`)
	adminCall   = regexp.MustCompile(`(?m)(?:^|[ /])lunemq-admin(?: +--(?:socket|url|api-key)[ =]\S+| +--json)* +([a-z][^|;&<>#)\n]*)`)
	twoWords    = regexp.MustCompile(`^([a-z-]+) [a-z]`)
	aclLine     = regexp.MustCompile(`^topic (read|write|readwrite|deny) `)
	settingName = regexp.MustCompile(`^([a-z]+[._][\w.]*\w)(?: ?=.*)?$`)
	fileName    = regexp.MustCompile(`\.(conf|go|json|lua|md|pprof|sock|txt|wasm|yaml|yml)$`)
	identifier  = regexp.MustCompile(`\w[\w.]*\w`)
	placeholder = regexp.MustCompile(`\b[A-Z]+\b`)
)

// vocabulary has the names that pages may use.
type vocabulary struct {
	commands *admin.Registry
	usage    string           // of lunemq, which shares first words such as "store" with lunemq-admin
	settings []*regexp.Regexp // each matches a setting, and its leading or trailing parts
	prefixes map[string]bool  // how settings begin: "cluster.", "max_"
	others   map[string]bool  // alarms, reason codes, and names in docs/reference: metrics, columns, Lua functions, settings of other brokers
}

func newVocabulary(t *testing.T, pages map[string]string) *vocabulary {
	t.Helper()
	schema, err := conf.New(program().Sections()...)
	if err != nil {
		t.Fatal(err)
	}
	b, _ := startBroker(t)
	v := &vocabulary{commands: b.Commands(), usage: cmd.Usage(program()), prefixes: map[string]bool{}, others: map[string]bool{}}
	for _, s := range schema.Settings() {
		for _, pattern := range slices.Concat([]string{s.Pattern}, s.Aliases, s.Inherited) {
			v.prefixes[prefix(pattern)] = true
			parts := strings.Split(pattern, ".")
			forms := []string{pattern, parts[len(parts)-1]}
			if len(parts) > 1 && placeholder.MatchString(parts[len(parts)-1]) {
				forms = forms[:1]
			}
			for i := 1; i < len(parts) && !placeholder.MatchString(parts[i-1]); i++ {
				forms = append(forms, strings.Join(parts[:i], "."))
			}
			v.settings = append(v.settings, regexp.MustCompile("^("+placeholder.ReplaceAllString(
				strings.ReplaceAll(strings.Join(forms, "|"), ".", `\.`), `[\w-]+`)+")$"))
		}
	}
	for _, n := range allAlarms(t) {
		v.others[n.String()] = true
	}
	for code := range 256 {
		v.others[mqtt.ReasonCode(code).String()] = true
	}
	for path, text := range pages {
		if strings.HasPrefix(path, "reference/") {
			for _, name := range identifier.FindAllString(text, -1) {
				v.others[name] = true
			}
		}
	}
	return v
}

// prefix returns a name up to and including its first dot or, if it has none, its first underscore.
func prefix(name string) string {
	if i := strings.Index(name, "."); i >= 0 {
		return name[:i+1]
	}
	return name[:strings.Index(name, "_")+1]
}

// mistakes returns what a page names and the program lacks.
func (v *vocabulary) mistakes(page string) (list []string) {
	var shell, names []string
	for _, block := range fence.FindAllStringSubmatch(page, -1) {
		switch lines := strings.Split(strings.ReplaceAll(block[2], "\\\n", ""), "\n"); block[1] {
		case "sh", "console":
			shell = append(shell, lines...)
		case "ini":
			names = append(names, lines...)
		}
	}
	for _, span := range codeSpan.FindAllStringSubmatch(fence.ReplaceAllString(page, ""), -1) {
		text := strings.ReplaceAll(span[1], "\n", " ")
		if m := twoWords.FindStringSubmatch(text); m != nil && v.isGroup(m[1]) && !v.ofServer(text) && !aclLine.MatchString(text) {
			text = "lunemq-admin " + text
		}
		shell, names = append(shell, text), append(names, text)
	}
	for _, line := range shell {
		for _, call := range adminCall.FindAllStringSubmatch(quoted.ReplaceAllString(line, "X"), -1) {
			if err := v.checkCommand(strings.Fields(call[1])); err != nil {
				list = append(list, fmt.Sprintf("%s: %v", line, err))
			}
		}
	}
	for _, text := range names {
		m := settingName.FindStringSubmatch(text)
		if m != nil && v.prefixes[prefix(m[1])] && !v.others[m[1]] && !fileName.MatchString(m[1]) && !v.isSetting(m[1]) {
			list = append(list, "there is no setting "+m[1])
		}
	}
	return list
}

func (v *vocabulary) isSetting(name string) bool {
	return slices.ContainsFunc(v.settings, func(r *regexp.Regexp) bool { return r.MatchString(name) })
}

// isGroup reports whether words are the beginning of longer commands, as "cluster" is.
func (v *vocabulary) isGroup(words string) bool {
	return slices.ContainsFunc(v.commands.Commands(), func(c *admin.Command) bool { return strings.HasPrefix(c.Path, words+" ") })
}

// ofServer reports whether a text begins with a two-word command of lunemq.
func (v *vocabulary) ofServer(text string) bool {
	return strings.Contains(v.usage, "  "+strings.Join(strings.Fields(text)[:2], " ")+" ")
}

// checkCommand checks the words, flags and argument names of a call. Arguments may be missing, as they often are in prose.
func (v *vocabulary) checkCommand(words []string) error {
	c, rest := v.commands.Find(words)
	if c == nil && v.isGroup(strings.Join(words, " ")) || slices.Contains(words, "--help") {
		return nil
	}
	if c == nil || c.Removed != "" {
		return fmt.Errorf("there is no command %q", strings.Join(words, " "))
	}
	same := func(a, b string) bool { return strings.ReplaceAll(a, "_", "-") == strings.ReplaceAll(b, "_", "-") }
	for _, word := range rest {
		name, _, hasValue := strings.Cut(word, "=")
		name, isFlag := strings.CutPrefix(name, "--")
		switch {
		case c.Verbatim, !isFlag && (!hasValue || placeholder.MatchString(name) && !strings.Contains(name, ".")):
		case isFlag && (name == "json" || name == "format"):
		case slices.ContainsFunc(c.Flags, func(f admin.Flag) bool { return same(f.Name, name) }):
		case slices.ContainsFunc(c.Args, func(a admin.Arg) bool { return same(a.Name, name) }):
		case !isFlag && c.FreeArgs && v.isSetting(name):
		default:
			return fmt.Errorf("%s does not take %s", c.Path, name)
		}
	}
	return nil
}
