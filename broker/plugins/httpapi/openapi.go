package httpapi

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
)

// object is a JSON object of the OpenAPI document.
type object = map[string]any

// openAPI returns the OpenAPI document for the commands and the other paths.
//
// Spec: OpenAPI 3.0.3.
func (a api) openAPI() object {
	paths := object{}
	for _, c := range a.Registry.Commands() {
		paths["/api/v1/"+strings.ReplaceAll(c.Path, " ", "/")] = operations(c)
	}
	maps.Copy(paths, fixedPaths)
	return object{
		"openapi": "3.0.3",
		"info": object{"title": "LuneMQ", "version": a.Version, "description": "Admin commands and health of a broker. Send requests that change state as POST. " +
			"GET is accepted too if the key is in the header x-api-key or, except from browsers, in the user name."},
		"paths": paths,
		"components": object{
			"securitySchemes": object{
				"key":   object{"type": "apiKey", "in": "header", "name": "x-api-key"},
				"basic": object{"type": "http", "scheme": "basic", "description": "The key is the user name, the password is empty."},
			},
			"schemas": object{
				"text":   answerSchema("text", text),
				"alert":  answerSchema("alert", list(text)),
				"health": object{"type": "object", "required": []string{"status"}, "properties": object{"status": object{"type": "string", "enum": []string{"OK", "DOWN"}}, "reasons": list(text)}},
			},
			"responses": object{"alert": response("The request is malformed, not permitted, or rate limited.", reference("schemas/alert"))},
		},
		"security": []any{object{"key": []string{}}, object{"basic": []string{}}},
	}
}

// text is the schema of a string.
var text = object{"type": "string"}

func list(of object) object { return object{"type": "array", "items": of} }

// reference returns a reference to a component.
func reference(name string) object { return object{"$ref": "#/components/" + name} }

// refused adds the errors of the API key check, and the statuses in also, to responses.
func refused(responses object, also ...string) object {
	for _, status := range append(also, "401", "403", "429") {
		responses[status] = reference("responses/alert")
	}
	return responses
}

func response(text string, schema object) object {
	return object{"description": text, "content": object{"application/json": object{"schema": schema}}}
}

// answerSchema returns the schema of {"type":KIND,KIND:...}.
func answerSchema(kind string, of object) object {
	return object{"type": "object", "required": []string{"type", kind}, "properties": object{"type": object{"type": "string", "enum": []string{kind}}, kind: of}}
}

// operations describes a command as POST, and also as GET if it changes nothing.
func operations(c *admin.Command) object {
	summary, rest, _ := strings.Cut(c.Doc, "\n")
	if c.Words != "" {
		rest += "\n\n" + c.Words + " is added to the query without a name: ?" + url.QueryEscape(c.Words)
	}
	op := func(method string) object {
		return object{
			"operationId": method + "_" + strings.ReplaceAll(strings.ReplaceAll(c.Path, " ", "_"), "-", "_"), "tags": []string{strings.Fields(c.Path)[0]},
			"summary": summary, "description": strings.TrimSpace(rest), "parameters": parameters(c),
			"responses": refused(object{"200": answers(c)}, "400"),
		}
	}
	ops := object{"post": op("post")}
	if !c.Changes {
		ops["get"] = op("get")
	}
	return ops
}

// answers describes the response to a valid call.
func answers(c *admin.Command) object {
	if c.Streams {
		return object{"description": "One object per line, streamed; or a file.", "content": object{
			"application/x-ndjson": object{"schema": reference("schemas/text")}, "application/octet-stream": object{"schema": object{"type": "string", "format": "binary"}}}}
	}
	r := response("The result, or an alert that says why the command failed. Send Accept: text/plain or text/csv to get it as text.", result(c))
	for _, media := range []string{"text/plain", "text/csv"} {
		r["content"].(object)[media] = object{"schema": text}
	}
	return r
}

