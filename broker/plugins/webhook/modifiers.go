package webhook

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/hook/schema"
)

// read reads an object of an answer into v.Answer. null means that a field is missing.
func (w *Webhook) read(v *schema.Values, f *schema.Field, object map[string]any) error {
	v.Webhook = true
	if err := schema.Read(v, format{w}, f, any(object)); err != nil {
		return fmt.Errorf("the response's modifier %w", err)
	}
	return nil
}

// format implements schema.Format.
type format struct{ webhook *Webhook }

func describe(v any) string {
	switch x := v.(type) {
	case string:
		return fmt.Sprintf("the string %.40q", x)
	case json.Number, bool:
		return fmt.Sprint(x)
	case []any:
		return "an array"
	case nil:
		return "nothing"
	}
	return "an object"
}

// Value implements schema.Format.
func (form format) Value(f *schema.Field, v any) (schema.Value, error) {
	switch v := v.(type) {
	case string:
		if f.Kind == schema.Binary || f.Name == "payload" && form.webhook.Base64 {
			return decoded(v)
		}
		return schema.Value{Kind: schema.Text, Text: v}, nil
	case base64Text:
		return decoded(string(v))
	case json.Number:
		n, _ := v.Float64() // a too large number becomes infinite, which no field accepts
		return schema.Value{Kind: schema.Integer, Number: n}, nil
	case bool:
		if v {
			return schema.Value{Kind: schema.Boolean, Number: 1}, nil
		}
		return schema.Value{Kind: schema.Boolean}, nil
	}
	return schema.Value{Kind: schema.Other, Text: describe(v)}, nil
}

// base64Text is the value of a field whose name ends in _base64.
type base64Text string

func decoded(s string) (schema.Value, error) {
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(s, "="))
	if err != nil {
		return schema.Value{}, fmt.Errorf("want base64, got the string %.40q", s)
	}
	return schema.Value{Kind: schema.Text, Text: string(b)}, nil
}

// Items implements schema.Format.
func (format) Items(_ *schema.Field, v any, item func(any) error) error {
	list, ok := v.([]any)
	if !ok {
		return fmt.Errorf("want an array, got %s", describe(v))
	}
	for _, x := range list {
		if err := item(x); err != nil {
			return err
		}
	}
	return nil
}

// Members implements schema.Format.
func (format) Members(f *schema.Field, v any, member func(string, any) error) error {
	o, ok := v.(map[string]any)
	switch {
	case !ok:
		return fmt.Errorf("want an object, got %s", describe(v))
	case f.Kind == schema.Topics && (o["topic"] == nil || o["qos"] == nil):
		return errors.New(`want {"topic": T, "qos": N}`)
	case f.Kind == schema.UserProperties && (o["key"] == nil || o["val"] == nil):
		return errors.New(`want {"key": K, "val": V}, both in base64`)
	}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		x := o[name]
		if text, ok := x.(string); ok && (name == "payload_base64" || name == "p_correlation_data_base64") {
			name, x = strings.TrimSuffix(name, "_base64"), base64Text(text)
		}
		if x == nil {
			continue
		}
		if err := member(name, x); err != nil {
			return err
		}
	}
	return nil
}
