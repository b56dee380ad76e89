package httppub

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// publishRequest is a request to publish a message.
type publishRequest struct {
	conn.Credentials
	message *mqtt.Message // a queue that has it must not keep the request in memory
	timeout string        // see parseTimeout
}

// publishFields are the names of parameters in the query, in headers and in a JSON object.
var publishFields = []string{"topic", "qos", "retain", "payload", "encoding", "user", "password", "client_id", "message_expiry_interval", "content_type", "response_topic", "correlation_data", "timeout"}

// headFields returns the parameters in the query and the headers of a request.
func headFields(r *http.Request) map[string]string {
	fields := map[string]string{}
	query := r.URL.Query()
	for _, name := range publishFields {
		header := r.Header.Get(strings.ReplaceAll(name, "_", "-"))
		if header == "" {
			header = r.Header.Get(name)
		}
		if name == "content_type" { // the header describes the request, not the message
			header = ""
		}
		if v := query.Get(name); v != "" {
			fields[name] = strings.Clone(v) // a retained topic must not keep the request line in memory
		} else if header != "" {
			fields[name] = header
		}
	}
	return fields
}

func credentialsOf(fields map[string]string) conn.Credentials {
	return conn.Credentials{ClientID: fields["client_id"], Username: fields["user"], Password: fields["password"]}
}

// parsePublish parses a request with its body. If the topic is in the query or in a header, the body
// is the payload. Otherwise the body is a JSON object with all parameters.
func parsePublish(r *http.Request, body []byte) (*publishRequest, error) {
	fields := headFields(r)
	var props packet.MessageProperties
	if fields["topic"] == "" {
		if err := readJSON(r, body, fields, &props); err != nil {
			return nil, err
		}
		body = nil
	} else if len(body) == 0 && fields["payload"] == "" {
		if err := misnamed(r.URL.Query()); err != nil {
			return nil, err
		}
	}
	user, err := userProperties(r)
	if err != nil {
		return nil, err
	}
	props.UserProperties = append(props.UserProperties, user...)
	if len(body) == 0 {
		body = []byte(fields["payload"])
	}
	return makePublish(fields, body, &props)
}

// misnamed refuses a request without payload that has an unknown parameter, which is probably the
// payload under a wrong name.
func misnamed(query url.Values) error {
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if !slices.Contains(publishFields, name) && !slices.Contains(userFields, name) {
			return unknownParameter(name)
		}
	}
	return nil
}

func unknownParameter(name string) error {
	return refuse(http.StatusBadRequest, fmt.Sprintf("unknown parameter %.100q; accepted: %s, user_property", name, strings.Join(publishFields, ", ")))
}

// parameter is the name of a member of a JSON body.
type parameter string

// UnmarshalText implements encoding.TextUnmarshaler. An unknown name ends the decoding, before many of them take memory.
func (p *parameter) UnmarshalText(text []byte) error {
	name := string(text)
	*p = parameter(name)
	if !slices.Contains(publishFields, name) && !slices.Contains(userFields, name) {
		return unknownParameter(name)
	}
	return nil
}

// readJSON reads a body that is a JSON object with all parameters.
func readJSON(r *http.Request, body []byte, fields map[string]string, props *packet.MessageProperties) error {
	if t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); t != "application/json" {
		return refuse(http.StatusBadRequest, "topic is missing: put it into the query, a header, or a JSON object in the body (Content-Type: application/json)")
	}
	var object map[parameter]json.RawMessage
	if err := json.Unmarshal(body, &object); err != nil {
		if errors.As(err, new(*refusal)) {
			return err
		}
		text := err.Error()
		if other, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its text contains names of Go types
			text = "got a value of type " + other.Value
		}
		return refuse(http.StatusBadRequest, "the body is not a JSON object: "+text)
	}
	for _, name := range userFields {
		if raw, there := object[parameter(name)]; there {
			user, err := userObjects(name, raw)
			if err != nil {
				return err
			}
			props.UserProperties = append(props.UserProperties, user...)
			delete(object, parameter(name))
		}
	}
	for name, raw := range object {
		setField(fields, string(name), raw)
	}
	return nil
}

// setField sets a parameter to the text of a valid JSON value.
func setField(fields map[string]string, name string, raw json.RawMessage) {
	switch raw[0] {
	case 'n': // null
	case '"':
		var text string
		_ = json.Unmarshal(raw, &text)
		fields[name] = text
	case '{', '[': // a payload that is JSON itself; decoding it would take many times its size
		var text bytes.Buffer
		_ = json.Compact(&text, raw)
		fields[name] = text.String()
	default:
		fields[name] = string(raw)
		if n, err := strconv.ParseFloat(string(raw), 64); err == nil && name != "payload" { // a payload is sent as written
			fields[name] = strconv.FormatFloat(n, 'f', -1, 64)
		}
	}
}

// oversized returns the name of a property that is longer than MQTT permits, "" if there is none.
func oversized(p *packet.MessageProperties) string {
	switch {
	case len(p.ContentType) > math.MaxUint16:
		return "content_type"
	case len(p.ResponseTopic) > math.MaxUint16:
		return "response_topic"
	case len(p.CorrelationData) > math.MaxUint16:
		return "correlation_data"
	case slices.ContainsFunc(p.UserProperties,
		func(u mqtt.UserProperty) bool { return max(len(u.Key), len(u.Value)) > math.MaxUint16 }):
		return "user_property"
	}
	return ""
}

