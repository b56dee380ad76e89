package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf16"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
)

// Limits of one recording.
const (
	maxRecordedCalls = 10_000  // calls
	maxRecordedBytes = 8 << 20 // size of the events
	maxRecordingTime = 4 * time.Minute
)

// recording has the recorded calls of a script as events for lunemq script test. Safe for
// concurrent use.
type recording struct {
	hook, clientID string // "" = any
	limit          int

	mu     sync.Mutex // no other lock is taken while it is held
	events []recordedCall
	size   int           // bytes of their arguments
	full   chan struct{} // closed at the end of the recording
	once   sync.Once     // closes full
}

// end ends the recording because it is full or the script was unloaded.
func (r *recording) end() { r.once.Do(func() { close(r.full) }) }

// recorded holds the arguments of a call in progress until its result is known.
type recorded struct {
	to     *recording
	fields map[string]any
}

// record copies the arguments of a call if a recording wants it. The script may change the original.
func (c *call) record() {
	r := c.script.recording.Load()
	if r == nil || r.hook != "" && r.hook != c.slot.name() && r.hook != pointNames[c.slot/2] {
		return
	}
	fields := luaconv.Event(c.slot.hook(), c.in.Values())
	if r.clientID != "" && fields["client_id"] != r.clientID {
		return
	}
	c.recorded = recorded{r, fields}
}

// VerdictName returns the name of a script's answer in recordings and tests: ok (it grants), changed (it changes and
// passes), next or deny.
func VerdictName(v *hook.Verdict) string {
	if v.Changed && v.Decision == hook.Next {
		return "changed"
	}
	return [...]string{"next", "ok", "deny"}[v.Decision]
}

// recordEnd adds the call with its result to the recording.
func (c *call) recordEnd(v *hook.Verdict) {
	r := c.recorded.to
	verdict := VerdictName(v)
	switch {
	case c.err != nil:
		verdict = "error"
	case !c.slot.answers():
		verdict = "called"
	}
	args, err := json.Marshal(c.recorded.fields)
	if err != nil {
		return // impossible: Event returns only values that can be encoded
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.events) >= r.limit || r.size > maxRecordedBytes {
		return
	}
	r.events = append(r.events, recordedCall{c.slot.name(), c.began, c.recorded.fields, verdict})
	r.size += len(args)
	if len(r.events) >= r.limit || r.size > maxRecordedBytes {
		r.end()
	}
}

// recordedCall is a finished call. Its fields still have the client's secrets: searching a large payload for them is
// slow, so it is not done while the client waits.
type recordedCall struct {
	hook    string
	began   time.Time
	fields  map[string]any
	verdict string
}

// eventLines returns the calls as events for lunemq script test, and removes the secrets from their fields.
func eventLines(calls []recordedCall) (lines []string) {
	for i, c := range calls {
		redactEvent(c.fields)
		args, _ := json.Marshal(c.fields) // Event returns only values that can be encoded
		var b bytes.Buffer
		fmt.Fprintf(&b, `{"hook":%q,`, c.hook)
		if i > 0 {
			fmt.Fprintf(&b, `"after":%.3f,`, max(0, c.began.Sub(calls[i-1].began).Seconds()))
		}
		b.Write(args[1 : len(args)-1])
		fmt.Fprintf(&b, `,"expect":%q}`, c.verdict)
		lines = append(lines, ascii(b.String()))
	}
	return lines
}

// ascii replaces non-ASCII characters by JSON escapes, so that terminals and command output do not
// change them.
func ascii(s string) string {
	if strings.IndexFunc(s, func(r rune) bool { return r >= 0x7f }) < 0 {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		switch hi, lo := utf16.EncodeRune(r); {
		case r < 0x7f:
			b.WriteRune(r)
		case r > 0xffff:
			fmt.Fprintf(&b, `\u%04x\u%04x`, hi, lo)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// Record records calls of a script until it has limit calls, ctx ends or d is over. It returns them
// as lines for lunemq script test. hookName and clientID select calls, "" = any. Passwords and
// tokens are removed, see redactEvent.
func (e *Engine) Record(ctx context.Context, name, hookName, clientID string, limit int,
	d time.Duration) ([]string, error) {
	r := &recording{hook: hookName, clientID: clientID, limit: limit, full: make(chan struct{})}
	s, err := e.beginRecording(name, r)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-r.full:
	}
	s.recording.Store(nil)
	r.mu.Lock()
	calls := slices.Clone(r.events)
	r.mu.Unlock()
	return eventLines(calls), nil
}

// beginRecording starts a recording. It holds the lock, so that a script that is unloaded later
// ends the recording.
func (e *Engine) beginRecording(name string, r *recording) (*Script, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.script(name)
	if s == nil {
		return nil, errUnknown(name)
	}
	if _, known := slotsByName[r.hook]; !known && r.hook != "" && !slices.Contains(pointNames[:], r.hook) {
		return nil, fmt.Errorf("scripting: unknown hook %q for scripts", r.hook)
	}
	if !s.recording.CompareAndSwap(nil, r) {
		return nil, fmt.Errorf("scripting: %s is already being recorded; only one recording per script can run at a time", s.name)
	}
	return s, nil
}

// recordCommand returns the command "script record".
func recordCommand(path []admin.Arg, running func() (*Engine, error)) admin.Command {
	return admin.Command{
		Path: "script record",
		Doc: "Record calls of a script's hooks as events for lunemq script test\n\nThe command waits for the limit or the end of the time, then prints one JSON object\n" +
			"per line. The result of the script becomes the expected result. Payloads are\nrecorded; passwords, authentication data and tokens are removed.",
		Args: path,
		Flags: []admin.Flag{
			{Name: "hook", Kind: admin.FlagValue, Doc: "only this hook: auth_on_publish, or auth_on_publish_m5 for 5.0 only"},
			{Name: "client_id", Kind: admin.FlagValue, Doc: "only this client"},
			{Name: "limit", Kind: admin.FlagValue, Doc: fmt.Sprintf("maximum number of calls, 100 by default, up to %d", maxRecordedCalls)},
			{Name: "seconds", Kind: admin.FlagValue, Doc: fmt.Sprintf("maximum duration, 10 by default, up to %d", int(maxRecordingTime.Seconds()))},
		},
		Changes: true, // it shows data of clients
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			e, err := running()
			if err != nil {
				return nil, err
			}
			limit, err := c.Int("limit", 100, 1)
			if err != nil {
				return nil, err
			}
			seconds, err := c.Int("seconds", 10, 1)
			if err != nil {
				return nil, err
			}
			hookName, _ := c.Flag("hook")
			clientID, _ := c.Flag("client_id")
			lines, err := e.Record(ctx, c.Arg("path"), hookName, clientID, min(limit, maxRecordedCalls),
				min(time.Duration(seconds)*time.Second, maxRecordingTime))
			if err != nil {
				return nil, err
			}
			head := fmt.Sprintf("# %d calls of %s", len(lines), c.Arg("path"))
			return admin.Text(strings.Join(append([]string{head}, lines...), "\n")), nil
		},
	}
}
