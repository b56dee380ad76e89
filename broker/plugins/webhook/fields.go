package webhook

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/hook/schema"
)

// fields has the arguments of a hook by their names in the body. nil becomes null.
type fields map[string]any

// hookOf returns the arguments and modifiers of a hook.
func hookOf(name string) *schema.Hook {
	if name == "on_config_change" {
		name = "change_config"
	}
	return schema.Hooks[name]
}

// arguments returns the fields of a request without the payload.
func arguments(name string, v *schema.Values) fields {
	return members(hookOf(name).Arguments.Members, v)
}

func members(list []*schema.Field, v *schema.Values) fields {
	f := fields{}
	for _, a := range list {
		if a.Webhook != "-" && a.Name != "payload" {
			f.put(cmp.Or(a.Webhook, a.Name), a, v)
		}
	}
	return f
}

func (f fields) put(name string, a *schema.Field, v *schema.Values) {
	if a.Null {
		f[name] = nil
	}
	switch x := a.Get(v); x.Kind {
	case schema.Absent:
	case schema.Text:
		f[name] = x.Text
	case schema.Bytes:
		f.text(name, x.Text)
	case schema.Binary:
		f[name] = toBase64(x.Text)
	case schema.Address:
		f[name] = cmp.Or(x.Text, "local")
	case schema.Integer:
		f[name] = x.Number
	case schema.Boolean:
		f[name] = x.Number != 0
	case schema.Object:
		f[name] = members(a.Members, v)
	case schema.Changes:
		f[name] = v.Changes
	default:
		f[name] = entries(a, v)
	}
}

func entries(a *schema.Field, v *schema.Values) []any {
	list := []any{}
	for i := 0; a.Item(v, i); i++ {
		entry := members(a.Members, v)
		switch code, _ := entry["qos"].(float64); {
		case a.Kind == schema.List:
			list = append(list, entry[""])
			continue
		case code > 2: // the topic is refused; VerneMQ omits its options
			maps.DeleteFunc(entry, func(name string, _ any) bool { return name != "topic" && name != "qos" })
		}
		list = append(list, entry)
	}
	return list
}

// body returns the fields as JSON.
func (f fields) body() []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(f); err != nil {
		panic("webhook: a body cannot be encoded: " + err.Error()) // impossible: all values come from this package
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

func toBase64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// text sets NAME, or NAME_base64 if s is not UTF-8.
func (f fields) text(name, s string) {
	if utf8.ValidString(s) {
		f[name] = s
		return
	}
	f[name+"_base64"] = toBase64(s)
}

// payload adds the payload in the form that the webhook requires.
func (f fields) payload(w *Webhook, v *schema.Values) {
	switch {
	case v.Message == nil || w.NoPayload && w.decides:
	case w.Base64:
		f["payload"] = base64.StdEncoding.EncodeToString(v.Message.Payload)
	default:
		f.text("payload", string(v.Message.Payload))
	}
}
