package users

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// The topics of Mosquitto's dynamic security protocol.
const (
	requestTopic  = hook.ControlPrefix + "dynamic-security/v1"
	responseTopic = requestTopic + "/response"
)

// replyGrace is how long a client stays connected after it has changed its own password or disabled itself, so that it
// gets the reply and its PUBACK.
const replyGrace = 200 * time.Millisecond

// service is the hook.Service of the protocol. A client manages its own mountpoint.
type service struct{ *plugin }

// Authorize requires a rule for the topic. Neither the ACL file nor a script can permit requests, and a user name counts
// only if its owner was authenticated for it.
func (s service) Authorize(c *hook.Client) hook.Verdict {
	policy := s.current.Load().policyOf(c)
	if policy.stored && !authenticatedHere(c) && !c.Proven {
		return hook.Verdict{Decision: hook.Deny, File: "user " + c.Username,
			Reason: "dynamic security requires the password of the stored user, or a client certificate"}
	}
	return policy.publish(requestTopic, uint8(mqtt.AtLeastOnce), false).verdict()
}

// response is the answer to one command.
type response struct {
	Command         string  `json:"command"`
	Error           string  `json:"error,omitempty"`
	Data            any     `json:"data,omitempty"`
	CorrelationData *string `json:"correlationData,omitempty"`
}

const unknownCommand = "Unknown command"

// Serve runs the commands of a request in order, each as one change. The reply goes to all subscribers of responseTopic
// in the client's mountpoint, whatever the request's Response Topic is.
func (s service) Serve(ctx context.Context, c *hook.Client, payload []byte) {
	if limited(c.Key.Mountpoint) {
		hold := s.host.Load().RequestMemory().Hold(c.Principal)
		defer hold.Close()
		ctx = admin.WithMemory(ctx, hold)
	}
	responses := s.answer(ctx, c, payload)
	for _, r := range responses {
		s.requests.Inc(1)
		if r.Error != "" {
			s.failedRequests.Inc(1)
		}
	}
	if err := s.reply(c, responses); err != nil {
		for i := range responses {
			if r := &responses[i]; r.Data != nil {
				r.Data, r.Error = nil, "Response too large; use count and offset, or raise max_message_size"
			}
		}
		if err := s.reply(c, responses); err != nil {
			s.host.Load().Log.Warn("cannot send a dynamic security reply", "client_id", c.Key.ClientID, logs.Mountpoint(c.Key.Mountpoint), "err", err)
		}
	}
	if _, spared := s.requesting.Load(c); spared {
		s.host.Load().Go(func() { time.Sleep(replyGrace); s.release(c) })
	}
}

// release ends the entry of a client in requesting, and applies the changes of its user that it was spared.
func (s service) release(c *hook.Client) {
	s.requesting.Delete(c)
	s.reviewUser(c)
}

const errRevoked = protocolError("Not authorized")

// mayContinue returns errRevoked if the client could not send its request again. A long one must not outlast its permission, nor the
// connection, which ends with an expired token or a revoked certificate.
func (s service) mayContinue(ctx context.Context, c *hook.Client) error {
	if c.Ended() || ctx.Err() != nil || s.current.Load().rejects(c) || s.Authorize(c).Decision != hook.OK ||
		c.Listener != nil && c.Listener.Chain != nil && c.Listener.Chain.Load().Admit(c).Decision != hook.OK {
		return errRevoked
	}
	return nil
}

func (s service) reply(c *hook.Client, responses []response) error {
	payload := []byte(encode(map[string]any{"responses": responses}))
	return s.host.Load().Publish(time.Now(), &mqtt.Message{Mountpoint: c.Key.Mountpoint, Topic: responseTopic, Payload: payload})
}

