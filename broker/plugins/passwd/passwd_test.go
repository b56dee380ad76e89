package passwd

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

// Computed without this package, by Python's hashlib and the reference implementation of
// Argon2: the passwords are "secret", "geheim", "secret" and "secret".
const (
	ann = "ann:$6$AAECAwQFBgcICQoL$JqsxEv/ucyxjA5DKsQ+Y8CDWaQDNQI9FpAkmfwAqWfwZLk/JEGgM0EpylrJHAZKKyFQjJeZ3nFaHjPzOzPPmPw=="
	bob = "bob:$7$101$AAECAwQFBgcICQoL$19FDyvggg0T3fMeC7wxCzZYNOBBEtm6OzIlM5AtA0Sl3/kJ+hoDyDXYfdiJWPSbMmymwUzV3Nfc2EZA9lgz6cg=="
	kim = "kim:$argon2id$v=19$m=2048,t=1,p=1$MDEyMzQ1Njc4OWFiY2RlZg$UMbRGEwRg6WQgXi6/r/9v/hTHUo0Xwuhhr8WCW5sCsw"
	leo = "leo:$argon2id$v=19$m=64,t=3,p=2$MDEyMzQ1Njc4OWFiY2RlZg$y36T4gux3wKIUGKX94ddPfhlLyuFAxZd"
)

func passwdOf(t testing.TB, text string) *Passwd {
	t.Helper()
	u, err := parseUsers("test.passwd", text)
	if err != nil {
		t.Fatal(err)
	}
	p := &Passwd{file: new(watched.File[users])}
	p.file.Current.Store(u)
	p.settingUsers.Store(new(settingUsers))
	return p
}

func TestPasswd_AuthOnRegister(t *testing.T) {
	p := passwdOf(t, "# users\n\n"+ann+"\r\n"+bob+" \n"+kim+"\n"+leo)
	f := func(user, password string, want hook.Decision) {
		t.Helper()
		v, res := p.AuthOnRegister(context.Background(), &hook.Register{Client: clientOf("u=" + user), Password: []byte(password)})
		if v.Decision != want || res != nil {
			t.Errorf("%s %s: got %+v, want %v", user, password, v, want)
		}
		if want == hook.Deny && (!v.InvalidCredentials || v.Code != mqtt.BadUserNameOrPassword || !strings.Contains(v.Reason, user) || strings.Contains(v.Reason, password)) {
			t.Errorf("%s %s: got %+v", user, password, v)
		}
	}
	f("ann", "secret", hook.OK)
	f("ann", "geheim", hook.Deny)
	f("ann", "secret ", hook.Deny)
	f("bob", "geheim", hook.OK)
	f("bob", "secret", hook.Deny)
	for _, user := range []string{"kim", "leo"} {
		f(user, "secret", hook.OK)
		f(user, "geheim", hook.Deny)
	}
	f("carl", "secret", hook.Next)
	f("", "secret", hook.Next)

	ask := func(name string, r *hook.Register, want hook.Decision) {
		t.Helper()
		if v, _ := p.AuthOnRegister(context.Background(), r); v.Decision != want || want == hook.Next && v.Reason != "the client sent "+name {
			t.Errorf("%s: got %+v, want %v", name, v, want)
		}
	}
	ask("no user name", &hook.Register{Client: clientOf("anonymous"), Password: []byte("secret")}, hook.Next)
	ask("no password", &hook.Register{Client: clientOf("u=ann")}, hook.Next)
	ask("empty password", &hook.Register{Client: clientOf("u=ann"), Password: []byte{}}, hook.Deny)
	if plugin := p.Plugin(); plugin.Name != "passwd" || !hook.NewChain([]hook.Plugin{plugin}, nil).BlocksRegister() {
		t.Errorf("got plugin %+v", plugin)
	}
}

// TestPasswd_UnknownUserCostsTheSame: checking an unknown user takes as long as checking the most
// expensive hash in the file.
func TestPasswd_UnknownUserCostsTheSame(t *testing.T) {
	f := func(text string, iterations int32) {
		t.Helper()
		if got := passwdOf(t, text).file.Current.Load().slowest.Cost(); got != iterations {
			t.Errorf("got %d iterations, want %d", got, iterations)
		}
	}
	f("", 0)
	f(ann, 0)
	f(ann+"\n"+bob+"\n"+strings.Replace(ann, "ann", "zoe", 1), 101)
	f(ann+"\n"+bob+"\n"+kim+"\n"+leo, 4096)
}