// result returns the schema of a command's result. A table has only the columns that the command
// declares, and that of the node.
func result(c *admin.Command) object {
	columns := object{}
	for _, name := range c.Columns {
		columns[name] = object{"description": "text, number, true or false, or null", "nullable": true}
	}
	if c.Scope == admin.ScopeAll {
		columns["node"], columns["result"] = text, text // result: for nodes that returned no table
	}
	table := answerSchema("table", list(object{"type": "object", "properties": columns, "additionalProperties": len(c.Columns) == 0}))
	table["properties"].(object)["note"] = text
	return object{"oneOf": []any{table, reference("schemas/text"), reference("schemas/alert")}}
}

func parameters(c *admin.Command) []any {
	list := []any{}
	add := func(name, doc string, required bool, schema object) {
		list = append(list, object{"name": name, "in": "query", "description": doc, "required": required, "allowEmptyValue": !required, "schema": schema})
	}
	for _, a := range c.Args {
		add(a.Name, a.Doc, a.Required, text)
	}
	for _, f := range c.Flags {
		schema := text
		if f.Kind == admin.FlagBool {
			schema = object{"type": "boolean"}
		}
		add("--"+f.Name, f.Doc, false, schema)
	}
	return list
}

// query describes a parameter of a path that is not a command.
func query(name, doc string, required bool) object {
	return object{"name": name, "in": "query", "description": doc, "required": required, "schema": text}
}

// health describes the path of a health check.
func health(id, summary string) object {
	return object{"get": object{"operationId": id, "summary": summary, "security": []any{object{}, object{"key": []string{}}, object{"basic": []string{}}},
		"responses": refused(object{"200": response("The check succeeded.", reference("schemas/health")), "503": response("The check failed for these reasons.", reference("schemas/health"))})}}
}

// v2 describes a path of the module api2. field is always in the response, with one of values.
func v2(method, id, summary, field string, values []string, also object, parameters ...any) object {
	properties := object{field: object{"type": "string", "enum": values}}
	maps.Copy(properties, also)
	answer := object{"type": "object", "required": []string{field}, "properties": properties, "additionalProperties": false}
	return object{method: object{"operationId": id, "summary": summary, "parameters": append(parameters, query("client_id", "client identifier", true), query("mountpoint", "its mountpoint", false)),
		"responses": refused(object{"200": response("The result.", answer), "404": object{"description": "The listener does not serve the module http_v2_api."}}, "400", "500")}}
}

// fixedPaths describes the paths that are not commands.
var fixedPaths = object{
	"/health":                        health("health", "Whether the node serves clients"),
	"/health/ping":                   health("health_ping", "Liveness: fails if the broker needs a restart"),
	"/health/ready":                  health("health_ready", "Whether the broker is ready"),
	"/health/listeners":              health("health_listeners", "Whether the listeners are running"),
	"/health/listeners_full_cluster": health("health_cluster", "Whether the listeners of all nodes are running"),
	"/status.json": object{"get": object{"operationId": "status", "summary": "Statistics of the node",
		"parameters": []any{query("past", "true = include the history of the last 12 hours, oldest first", false)},
		"responses":  refused(object{"200": response("An object with the name of the node.", list(object{"type": "object", "additionalProperties": object{"type": "object"}}))})}},
	"/metrics": object{"get": object{"operationId": "metrics", "summary": "Metrics of the node for Prometheus", "responses": refused(object{"200": object{
		"description": "Prometheus' text format.", "content": object{"text/plain": object{"schema": text}}}})}},
	"/restmqtt/api/v1/publish": object{"post": publish("post"), "put": publish("put")},
	"/restmqtt/api/v1/request": object{"post": publishAndWait()},
	"/api/v2/client": v2("get", "v2_client", "Whether a client is connected", "status", []string{"online", "offline", "unknown"},
		object{"topics": object{"type": "object", "description": "QoS by topic filter", "additionalProperties": object{"type": "integer"}}}, query("topics", "true: include its subscriptions", false)),
	"/api/v2/disconnect": v2("post", "v2_disconnect", "Disconnect a client", "result", []string{"ok", "not found"}, nil, query("cleanup", "true: delete its session too", false)),
}

