package manual

import (
	"regexp"
	"strings"
	"text/template"

	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/mosquitto"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/telemetry/prometheus"
)

// newTemplate returns an empty template with the functions that the reference pages use.
func newTemplate(f Facts) *template.Template {
	return template.New("").Funcs(template.FuncMap{
		"anchor": anchor, "text": text, "sentence": sentence, "cell": cell, "code": code, "codes": codes, "details": details,
		"trim": strings.TrimSpace, "replace": strings.ReplaceAll,

		"settingSections": func() []settingSection { return settingSections(f.Conf) },
		"setting":         func(name string) (string, error) { return settingLink(f.Conf, name) },
		"settingName":     func(name string) (string, error) { return settingName(f.Conf, name) },
		"vernemqDefaults": func() []conf.Setting { return vernemqDefaults(f.Keys) },
		"commandGroups":   func() []commandGroup { return commandGroups(f.Commands) },
		"commandUsage":    commandUsage, "flagUsage": flagUsage,
		"endpoints":      func() ([]endpoint, error) { return endpoints(f.OpenAPI) },
		"mibObjects":     func() ([]mibObject, error) { return mibObjects(f.MIB) },
		"prometheusName": prometheus.Name,
		"hooks":          hooks, "properties": properties,
		"luaModules":       func() []lualib.Module { return lualib.Modules },
		"luaDifferences":   func() []sandbox.Difference { return sandbox.Differences },
		"luaMissing":       luaMissing,
		"mosquittoOptions": mosquitto.Examples, "confLine": conf.Line,
	})
}

var notInAnchor = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)

// anchor returns the fragment identifier that code hosts and the site give to a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

var (
	// verbatim matches what text does not escape: code spans, names of manual pages, and identifiers with an underscore.
	verbatim = regexp.MustCompile("`[^`]+`" + `|lunemq[a-z.-]*\([1-8]\)|\b(?:[A-Za-z]\w*\.)*[A-Za-z][A-Za-z0-9]*_\w+(?:\.\w+)*`)
	escaper  = strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "[", `\[`, "]", `\]`, "<", "&lt;", "|", "&#124;", "\n#", "\n\\#")
)

// text converts plain text from a catalogue to Markdown for a page in docs/reference.
func text(s string) string {
	var b strings.Builder
	end := 0
	for _, at := range verbatim.FindAllStringIndex(s, -1) {
		b.WriteString(escaper.Replace(s[end:at[0]]))
		word := s[at[0]:at[1]]
		if page := pageOfMan(word); page != "" {
			word = "[" + word + "](../" + page + ")"
		} else if word[0] != '`' {
			word = code(word)
		}
		b.WriteString(word)
		end = at[1]
	}
	return b.String() + escaper.Replace(s[end:])
}

// sentence is like text, and adds a capital letter and a full stop if they are missing.
func sentence(s string) string {
	s = text(strings.TrimSpace(s))
	if s == "" {
		return ""
	}
	if first, _, _ := strings.Cut(s, " "); !strings.ContainsAny(first, ".-=(") && !strings.Contains(s, first+" = ") {
		s = strings.ToUpper(s[:1]) + s[1:]
	}
	return strings.TrimSuffix(s, ".") + "."
}

// cell is like sentence, for a table cell.
func cell(s string) string { return sentence(strings.Join(strings.Fields(s), " ")) }

func code(s string) string {
	if s == "" {
		return "empty"
	}
	return "`" + s + "`"
}

func codes(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "`" + strings.Join(names, "`, `") + "`"
}

// details converts the paragraphs of a help text. Those with indented lines keep their layout.
func details(s string) string {
	var out []string
	for paragraph := range strings.SplitSeq(strings.Trim(s, "\n"), "\n\n") {
		if strings.Contains("\n"+paragraph, "\n  ") {
			out = append(out, "```\n"+paragraph+"\n```")
		} else {
			out = append(out, sentence(paragraph))
		}
	}
	return strings.Join(out, "\n\n")
}

var blankLines = regexp.MustCompile(`\n{3,}`)

// tidy removes the extra white space that template actions leave.
func tidy(page string) string {
	return strings.TrimSpace(blankLines.ReplaceAllString(strings.ReplaceAll(page, ". \n", ".\n"), "\n\n")) + "\n"
}
