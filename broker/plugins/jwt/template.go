package jwt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// variable matches ${NAME} in a template.
var variable = regexp.MustCompile(`\$\{([^{}]+)\}`)

// maxRules bounds the rules of one client, and the expansions of one template.
const maxRules = 1000

func checkTemplate(template string) error {
	if strings.Contains(variable.ReplaceAllString(template, "x"), "${") {
		return fmt.Errorf("%.200q has ${ without a name and }", template)
	}
	return nil
}

func checkFilterTemplate(template string) error {
	if err := checkTemplate(template); err != nil {
		return err
	}
	return acl.Rule{Filter: variable.ReplaceAllString(template, "x"), Read: true}.Validate()
}

// lookup returns the values of a variable: none if it is missing, several for an array.
type lookup func(name string) ([]string, error)

// maxExpansion limits the text that templates read and produce for the rules of one token, in bytes.
const maxExpansion = 512 << 10

var errExpansion = fmt.Errorf("the token expands to more than %d bytes; use fewer or shorter values", maxExpansion)

// expander expands templates within one budget of maxExpansion. The zero value is ready.
type expander struct{ used int }

func (x *expander) charge(bytes int) error {
	x.used += bytes
	if x.used > maxExpansion {
		return errExpansion
	}
	return nil
}

// expand returns a text for each combination of the values of a template's variables. Values are not expanded again.
func (x *expander) expand(template string, values lookup) ([]string, error) {
	var parts [][]string // the alternatives for each part of the text
	count, end := 1, 0
	for _, at := range variable.FindAllStringSubmatchIndex(template, -1) {
		list, err := values(template[at[2]:at[3]])
		if err != nil {
			return nil, err
		}
		count *= len(list)
		if count > maxRules {
			return nil, fmt.Errorf("%.200q expands to more than %d values", template, maxRules)
		}
		parts, end = append(parts, []string{template[end:at[0]]}, list), at[1]
	}
	parts = append(parts, []string{template[end:]})
	results, chosen := make([]string, count), make([]string, len(parts))
	for n := range results {
		rest := n
		for i, list := range slices.Backward(parts) {
			chosen[i], rest = list[rest%len(list)], rest/len(list)
			if err := x.charge(len(chosen[i])); err != nil {
				return nil, err
			}
		}
		results[n] = strings.Join(chosen, "")
	}
	return results, nil
}

// maxName is the size limit of a name from claims, in bytes.
const maxName = 1024

// expandName returns the user name, client identifier or mountpoint that a template stands for.
func expandName(template string, c claims) (string, error) {
	names, err := new(expander).expand(template, func(name string) ([]string, error) {
		list, err := c.texts(name)
		if err == nil && (len(list) != 1 || list[0] == "") {
			err = fmt.Errorf("the claim %s is missing or empty, or has several values", name)
		}
		return list, err
	})
	if err != nil {
		return "", err
	}
	if len(names[0]) > maxName || strings.ContainsFunc(names[0], unicode.IsControl) {
		return "", fmt.Errorf("%s has control characters or more than %d bytes", template, maxName)
	}
	return names[0], nil
}

// unsafeValue is the error for a value that would change the structure of a filter.
type unsafeValue struct{ error }

// expandFilter returns the topic filters that a template stands for. A value can never change the structure of a
// filter: it adds no level, wildcard or placeholder, and does not lead into the topics that begin with "$".
func (x *expander) expandFilter(template string, values lookup) ([]string, error) {
	filters, err := x.expand(template, func(name string) ([]string, error) {
		list, err := values(name)
		for _, v := range list {
			if err := x.charge(len(v)); err != nil {
				return nil, err
			}
			if v == "" || strings.ContainsAny(v, "/+#\x00") {
				return nil, unsafeValue{fmt.Errorf("${%s} is %.80q, which cannot be part of a topic level", name, v)}
			}
		}
		return list, err
	})
	if err != nil {
		return nil, err
	}
	shape := variable.ReplaceAllString(template, "x")
	want := acl.Classify(shape)
	levels := strings.Split(shape, "/")
	for _, f := range filters {
		got := acl.Classify(f)
		widened := got != want || strings.HasPrefix(template, "${") && strings.HasPrefix(f, "$")
		for i, level := range strings.Split(f, "/") {
			widened = widened || level != levels[i] && slices.ContainsFunc(acl.Placeholders[:], func(p string) bool { return strings.Contains(level, p) })
		}
		if widened {
			return nil, unsafeValue{fmt.Errorf("%.200q expands to %.200q, which has a placeholder or a $ from a value", template, f)}
		}
	}
	return filters, nil
}
