package users

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
)

// lineMember is the member in which parseJSON stores the line of an object. No name in JSON can equal it.
const lineMember = "\xff"

// line returns the line at which an object of a file begins.
func (o object) line() int {
	n, _ := o.members[lineMember].(int)
	return max(1, n)
}

// parseJSON decodes a file like json.Unmarshal, and records the line of each object. Of two members with the same name the
// first counts, as in Mosquitto.
func parseJSON(path, text string) (any, error) {
	text = strings.TrimPrefix(text, "\ufeff")
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		return nil, fmt.Errorf("%s:%d: %w", path, 1+strings.Count(text[:min(int(syntax.Offset), len(text))], "\n"), syntax)
	}
	if err := jsonpath.CheckDepth(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	r := jsonReader{decoder: json.NewDecoder(strings.NewReader(text)), text: text, line: 1}
	r.decoder.UseNumber()
	return r.value(), nil
}

// jsonReader reads a text that is known to be valid.
type jsonReader struct {
	decoder *json.Decoder
	text    string
	line    int // of offset
	offset  int64
}

func (r *jsonReader) value() any {
	token, _ := r.decoder.Token()
	switch token {
	case json.Delim('['):
		list := []any{}
		for r.decoder.More() {
			list = append(list, r.value())
		}
		_, _ = r.decoder.Token()
		return list
	case json.Delim('{'):
		at := r.decoder.InputOffset()
		r.line, r.offset = r.line+strings.Count(r.text[r.offset:at], "\n"), at
		members := map[string]any{lineMember: r.line}
		for r.decoder.More() {
			name, v := r.value().(string), r.value()
			if _, repeated := members[name]; !repeated {
				members[name] = v
			}
		}
		_, _ = r.decoder.Token()
		return members
	}
	if n, ok := token.(json.Number); ok {
		f, _ := n.Float64() // infinite if it is too large
		return f
	}
	return token
}
