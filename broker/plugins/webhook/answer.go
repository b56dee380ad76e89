package webhook

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/lunemq/lunemq/broker/hook"
)

// answer is the response of an endpoint to a deciding hook. Immutable.
//
//	{"result": "ok"}                                accepted
//	{"result": "ok", "modifiers": {...}}            accepted with changes
//	{"result": "ok", "topics": [...]}               accepted with other topics, which may be in modifiers too
//	{"result": "next"}                              no decision
//	{"result": "next", "modifiers": {...}}          changed, and the next endpoint or plugin decides
//	{"result": {"error": "text"}}                   refused
//	{"result": {"error": "text", "reason_code": "quota_exceeded",
//	            "properties": {"p_reason_string": "...", "p_server_ref": "..."}}}
//
// Spec: VerneMQ lacks the last form, and ignores modifiers after "next".
type answer struct {
	decision  hook.Decision
	reason    string         // of a refusal
	modifiers map[string]any // of a refusal: reason_code and properties
}

// readAnswer parses the body of a response. With vernemq set, it ignores modifiers after "next".
func readAnswer(body []byte, vernemq bool) (*answer, error) {
	var response struct {
		Result    any `json:"result"`
		Modifiers any `json:"modifiers"`
		Topics    any `json:"topics"`
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&response); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the response is empty")
		}
		if other, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its text names Go types
			return nil, fmt.Errorf("the response is not a JSON object: its type is %s", other.Value)
		}
		return nil, fmt.Errorf("the response is not a JSON object: %w", err)
	}
	a := &answer{}
	switch r := response.Result.(type) {
	case string:
		switch r {
		case "ok":
			a.decision = hook.OK
		case "next":
			if vernemq {
				return a, nil
			}
		default:
			return nil, fmt.Errorf(`the response's result is %.40q; accepted: "ok", "next", {"error": "text"}`, r)
		}
	case map[string]any:
		return refusal(r)
	default:
		return nil, fmt.Errorf(`the response has no valid result; accepted: "ok", "next", {"error": "text"}`)
	}
	switch m := response.Modifiers.(type) {
	case nil:
	case map[string]any:
		a.modifiers = m
	default:
		if list, ok := m.([]any); !ok || len(list) > 0 { // some libraries encode empty modifiers as an array
			return nil, fmt.Errorf("the response's modifiers: want an object, got %s", describe(m))
		}
	}
	if response.Topics != nil && a.modifiers["topics"] == nil {
		if a.modifiers == nil {
			a.modifiers = map[string]any{}
		}
		a.modifiers["topics"] = response.Topics
	}
	return a, nil
}

// refusal parses {"error": ...}.
func refusal(o map[string]any) (*answer, error) {
	text, refused := o["error"]
	if !refused {
		return nil, errors.New(`the response's result is an object without "error"`)
	}
	a := &answer{decision: hook.Deny, reason: fmt.Sprint(text),
		modifiers: map[string]any{"reason_code": o["reason_code"], "properties": o["properties"]}}
	if p, ok := o["properties"].(map[string]any); ok { // other properties are ignored
		a.modifiers["properties"] = map[string]any{"p_reason_string": p["p_reason_string"], "p_server_ref": p["p_server_ref"]}
	}
	return a, nil
}
