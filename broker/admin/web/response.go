package web

import (
	"encoding/json"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf/value"
)

// failedTable is the value of X-LuneMQ-Result for a table that shows a failure.
const failedTable = "failed"

// screenOf returns the screen that parameters of text/plain describe: style=bold;width=80.
func screenOf(params map[string]string) admin.Screen {
	width, err := strconv.Atoi(params["width"])
	if err != nil {
		width = 0
	}
	return admin.Screen{Bold: params["style"] == "bold", Width: max(0, width)}
}

// Answer writes a result in the format of the Accept header: text/plain with borders, text/csv, and
// otherwise JSON. X-LuneMQ-Result has the
// type of the result, or failedTable, for clients that do not parse it. Errors of writing are
// ignored: the client has disconnected.
func Answer(w http.ResponseWriter, r *http.Request, status int, result admin.Result) {
	describe(w, result)
	media, params := accepted(r)
	if media == "text/plain" {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(status)
		_ = admin.WriteText(w, result, screenOf(params))
		return
	}
	if media == "text/csv" {
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		w.WriteHeader(status)
		_ = admin.WriteCSV(w, result)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = admin.WriteJSON(w, result)
}

// answerPlainJSON is Answer for a call with --json. Each line of a table's note is in a header X-LuneMQ-Note. A client
// that accepts text, such as lunemq-admin, gets errors as text.
func answerPlainJSON(w http.ResponseWriter, r *http.Request, status int, result admin.Result) {
	switch x := result.(type) {
	case admin.Alert:
		if media, _ := accepted(r); media == "text/plain" {
			Answer(w, r, status, result)
			return
		}
	case admin.Table:
		var note strings.Builder
		_ = admin.WriteText(&note, admin.Text(x.Note), admin.Screen{}) // escapes control characters
		for line := range strings.Lines(note.String()) {
			w.Header().Add(noteHeader, strings.TrimSpace(line))
		}
	}
	describe(w, result)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = admin.WritePlainJSON(w, result)
}

// describe sets the headers that a result has in all formats.
func describe(w http.ResponseWriter, result admin.Result) {
	kind := result.Type()
	if t, ok := result.(admin.Table); ok && t.Failed {
		kind = failedTable
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-LuneMQ-Result", kind)
}

// accepted returns the first media type of the header Accept, and its parameters.
func accepted(r *http.Request) (media string, params map[string]string) {
	first, _, _ := strings.Cut(r.Header.Get("Accept"), ",")
	media, params, _ = mime.ParseMediaType(first)
	return media, params
}

// withoutURLSecrets returns a result for a caller with an API key. URLs of webhooks can
// contain tokens, which it hides.
func withoutURLSecrets(result admin.Result) admin.Result {
	switch x := result.(type) {
	case admin.Text:
		return admin.Text(value.HideURLSecrets(string(x)))
	case admin.Alert:
		x = slices.Clone(x)
		for i, line := range x {
			x[i] = value.HideURLSecrets(line)
		}
		return x
	case admin.Table:
		x.Note = value.HideURLSecrets(x.Note)
		rows := make([][]any, len(x.Rows))
		for i, row := range x.Rows {
			rows[i] = slices.Clone(row)
			for j, cell := range row {
				if text, ok := cell.(string); ok {
					rows[i][j] = value.HideURLSecrets(text)
				}
			}
		}
		x.Rows = rows
		return x
	}
	return result
}

func WriteJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v)
}

// check returns a handler that responds with 200 {"status":"OK"}, or with 503
// {"status":"DOWN","reasons":[...]} if a check returns reasons.
func check(checks ...func() []string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var reasons []string
		for _, f := range checks {
			if f != nil {
				reasons = append(reasons, f()...)
			}
		}
		if Anonymous(r) {
			for i, text := range reasons {
				reasons[i] = withoutPaths(text)
			}
		}
		if len(reasons) > 0 && r.Context().Value(anonymousKey{}) == true { // they may name the listeners of tenants
			reasons = []string{"the broker has tenants, so only the command lunemq health shows the reasons"}
		}
		if len(reasons) > 0 {
			WriteJSON(w, http.StatusServiceUnavailable, map[string]any{"status": "DOWN", "reasons": reasons})
			return
		}
		WriteJSON(w, http.StatusOK, map[string]any{"status": "OK"})
	})
}
