package manual

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/conf"
)

// settingSection is a part of the annotated configuration file.
type settingSection struct {
	Title    string
	Settings []setting
}

// setting is a comment in the annotated configuration file, and the lines below it.
type setting struct {
	Name    string
	Doc     string
	Lines   []string // NAME = VALUE
	Example bool     // the lines show an example, not the default
}

// placeholder matches lines that declare an entry of a table, such as a listener. No such entry exists by default.
var placeholder = regexp.MustCompile(`^\S+\.[A-Z]+ = `)

// settingSections parses the annotated configuration file. There "### " starts a section, "## " describes the settings
// below, and "# " comments out a default.
func settingSections(file string) (sections []settingSection) {
	for block := range strings.SplitSeq(strings.TrimSpace(file), "\n\n") {
		if title, ok := strings.CutPrefix(block, "### "); ok {
			sections = append(sections, settingSection{Title: strings.TrimSpace(title)})
			continue
		}
		var s setting
		for line := range strings.SplitSeq(strings.TrimSpace(block), "\n") {
			if doc, ok := strings.CutPrefix(line, "##"); ok {
				s.Doc += doc
				continue
			}
			line, isDefault := strings.CutPrefix(line, "# ")
			s.Lines, s.Example = append(s.Lines, line), s.Example || !isDefault || placeholder.MatchString(line)
		}
		if len(s.Lines) > 0 && len(sections) > 0 {
			s.Name, _, _ = strings.Cut(s.Lines[0], " =")
			last := &sections[len(sections)-1]
			last.Settings = append(last.Settings, s)
		}
	}
	return sections
}

// settingName returns the name of a setting as a link to its heading.
func settingName(file, name string) (string, error) {
	for _, section := range settingSections(file) {
		if slices.ContainsFunc(section.Settings, func(s setting) bool { return s.Name == name }) {
			return fmt.Sprintf("[`%s`](#%s)", name, anchor(name)), nil
		}
	}
	return "", fmt.Errorf("there is no setting %s", name)
}

// settingLink returns a link to a setting, followed by its default.
func settingLink(file, name string) (string, error) {
	_, rest, found := strings.Cut(file, "\n# "+name+" = ")
	if !found {
		return "", fmt.Errorf("there is no setting %s with a default", name)
	}
	value, _, _ := strings.Cut(rest, "\n")
	return fmt.Sprintf("[`%s`](settings.md#%s) = `%s`", name, anchor(name), value), nil
}

// vernemqDefaults returns the settings that have another default with compatibility = vernemq. An option that all
// kinds of listener have appears once.
func vernemqDefaults(all []conf.Setting) (list []conf.Setting) {
	for _, s := range all {
		if n := len(s.Inherited); n > 0 {
			s.Pattern = s.Inherited[n-1]
		}
		listed := slices.ContainsFunc(list, func(other conf.Setting) bool { return other.Pattern == s.Pattern })
		if s.VerneMQ != s.Default && s.Pattern != conf.CompatibilitySetting && !s.Hidden && !listed {
			list = append(list, s)
		}
	}
	return list
}