// publishFields describes the parameters of a message that is published over HTTP.
var publishFields = object{
	"topic": object{"type": "string", "description": "topic name"}, "payload": object{"description": "the payload; a value that is not a string is published as JSON"},
	"encoding": object{"type": "string", "enum": []string{"plain", "base64"}, "description": "encoding of the payload in this request"},
	"qos":      object{"type": "integer", "enum": []int{0, 1, 2}}, "retain": object{"type": "boolean"},
	"client_id": object{"type": "string", "description": "client identifier of the publisher, which plugins authorize"}, "user": text, "password": text,
	"message_expiry_interval": object{"type": "integer", "description": "seconds"}, "content_type": text, "response_topic": text, "correlation_data": text,
	"user_property": userProperty, "user_properties": userProperty,
}

// userProperty accepts an object or an array of objects. The array is for repeated names, which
// most programs cannot write in one object.
var (
	userObject   = object{"type": "object", "additionalProperties": object{"oneOf": []object{text, {"type": "number"}, {"type": "boolean"}}}}
	userProperty = object{"description": "names and values, or an array of such objects", "oneOf": []object{userObject, list(userObject)}}
)

// publish describes /restmqtt/api/v1/publish for one method.
func publish(method string) object {
	parameters := []any{}
	for _, name := range slices.Sorted(maps.Keys(publishFields)) {
		p := query(name, "", false)
		p["schema"] = publishFields[name]
		switch name {
		case "payload":
			p["schema"] = text
		case "user_property", "user_properties":
			p["schema"], p["description"] = list(text), "NAME=VALUE, any number of times; or JSON, as in the body"
		}
		parameters = append(parameters, p)
	}
	no := func(why string) object {
		return response(why, object{"type": "object", "properties": object{"error": text, "type": text, "alert": list(text)}})
	}
	return object{"operationId": method + "_restmqtt_publish", "summary": "Publish a message", "parameters": parameters,
		"description": "If the topic is in the query or in a header, the body is the payload. Otherwise the body is an object with all parameters. The module http_pub serves it.",
		"requestBody": object{"content": object{"application/json": object{"schema": object{"type": "object", "properties": publishFields}}, "*/*": object{"schema": object{}}}},
		"responses": object{"200": response("The message was accepted. This has the same meaning as an acknowledgement over MQTT.", object{"type": "object", "required": []string{"result", "copies"},
			"properties": object{"result": object{"type": "string", "enum": []string{"ok"}}, "copies": object{"type": "integer", "description": "number of deliveries created"}}}),
			"400": no("The request cannot be read."), "401": no("The API key is missing or lacks the scope, or the client is refused."), "403": no("A plugin refused the message."),
			"404": object{"description": "The listener does not serve the module http_pub."},
			"413": no("The message is too large."), "429": no("Too many requests, or the client has reached max_message_rate."), "503": no("The message cannot be stored, memory is low, or a plugin failed.")}}
}

func (a api) serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	web.WriteJSON(w, http.StatusOK, a.openAPI())
}

// publishAndWait describes /restmqtt/api/v1/request.
func publishAndWait() object {
	o := publish("post")
	o["operationId"], o["summary"] = "post_restmqtt_request", "Publish a message and wait for the response"
	o["description"] = "It takes the parameters of /restmqtt/api/v1/publish, of which response_topic is required. It needs http_pub.max_request_timeout."
	o["parameters"] = append(o["parameters"].([]any), query("timeout", "seconds to wait, or a duration such as 500ms", false))
	responses := o["responses"].(object)
	responses["200"] = response("The first response.", object{"type": "object", "required": []string{"result", "response"},
		"properties": object{"result": text, "response": object{"type": "object",
			"properties": object{"topic": text, "payload": text, "payload_encoding": text, "content_type": text}}}})
	responses["404"] = object{"description": "The topic has no subscriber, or the listener does not serve the module http_pub."}
	responses["504"] = object{"description": "No response has arrived in time."}
	return o
}
