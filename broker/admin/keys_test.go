package admin

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/shared"
)

var keyNow = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// openKeys returns the API keys in a file of shared records.
func openKeys(t *testing.T, path string, config KeysConfig) *Keys {
	t.Helper()
	r, err := shared.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return NewKeys(r, config, rand.Reader)
}

func checkKey(k *Keys, at time.Time, key, scope string) error {
	_, err := k.Check(at, key, scope)
	return err
}

func TestKeys_SurviveOpening(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shared.db")
	k := openKeys(t, path, KeysConfig{})
	key, _, err := k.Create(t.Context(), keyNow, Grant{Scopes: []string{"mgmt", "metrics"}, Expires: keyNow.Add(time.Hour)})
	if err != nil || len(key) < 43 {
		t.Fatalf("got %q, %v", key, err)
	}
	if _, err := k.Add(t.Context(), keyNow.Add(time.Second), "own-key", Grant{Scopes: []string{"health"}}); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil || bytes.Contains(data, []byte(key)) || bytes.Contains(data, []byte("own-key")) {
		t.Errorf("the file holds a key in clear text: %v\n%s", err, data)
	}
	k = openKeys(t, path, KeysConfig{})
	for _, c := range []struct {
		key, scope string
		at         time.Time
		want       error
	}{
		{key, "mgmt", keyNow, nil},
		{key, "metrics", keyNow, nil},
		{key, "health", keyNow, ErrKeyScope},
		{key, "mgmt", keyNow.Add(time.Hour), ErrKeyExpired},
		{key + "x", "mgmt", keyNow, ErrKeyUnknown},
		{"", "mgmt", keyNow, ErrKeyUnknown},
		{"own-key", "health", keyNow.AddDate(100, 0, 0), nil},
	} {
		if got := checkKey(k, c.at, c.key, c.scope); got != c.want {
			t.Errorf("Check(%.5s, %s): got %v, want %v", c.key, c.scope, got, c.want)
		}
	}
	if _, err := k.Delete(t.Context(), key, "mgmt"); err != nil {
		t.Errorf("Delete: %v", err)
	}
	if _, err := k.Delete(t.Context(), k.List()[0].ID, ""); err != nil {
		t.Errorf("Delete by ID: %v", err)
	}
	if err := checkKey(openKeys(t, path, KeysConfig{}), keyNow, key, "metrics"); err != ErrKeyUnknown {
		t.Errorf("a deleted key: got %v", err)
	}
}

func TestKeys_Limits(t *testing.T) {
	path := filepath.Join(t.TempDir(), "apikeys.json")
	k := openKeys(t, path, KeysConfig{})
	k.Apply(KeysConfig{MinLength: 8, MaxDays: 30})
	day := 24 * time.Hour
	f := func(want, key, scope string, expires time.Time) {
		t.Helper()
		_, err := k.Add(t.Context(), keyNow, key, Grant{Scopes: strings.Fields(scope), Expires: expires})
		if !errors.Is(err, ErrUsage) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	f("min_apikey_length is 8", "1234567", "mgmt", keyNow.Add(day))
	f(`must not contain ":"`, "1234:5678", "mgmt", keyNow.Add(day))
	f(`unknown scope "mgnt", did you mean "mgmt"?`, "12345678", "mgnt", keyNow.Add(day))
	f("no scope", "12345678", "", keyNow.Add(day))
	f("is in the past", "12345678", "mgmt", keyNow)
	f("max_apikey_expiry_days is 30", "12345678", "mgmt", keyNow.Add(31*day))
	f("max_apikey_expiry_days is 30", "12345678", "mgmt", time.Time{})
	if _, err := k.Add(t.Context(), keyNow, "12345678", Grant{Scopes: []string{"mgmt"}, Expires: keyNow.Add(30 * day)}); err != nil {
		t.Error(err)
	}
}

func TestImportFile_RefusesDamage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "apikeys.json")
	for _, data := range []string{"{", `{"version":2}`, "", `{"version":1,"keys":[{"scope":"mgmt"}]}`} {
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := NewKeys(shared.New(), KeysConfig{}, rand.Reader).ImportFile(t.Context(), path); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%q: got %v", data, err)
		}
	}
}

func TestKeys_FailedWriteChangesNothing(t *testing.T) {
	k := openKeys(t, filepath.Join(t.TempDir(), "missing", "apikeys.json"), KeysConfig{})
	if _, err := k.Add(t.Context(), keyNow, "key", Grant{Scopes: []string{"mgmt"}}); err == nil || errors.Is(err, ErrUsage) {
		t.Errorf("got %v", err)
	}
	if checkKey(k, keyNow, "key", "mgmt") != ErrKeyUnknown {
		t.Error("a key that was not written is in force")
	}
}

