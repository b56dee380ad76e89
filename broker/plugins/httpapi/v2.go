package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
)

// command runs a command for a request of the module api2.
func (a api) command(r *http.Request, words ...string) (admin.Result, error) {
	call, err := a.Registry.ParseFor(r.Context(), web.Mountpoint(r), words)
	if err != nil {
		return nil, err
	}
	if err := admin.Reserve(r.Context(), web.RequestBytes); err != nil {
		return nil, err
	}
	result, err := a.Run(r, call)
	if err == nil && !call.Changes() {
		err = admin.ReserveOutput(r.Context(), result, false)
	}
	return result, err
}

// serveClient returns whether a client is connected, and with topics also its subscriptions:
// {"status":"online","topics":{"a/#":1}}.
func (a api) serveClient(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Get("client_id") == "" {
		web.Answer(w, r, http.StatusBadRequest, admin.Alert{"client_id= is missing"})
		return
	}
	words := []string{"session", "show", "--client_id=" + q.Get("client_id"), mountpointFlag(r), "--limit=0", "--is_online"}
	topics := flag(q, "topics")
	if topics {
		words = append(words, "--topic", "--qos")
	}
	result, err := a.command(r, words...)
	t, ok := result.(admin.Table)
	if err == nil && !ok {
		err = errors.New("session show has no table")
	}
	if err != nil {
		web.Answer(w, r, statusOf(err), web.AlertOf(r, err.Error()))
		return
	}
	status, list := "unknown", map[string]any{}
	at := func(row []any, column string) any {
		if i := slices.Index(t.Columns, column); i >= 0 && i < len(row) {
			return row[i]
		}
		return nil
	}
	for _, row := range t.Rows {
		if online, _ := at(row, "is_online").(bool); online {
			status = "online"
		} else if status == "unknown" {
			status = "offline"
		}
		if name, ok := at(row, "topic").(string); ok {
			list[name] = at(row, "qos")
		}
	}
	out := map[string]any{"status": status}
	if topics {
		out["topics"] = list
	}
	web.WriteJSON(w, http.StatusOK, out)
}

// flag reports whether a query has a parameter with a value other than false.
func flag(q url.Values, name string) bool { return q.Has(name) && q.Get(name) != "false" }

// serveDisconnect disconnects a client if it is connected, and returns {"result":"ok"}.
func (a api) serveDisconnect(w http.ResponseWriter, r *http.Request) {
	if !a.MayChange(w, r) {
		return
	}
	q := r.URL.Query()
	if q.Get("client_id") == "" {
		web.Answer(w, r, http.StatusBadRequest, admin.Alert{"client_id= is missing"})
		return
	}
	words := []string{"session", "disconnect", "client-id=" + q.Get("client_id"), mountpointFlag(r)}
	if flag(q, "cleanup") {
		words = append(words, "--cleanup")
	}
	switch _, err := a.command(r, words...); {
	case errors.Is(err, context.Canceled):
	case err != nil:
		web.Answer(w, r, statusOf(err), web.AlertOf(r, err.Error()))
	default:
		web.WriteJSON(w, http.StatusOK, map[string]any{"result": "ok"})
	}
}

// mountpointFlag returns the flag for the mountpoint of a request. The default is that of its API key.
func mountpointFlag(r *http.Request) string {
	return "--mountpoint=" + cmp.Or(r.URL.Query().Get("mountpoint"), web.Mountpoint(r))
}

// statusOf returns the HTTP status for the error of a command.
func statusOf(err error) int {
	if errors.Is(err, admin.ErrForbidden) {
		return http.StatusForbidden
	}
	if errors.Is(err, admin.ErrNoMemory) {
		return http.StatusTooManyRequests
	}
	return http.StatusInternalServerError
}
