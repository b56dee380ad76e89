package engine

import (
	"encoding/json"
	"regexp"
	"strings"
)

// redacted replaces a client's secret in a recorded event.
const redacted = "not recorded"

// secretName matches the names of fields that usually hold a password or a token.
const secretName = `(?:[\w.-]{0,40}(?:passw(?:or)?d|passphrase|secret|token|credential|authorization|authentication_data|jwt|cookie|` +
	`(?:api|access|private)[_-]?key)[\w.-]{0,40}|pwd|pass|auth|sig|signature)`

var (
	secretField     = regexp.MustCompile(`(?i)^` + secretName + `$`)
	secretMember    = regexp.MustCompile(`(?i)"` + secretName + `"\s*:\s*`)
	secretParameter = regexp.MustCompile(`(?i)\b(` + secretName + `=)[^\s&;,"\\]+`)
	// token matches a JWT in compact form (RFC 7515 §7.1), and the credentials of the HTTP schemes Bearer and Basic.
	token = regexp.MustCompile(`eyJ[\w-]+(?:\.[\w-]*){2,4}|(?i:\b(?:bearer|basic) )[\w.~+/=-]{12,}`)
)

// minRepeatedPassword is the length from which a password is also removed from other fields. A shorter one may occur there
// by chance.
const minRepeatedPassword = 8

// redactEvent removes passwords and tokens from the fields of an event, which luaconv.Event has returned. It finds them by
// the names of fields, user properties, JSON members and NAME=VALUE pairs, and by their form. It does not search binary data.
func redactEvent(fields map[string]any) {
	password, _ := fields["password"].(string)
	if len(password) < minRepeatedPassword {
		password = ""
	}
	redactValue(fields, password)
}

func redactValue(value any, password string) any {
	switch v := value.(type) {
	case string:
		if password != "" {
			v = strings.ReplaceAll(v, password, redacted)
		}
		return secretParameter.ReplaceAllString(token.ReplaceAllString(redactMembers(v), redacted), "${1}"+redacted)
	case []any:
		for i := range v {
			v[i] = redactValue(v[i], password)
		}
	case map[string]any:
		for name := range v {
			if secretField.MatchString(name) {
				v[name] = redacted
			} else if name != "base64" {
				v[name] = redactValue(v[name], password)
			}
		}
	}
	return value
}

// redactMembers replaces the values of secret members in a JSON text, and leaves the rest as it is.
func redactMembers(text string) string {
	var out strings.Builder
	for {
		at := secretMember.FindStringIndex(text)
		if at == nil {
			return out.String() + text
		}
		out.WriteString(text[:at[1]] + `"` + redacted + `"`)
		var value json.RawMessage
		if err := json.NewDecoder(strings.NewReader(text[at[1]:])).Decode(&value); err != nil {
			return out.String() // the end of the value is not known
		}
		text = text[at[1]+len(value):]
	}
}