func (s service) answer(ctx context.Context, c *hook.Client, payload []byte) []response {
	if err := admin.Reserve(ctx, jsonCost(string(payload))); err != nil {
		return []response{{Command: unknownCommand, Error: err.Error()}}
	}
	var parsed any
	if jsonpath.CheckDepth(payload) != nil || json.Unmarshal(payload, &parsed) != nil {
		return []response{{Command: unknownCommand, Error: "Payload not valid JSON"}}
	}
	body, _ := newObject(parsed)
	v, _ := body.get("commands")
	entries, ok := v.([]any)
	if !ok {
		return []response{{Command: unknownCommand, Error: "Invalid/missing commands"}}
	}
	const responseBytes = 384 // of a response without data, and of its encoding
	if err := admin.Reserve(ctx, responseBytes*int64(len(entries))); err != nil {
		return []response{{Command: unknownCommand, Error: err.Error()}}
	}
	responses := make([]response, 0, len(entries))
	for _, entry := range entries {
		o, isObject := newObject(entry)
		name := o.optional("command", "command")
		switch {
		case !isObject:
			responses = append(responses, response{Command: unknownCommand, Error: "Command not an object"})
			continue
		case name == nil:
			responses = append(responses, response{Command: unknownCommand, Error: "Missing command"})
			continue
		}
		correlation := o.optional("correlationData", "")
		if *o.err != nil {
			return append(responses, response{Command: *name, Error: "Invalid correlationData data type."})
		}
		r := s.run(ctx, c, *name, o)
		r.CorrelationData = correlation
		responses = append(responses, r)
	}
	return responses
}

// command is a command of the protocol. It has either read or prepare.
type command struct {
	name string
	read func(directory, object) (data any, err error)
	// prepare reads the request and hashes passwords. Errors of the request are left in the object.
	prepare func(*plugin, object) func(editor) error
}

func (s service) run(ctx context.Context, c *hook.Client, name string, o object) response {
	i := slices.IndexFunc(commands, func(x command) bool { return strings.EqualFold(x.name, name) })
	if i < 0 {
		return response{Command: name, Error: unknownCommand}
	}
	x, began := commands[i], time.Now()
	if err := s.mayContinue(ctx, c); err != nil {
		return response{Command: x.name, Error: errorText(err)}
	}
	if x.read != nil {
		d, err := s.read(ctx, c.Key.Mountpoint)
		o.reserve = func(bytes int64) error { return admin.Reserve(ctx, bytes) }
		var data any
		if err == nil {
			data, err = x.read(d, o)
			err = cmp.Or(d.memory.err, err)
			d.memory.reset()
		}
		err = cmp.Or(*o.err, err)
		if err != nil {
			return response{Command: x.name, Error: errorText(err)}
		}
		return response{Command: x.name, Data: data}
	}
	if err := s.host.Load().AwaitAudit(ctx, c.Key.Mountpoint); err != nil {
		return response{Command: x.name, Error: errorText(err)}
	}
	edit := x.prepare(s.plugin, o)
	result, err := "Done", *o.err
	if err == nil {
		receipt, failed := s.update(ctx, c.Key.Mountpoint, func(e editor) error {
			if err := s.mayContinue(ctx, c); err != nil { // it may have waited for its turn
				return err
			}
			s.requesting.Store(c, true)
			err := edit(e)
			return cmp.Or(*o.err, err)
		})
		if !s.current.Load().rejects(c) {
			s.release(c)
		}
		result, err = strings.ReplaceAll(receipt.Text(result), "\n", "; "), failed
	}
	r := response{Command: x.name}
	if err != nil {
		r.Error, result = errorText(err), err.Error()
	}
	s.host.Load().Audit(web.Action{At: began, Caller: "MQTT user " + c.Username, From: c.Peer.String(),
		Command: describeCommand(x.name, o, c.Key.Mountpoint), Result: result, Failed: err != nil, Changes: true, Principal: c.Principal})
	return r
}

func errorText(err error) string {
	if text, ok := errors.AsType[protocolError](err); ok {
		return string(text)
	}
	if e, ok := errors.AsType[*missingError](err); ok {
		return titles[e.kind] + " not found"
	}
	if e, ok := errors.AsType[*existsError](err); ok {
		return titles[e.kind] + " already exists"
	}
	return err.Error()
}

// describeCommand returns a command for the audit log, without its password.
func describeCommand(name string, o object, mountpoint string) string {
	words := []string{"dynsec", name}
	for _, member := range []string{"username", "groupname", "rolename", "clientid", "acltype", "topic", "allow", "priority"} {
		if v, given := o.get(member); given {
			words = append(words, fmt.Sprintf("%s=%.200s", member, encode(v)))
		}
	}
	if mountpoint != "" {
		words = append(words, "mountpoint="+strconv.Quote(mountpoint))
	}
	return strings.Join(words, " ")
}
