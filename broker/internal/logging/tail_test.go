package logging

import (
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/shared"
)

func TestTail_HidesScriptsFromReadOnlyKeys(t *testing.T) {
	l, err := Open(core.LogConfig{Console: "console", Format: "text", Level: "info"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	l.Info("ordinary")
	l.Info("confidential", "script", "a.lua")
	l.Error("a script hook failed", "script", "a.lua", "err", "confidential")
	commands, keys := admin.NewRegistry(), admin.NewKeys(shared.New(), admin.KeysConfig{}, rand.Reader)
	if err := commands.Add(l.tailCommand()); err != nil {
		t.Fatal(err)
	}
	h := web.New(web.Options{Registry: commands, Modules: web.DefaultModules(), Keys: keys, Now: time.Now,
		Routes: func(o web.Options) []web.Route { return []web.Route{o.CommandRoute()} }})
	for scope, want := range map[string]int{"mgmt": 2, "view": 0} {
		key, _, _ := keys.Create(t.Context(), time.Now(), admin.Grant{Scopes: []string{scope}})
		r, w := httptest.NewRequest(http.MethodGet, "/api/v1/log/tail?--no-scripts=false", nil), httptest.NewRecorder()
		r.Header.Set("X-Api-Key", key)
		h.ServeHTTP(w, r)
		if got := w.Body.String(); strings.Count(got, "confidential") != want || !strings.Contains(got, "ordinary") {
			t.Errorf("scope %s: %s", scope, got)
		}
	}
}