// TestPasswd_DearOnesInTurn: only a few expensive password hashes are computed at the same time,
// and none for a client that has disconnected.
func TestPasswd_DearOnesInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := passwdOf(t, ann+"\n"+strings.Replace(bob, "$101$", "$1000$", 1))
		var asked, answered atomic.Int32
		hold := make(chan struct{})
		gone := func() bool {
			asked.Add(1)
			<-hold
			return true
		}
		clients := 4 * runtime.GOMAXPROCS(0)
		for i := range clients {
			go func() {
				p.AuthOnRegister(context.Background(), &hook.Register{Client: clientOf([]string{"u=bob", "u=nobody"}[i%2]), Password: []byte("x"), Gone: gone})
				answered.Add(1)
			}()
		}
		synctest.Wait()
		if n, most := int(asked.Load()), max(1, runtime.GOMAXPROCS(0)/2); n != most {
			t.Errorf("%d are checked at a time, want %d", n, most)
		}
		if v, _ := p.AuthOnRegister(context.Background(), &hook.Register{Client: clientOf("u=ann"), Password: []byte("secret")}); v.Decision != hook.OK {
			t.Errorf("a cheap one: %+v", v)
		}
		close(hold)
		synctest.Wait()
		if n := int(answered.Load()); n != clients {
			t.Errorf("%d of %d are answered", n, clients)
		}
	})
}

func TestParseUsers_BadLines(t *testing.T) {
	hashed := strings.TrimPrefix(ann, "ann:")
	tests := []struct{ line, problem string }{
		{"secretword", "no colon"},
		{":" + hashed, "user name is empty"},
		{"a:b:" + hashed, `user "a" is not hashed, or the name has a colon`},
		{"carl:secretword", `user "carl" is not hashed`},
		{"carl:", `user "carl" is not hashed`},
		{"a\x01:" + hashed, "control character"},
		{" a:" + hashed, "begins with a character"},
		{"c:$5$AAAA$secretword", "accepted: $argon2id$, $6$ and $7$"},
		{"c:$argon2i$v=19$secretword", "accepted: $argon2id$, $6$ and $7$"},
		{"c:$argon2id$v=19$secretword", "not of the form"},
		{"c:$argon2id$v=16$m=64,t=3,p=1$AAAA$secretword", "not of the form"},
		{"c:$argon2id$v=19$m=64,t=3$AAAA$secretword", "cost of Argon2id"},
		{"c:$argon2id$v=19$m=64,t=3,p=1,x=1$AAAA$secretword", "cost of Argon2id"},
		{"c:$argon2id$v=19$m=0,t=1,p=1$AAAA$secretword", "cost of Argon2id"},
		{"c:$argon2id$v=19$m=64,t=0,p=1$AAAA$secretword", "cost of Argon2id"},
		{"c:$argon2id$v=19$m=64,t=256,p=1$AAAA$secretword", "cost of Argon2id"},
		{"c:$argon2id$v=19$m=99999999,t=1,p=1$AAAA$secretword", "cost of Argon2id"},
		{"c:$argon2id$v=19$m=262144,t=255,p=1$AAAA$secretword", "cost of Argon2id"},
		{"c:$argon2id$v=19$m=64,t=1,p=1$AAAA$secretword", "must have 16 to 64 bytes"},
		{"c:$argon2id$v=19$m=64,t=1,p=1$secretword!$UMbRGEwRg6WQgXi6/r/9v/hTHUo0Xwuhhr8WCW5sCsw", "the salt is not base64"},
		{"c:$argon2id$v=19$m=64,t=1,p=1$AAAA$UMbRGEwRg6WQgXi6!secretword/hTHUo0Xwuhhr8WCW5sCsw", "the hash is not"},
		{"c:$6$secretword", "not of the form"},
		{"c:$7$101$secretword", "not of the form"},
		{"c:$7$0$AAAA$AAAA", "iterations"},
		{"c:$7$99999999$AAAA$AAAA", "iterations"},
		{"c:$7$x$AAAA$AAAA", "iterations"},
		{"c:$6$secretword!$AAAA", "the salt is not base64"},
		{"c:$6$$AAAA", "the salt is not base64"},
		{"c:$6$AAAA$secretword!", "not 64 bytes"},
		{"c:$6$AAAA$AAAA", "not 64 bytes"},
	}
	for some := range slices.Chunk(tests, watched.MaxReported) {
		text := ann + "\n"
		for _, tt := range some {
			text += tt.line + "\n"
		}
		_, err := parseUsers("some.passwd", text)
		all, ok := err.(interface{ Unwrap() []error })
		if !ok || len(all.Unwrap()) != len(some) {
			t.Fatalf("got %v, want an error for each of %d lines", err, len(some))
		}
		for i, e := range all.Unwrap() {
			tt, bad := some[i], (*watched.LineError)(nil)
			if !errors.As(e, &bad) || bad.Line != i+2 || !strings.Contains(bad.Problem, tt.problem) || bad.Remedy == "" || bad.Text != "" {
				t.Errorf("%q: got %v, want line %d, %s", tt.line, e, i+2, tt.problem)
			}
			if strings.Contains(e.Error(), "secretword") {
				t.Errorf("%q: the error holds the password: %v", tt.line, e)
			}
		}
	}
}

