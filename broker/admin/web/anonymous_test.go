package web

import (
	"net/http"
	"strings"
	"testing"
)

func TestHealth_NoPathsWithoutKey(t *testing.T) {
	const reason = `store_failing: rename /srv/mq/store/1.log data/store/2.log: input/output error (dir="/srv/mq")`
	o := fixture(t, new(int))
	o.Health.Ready = func() []string { return []string{reason} }
	check := func(h http.Handler, want string, header ...string) {
		t.Helper()
		if body := do(h, "GET", "/health", header...).Body.String(); !strings.Contains(body, strings.ReplaceAll(want, `"`, `\"`)) {
			t.Errorf("got %s, want %s", body, want)
		}
	}
	check(New(o), `store_failing: rename [path] [path]: input/output error (dir="[path]")`)
	check(NewLocal(o), reason)
}