func TestKeyCommands(t *testing.T) {
	r := NewRegistry()
	k := openKeys(t, filepath.Join(t.TempDir(), "apikeys.json"), KeysConfig{})
	now := keyNow
	if err := r.Add(KeyCommands(k, func() time.Time { return now })...); err != nil {
		t.Fatal(err)
	}
	must := func(line string) Result {
		t.Helper()
		got, err := run(r, line)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		return got
	}
	key := string(must("api-key create scope=metrics,health expires=2026-03-02T00:00:00").(Text))
	if err := checkKey(k, now, key, "health"); err != nil {
		t.Error(err)
	}
	now = now.Add(time.Second)
	if got := must("api-key add key=mykey"); got != Text("ok") {
		t.Errorf("add: got %v", got)
	}
	now = now.AddDate(0, 0, 2)
	table := must("api-key show").(Table)
	if len(table.Rows) != 3 || table.Rows[0][3] != true || table.Rows[2][1] != "mgmt" || table.Rows[2][3] != false {
		t.Errorf("show: got %v", table.Rows)
	}
	if got := must("api-key show scope=mgmt").(Table); len(got.Rows) != 1 {
		t.Errorf("show scope=mgmt: got %v", got.Rows)
	}
	if got := must("api-key delete key=mykey scope=mgmt"); got != Text("ok") {
		t.Errorf("delete: got %v", got)
	}
	if _, err := run(r, "api-key delete key=mykey"); err == nil {
		t.Error("deleting twice: got no error")
	}
	if _, err := run(r, "api-key create expires=tomorrow"); !errors.Is(err, ErrUsage) {
		t.Errorf("expires=tomorrow: got %v", err)
	}
}

// TestImportFile: the keys of an earlier version and keys in clear text work, no clear text stays, and the file of an
// older backup does not revive a deleted key.
func TestImportFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "apikeys.json")
	k := NewKeys(shared.New(), KeysConfig{}, rand.Reader)
	importFile := func(entries string) {
		t.Helper()
		if err := errors.Join(os.WriteFile(path, []byte(`{"version":1,`+entries+`}`), 0o600), k.ImportFile(t.Context(), path)); err != nil {
			t.Fatal(err)
		}
	}
	hashed := func(key string) string { return `{"hash":"` + hashKey(key) + `","scope":"mgmt"}` }
	importFile(`"keys":[{"key":"open-sesame","scope":"mgmt"},` + hashed("old") + `],"deleted":[` + hashed("gone") + `]`)
	if err := errors.Join(checkKey(k, keyNow, "open-sesame", "mgmt"), checkKey(k, keyNow, "old", "mgmt")); err != nil {
		t.Error(err)
	}
	text, err := os.ReadFile(path + ".imported")
	if _, left := os.Stat(path); err != nil || left == nil || strings.Contains(string(text), "sesame") {
		t.Errorf("the file was not replaced by one with hashes: %v\n%s", err, text)
	}
	if _, err := k.Delete(t.Context(), "old", ""); err != nil {
		t.Fatal(err)
	}
	importFile(`"keys":[` + hashed("old") + `,` + hashed("gone") + `]`)
	if list := k.List(); len(list) != 1 {
		t.Errorf("got %v", list)
	}
}

// TestKeyCommands_Names: a key is found by its name, keeps it in all scopes, and can be changed without a new secret.
func TestKeyCommands_Names(t *testing.T) {
	r, k := NewRegistry(), NewKeys(shared.New(), KeysConfig{}, rand.Reader)
	if err := r.Add(KeyCommands(k, func() time.Time { return keyNow })...); err != nil {
		t.Fatal(err)
	}
	for _, x := range [][2]string{
		{"api-key add key=first name=ci expires=2099-01-01T00:00:00", ""},
		{"api-key add key=first scope=metrics", ""},
		{"api-key add key=second name=ci", "already has the name"},
		{"api-key add key=second name=second", "must not be the key"},
		{"api-key add key=second name=" + strings.Repeat("n", 65), "at most 64"},
		{"api-key add key=second name=a\x1bb", "printable"},
		{"api-key add key=second", ""},
		{"api-key set key=second", "needs name="},
		{"api-key set key=second expires=", "is empty"},
		{"api-key set key=second name=ci", "already has the name"},
		{"api-key set key=ci scope=everything", "unknown scope"},
		{"api-key set key=nobody name=x", "unknown API key"},
		{"api-key set key=ci name=deploy scope=view,mgmt", ""},
		{"api-key set key=second name=old", ""},
		{"api-key delete key=old", ""},
	} {
		if _, err := run(r, x[0]); (err == nil) != (x[1] == "") || err != nil && !strings.Contains(err.Error(), x[1]) {
			t.Errorf("%s: got %v, want %q", x[0], err, x[1])
		}
	}
	if got, want := k.Label("first"), KeyID("first")+" (deploy)"; got != want || len(k.List()) != 2 {
		t.Errorf("got %q, want %q; keys: %v", got, want, k.List())
	}
	if checkKey(k, keyNow, "first", "metrics") != ErrKeyScope || checkKey(k, keyNow.AddDate(100, 0, 0), "first", "view") != ErrKeyExpired {
		t.Errorf("the scopes were not replaced, or a new one lacks the expiry: %v", k.List())
	}
	k.Apply(KeysConfig{MaxDays: 30})
	later := keyNow.AddDate(0, 0, 40)
	if _, err := k.Change(t.Context(), keyNow.AddDate(0, 0, 20), "deploy", KeyChange{Expires: &later}); !errors.Is(err, ErrUsage) {
		t.Errorf("extending a key beyond its maximum lifetime: got %v", err)
	}
}