// makePublish converts parameters to a message.
func makePublish(fields map[string]string, payload []byte, props *packet.MessageProperties) (*publishRequest, error) {
	m := &mqtt.Message{Topic: fields["topic"], Payload: payload}
	if m.Topic == "" {
		return nil, refuse(http.StatusBadRequest, "topic is missing")
	}
	switch fields["encoding"] {
	case "", "plain":
	case "base64":
		var err error
		if m.Payload, err = base64.StdEncoding.AppendDecode(nil, bytes.TrimSpace(payload)); err != nil {
			return nil, refuse(http.StatusBadRequest, "payload: "+err.Error())
		}
		if hasSlack(m.Payload) { // the decoder skips line breaks
			m.Payload = bytes.Clone(m.Payload)
		}
	default:
		return nil, refuse(http.StatusBadRequest, fmt.Sprintf("encoding %.100q must be plain or base64", fields["encoding"]))
	}
	switch fields["qos"] {
	case "", "0":
	case "1", "2":
		m.QoS = mqtt.QoS(fields["qos"][0] - '0')
	default:
		return nil, refuse(http.StatusBadRequest, fmt.Sprintf("qos %.100q must be 0, 1 or 2", fields["qos"]))
	}
	switch fields["retain"] {
	case "", "false", "0":
	case "true", "1":
		m.Retain = true
	default:
		return nil, refuse(http.StatusBadRequest, fmt.Sprintf("retain %.100q must be true or false", fields["retain"]))
	}
	if text := fields["message_expiry_interval"]; text != "" {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, refuse(http.StatusBadRequest, fmt.Sprintf("message_expiry_interval %.100q is not a number of seconds", text))
		}
		m.Expires = time.Now().Add(time.Duration(n) * time.Second)
	}
	props.ContentType, props.HasContentType = fields["content_type"], fields["content_type"] != ""
	props.ResponseTopic, props.HasResponseTopic = fields["response_topic"], fields["response_topic"] != ""
	props.CorrelationData, props.HasCorrelationData = []byte(fields["correlation_data"]), fields["correlation_data"] != ""
	if name := oversized(props); name != "" {
		return nil, refuse(http.StatusBadRequest, fmt.Sprintf("%s has more than %d bytes", name, math.MaxUint16))
	}
	m.Properties = props.Append(nil)
	if _, err := packet.DecodeProperties(m.Properties); err != nil {
		return nil, refuse(http.StatusBadRequest, err.Error())
	}
	return &publishRequest{Credentials: credentialsOf(fields), message: m, timeout: fields["timeout"]}, nil
}

// userFields are the parameter names of user properties. The last one is VerneMQ's.
var userFields = []string{"user_property", "user_properties"}

// userProperties reads the user properties of the query and of headers in their order. Each is
// NAME=VALUE, or JSON for userObjects.
func userProperties(r *http.Request) (list []mqtt.UserProperty, err error) {
	query := r.URL.Query()
	for _, name := range userFields {
		texts := append(query[name], r.Header.Values(strings.ReplaceAll(name, "_", "-"))...)
		for _, text := range append(texts, r.Header.Values(name)...) {
			text = strings.TrimSpace(text)
			if strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") {
				some, err := userObjects(name, []byte(text))
				if err != nil {
					return nil, err
				}
				list = append(list, some...)
				continue
			}
			k, v, ok := strings.Cut(text, "=")
			if !ok {
				return nil, refuse(http.StatusBadRequest, fmt.Sprintf(`%s %.100q is neither NAME=VALUE nor [{"NAME": "VALUE"}]`, name, text))
			}
			list = append(list, mqtt.UserProperty{Key: k, Value: v})
		}
	}
	return list, nil
}

var errUserObjects = errors.New(`want {"NAME": "VALUE"} or an array of such objects`)

// userObjects reads {"NAME": "VALUE", ...}, or an array of such objects. It keeps the order and
// repeated names. Numbers, true and false become text.
//
// Spec: MQTT 5.0 §3.3.2.3.7.
func userObjects(name string, text []byte) (list []mqtt.UserProperty, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	t, err := d.Token()
	switch {
	case err != nil:
	case t == json.Delim('{'):
		list, err = members(d, nil)
	case t == json.Delim('['):
		for err == nil && d.More() {
			if t, err = d.Token(); err == nil && t != json.Delim('{') {
				err = errUserObjects
			}
			if err == nil {
				list, err = members(d, list)
			}
		}
		if err == nil {
			_, err = d.Token() // the closing bracket
		}
	case t != nil:
		err = errUserObjects
	}
	if err == nil {
		if _, rest := d.Token(); rest != io.EOF {
			err = errUserObjects
		}
	}
	if err != nil {
		return nil, refuse(http.StatusBadRequest, name+": "+err.Error())
	}
	return list, nil
}

// maxUserProperties limits those of one parameter. Parsed, each takes many times its size.
const maxUserProperties = 1024

// members appends the members of the object that d has just entered, up to its closing brace.
func members(d *json.Decoder, list []mqtt.UserProperty) ([]mqtt.UserProperty, error) {
	for d.More() {
		if len(list) == maxUserProperties {
			return nil, fmt.Errorf("more than %d user properties", maxUserProperties)
		}
		k, err := d.Token()
		if err != nil {
			return nil, err
		}
		v, err := d.Token()
		if err != nil {
			return nil, err
		}
		if _, nested := v.(json.Delim); nested || v == nil {
			return nil, fmt.Errorf("the value of %.100q is not a string", k)
		}
		list = append(list, mqtt.UserProperty{Key: fmt.Sprint(k), Value: fmt.Sprint(v)})
	}
	_, err := d.Token()
	return list, err
}