func TestHashPassword_KnownValue(t *testing.T) {
	if got, want := "kim:"+HashPassword([]byte("secret"), []byte("0123456789abcdef")), kim; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestHashLine(t *testing.T) {
	salt := []byte("0123456789abcdef")
	f := func(line, want, problem string) {
		t.Helper()
		got, err := HashLine(line, salt)
		if got != want || problem == "" && err != nil || problem != "" && (err == nil || !strings.Contains(err.Error(), problem)) {
			t.Errorf("%q: got %q, %v, want %q, %s", line, got, err, want, problem)
		}
	}
	f("", "", "")
	f("# x:y", "# x:y", "")
	f("kim:secret", kim, "")
	f(kim, kim, "")
	f(ann, ann, "")
	f(bob, bob, "")
	f("x:a:b", "x:"+HashPassword([]byte("a:b"), salt), "")
	f("x:$5", "x:"+HashPassword([]byte("$5"), salt), "")
	f("x:", "", "empty password")
	f("x", "", "no colon")
	f(":y", "", "user name is empty")
	f("x:$6$y", "", "not of the form")
}

// FuzzParseUsers: no input causes a panic. A clear-text line that was hashed can be read, accepts
// its password and does not change again.
func FuzzParseUsers(f *testing.F) {
	f.Add(ann + "\n# c\r\n" + bob)
	f.Add("user:pass:word\n")
	f.Add("a:$6$$\nb:$7$1$$\nc:$\n\ufeffd:\n:")
	salt := []byte("123456789012")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := parseUsers("f", text); err != nil {
			_ = err.Error()
		}
		for line := range strings.Lines(text) {
			line = strings.TrimRight(line, "\r\n")
			hashed, err := HashLine(line, salt)
			if err != nil || strings.Contains(line, "$7$") || strings.Contains(line, "$argon2id$") { // whose cost is the file's choice
				continue
			}
			again, err := HashLine(hashed, []byte("other"))
			if err != nil || again != hashed {
				t.Fatalf("%q: %q became %q, %v", line, hashed, again, err)
			}
			u, err := parseUsers("f", hashed)
			if err != nil {
				t.Fatalf("%q: %q: %v", line, hashed, err)
			}
			name, password, _ := strings.Cut(line, ":")
			if h, known := u.byName[name]; known && hashed != line && !h.Matches([]byte(password)) {
				t.Fatalf("%q: %q does not let %q in", line, hashed, password)
			}
		}
	})
}

// TestHash_KeepsPassword: hashing does not write into the memory after the password.
func TestHash_KeepsPassword(t *testing.T) {
	backing := []byte("secretXXXXXXXXXXXXXXXX")
	p := passwdOf(t, ann)
	h := p.file.Current.Load().byName["ann"]
	if !h.Matches(backing[:6]) || !bytes.Equal(backing, []byte("secretXXXXXXXXXXXXXXXX")) {
		t.Errorf("got %q", backing)
	}
}

// TestPasswd_Skip: with skipped bad lines the rest of the file is active. If a user is listed
// twice, the last line counts.
func TestPasswd_Skip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "passwd")
	second := "ann:" + HashPassword([]byte("new"), make([]byte, 12))
	if err := os.WriteFile(path, []byte(ann+"\nnonsense\n"+second+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	p, err := Open(t.Context(), Config{File: path, Skip: true}, depsFor(&log), nil)
	if err != nil {
		t.Fatal(err)
	}
	if h := p.file.Current.Load().byName["ann"]; h.line != 3 || !strings.Contains(log.String(), path+":2 ") || !strings.Contains(log.String(), path+`:1 problem="line 3 has a different password for user`) {
		t.Errorf("the user's line is %d, the log says\n%s", h.line, &log)
	}
}
