package brokertest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
)

// Hooks returns a plugin that has nothing but hooks, which implement interfaces of package hook.
func Hooks(name string, hooks any) broker.Plugin { return hooksOnly{name, hooks} }

// ShortLogins are hooks that accept each client with a credential that expires after a second.
type ShortLogins struct{}

// AuthOnRegister implements the hook.
func (ShortLogins) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, &hook.RegisterResult{Expires: time.Now().Add(time.Second)}
}

type hooksOnly struct {
	name  string
	hooks any
}

func (p hooksOnly) Name() string                            { return p.name }
func (hooksOnly) Start(context.Context, *broker.Host) error { return nil }
func (hooksOnly) Stop(context.Context) error                { return nil }
func (p hooksOnly) Hooks() hook.Plugin                      { return hook.Plugin{Hooks: p.hooks} }

// Services returns a plugin that has nothing but services.
func Services(byName map[string]broker.Service) broker.Plugin { return servicesOnly(byName) }

type servicesOnly map[string]broker.Service

func (servicesOnly) Name() string               { return "services" }
func (servicesOnly) Stop(context.Context) error { return nil }

func (p servicesOnly) Start(_ context.Context, host *broker.Host) (err error) {
	for name, s := range p {
		err = errors.Join(err, host.SetService(name, s))
	}
	return err
}

// Admin runs an admin command, such as "session show", and returns its output or the text of its error.
func (b *Broker) Admin(line string) string {
	b.t.Helper()
	commands := admin.NewRegistry()
	if err := commands.Add(b.Commands()...); err != nil {
		b.t.Fatal(err)
	}
	call, err := commands.Parse(strings.Fields(line))
	if err != nil {
		return err.Error()
	}
	result, err := commands.Execute(b.t.Context(), call)
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	if err := admin.WriteText(&out, result, admin.Screen{}); err != nil {
		b.t.Fatal(err)
	}
	return out.String()
}

// HTTPPublish returns the handler of the plugin http_pub, for any path and without API keys.
func (b *Broker) HTTPPublish() http.Handler {
	return b.publisher.Routes(broker.HTTPListener{})[0].Handler
}

// HTTPRequest sends a POST with a query to /restmqtt/api/v1/request, without an API key.
func (b *Broker) HTTPRequest(query, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	b.publisher.Routes(broker.HTTPListener{})[1].Handler.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/?"+query, strings.NewReader(body)))
	return w
}

// Post sends a request to HTTPPublish. header has pairs of names and values.
func (b *Broker) Post(target, body string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, target, strings.NewReader(body))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	b.HTTPPublish().ServeHTTP(w, r)
	return w
}

// Passwords returns the settings that enable the plugin passwd with a file of users, each "NAME:PASSWORD".
func Passwords(t testing.TB, users ...string) []string {
	t.Helper()
	var text strings.Builder
	for _, u := range users {
		line, err := passwd.HashLine(u, []byte("salt of test"))
		if err != nil {
			t.Fatal(err)
		}
		text.WriteString(line + "\n")
	}
	file := filepath.Join(t.TempDir(), "passwd")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"plugins.passwd=on", "passwd.password_file=" + file}
}
