package conf

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// CompatibilitySetting is the setting that selects the defaults: those in the tag default, or in the tag that is
// named like its value.
const CompatibilitySetting = "compatibility"

// otherBrokers maps the values of CompatibilitySetting that select another broker's defaults to its name.
var otherBrokers = map[string]string{"vernemq": "VerneMQ", "mosquitto": "Mosquitto"}

// fromVerneMQ reports whether the sources were written for VerneMQ: the file is called
// vernemq.conf, or there are variables of VerneMQ's container image.
func (src Sources) fromVerneMQ() bool {
	return filepath.Base(src.File) == "vernemq.conf" || src.hasImageVariables()
}

func (src Sources) hasImageVariables() bool { return slices.ContainsFunc(src.Env, isImageVariable) }

func isImageVariable(name string) bool { return strings.HasPrefix(strings.ToUpper(name), imagePrefix) }

// chooseDefaults selects the defaults of this broker or those of another one. CompatibilitySetting decides,
// or else the kind of the sources.
func (l *loader) chooseDefaults() {
	if s, ok := l.settings[CompatibilitySetting]; ok {
		l.compatibility = s.entry.Value
	} else if l.sources.fromVerneMQ() {
		l.compatibility = "vernemq"
	}
}

// defaults returns the leaf with the selected default.
func (l *loader) defaults(f *leaf) *leaf { return f.as(l.compatibility) }

// as returns the leaf with the default for a value of CompatibilitySetting.
func (f *leaf) as(compatibility string) *leaf {
	if other := f.others[compatibility]; other != nil {
		return other
	}
	return f
}

// risk is a setting whose default in another broker is less safe.
type risk struct {
	*leaf
	Value
}

// noteRisk records a setting that no source sets and that has a less safe default of another broker.
func (l *loader) noteRisk(f *leaf, v Value) {
	if f.risk != "" && v.Origin.Kind == FromDefault && l.defaults(f) != f {
		l.risks = append(l.risks, risk{f, v})
	}
}

// warnOfRisks reports the recorded risks. Risks that depend on a switch are reported only if it is
// on. The first warning names CompatibilitySetting, which changes all defaults.
func (l *loader) warnOfRisks() {
	first, broker := true, otherBrokers[l.compatibility]
	for _, r := range l.risks {
		if r.when != nil && !slices.ContainsFunc(l.values, func(v Value) bool {
			return v.Value == "on" && slices.ContainsFunc(r.when,
				func(key string) bool { return v.Key == key || strings.HasSuffix(v.Key, "."+key) })
		}) {
			continue
		}
		if first {
			l.Problems = append(l.Problems, Problem{
				File: l.sources.File, Token: CompatibilitySetting, Severity: Warning,
				Text:   CompatibilitySetting + " is " + l.compatibility + ": the settings in the following warnings use " + broker + "'s less safe defaults",
				Remedy: "set " + CompatibilitySetting + " = lunemq for safer defaults, or set each of them explicitly",
			})
			first = false
		}
		l.Problems = append(l.Problems, Problem{
			File: l.sources.File, Token: r.Key, Severity: Warning,
			Text:   fmt.Sprintf("%s is %s, as in %s: %s", r.Key, r.Value.Value, broker, r.risk),
			Remedy: fmt.Sprintf("set %s = %s; or %[1]s = %[3]s to keep it", r.Key, cmp.Or(r.leaf.defText, `""`), r.Value.Value),
		})
	}
}
