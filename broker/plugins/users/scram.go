package users

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/xdg-go/scram"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/conf"
)

const (
	scramMethod = "SCRAM-SHA-256"
	// minIterations is the least that clients accept. Spec: RFC 7677 §4.
	minIterations = 4096
	saltSize      = 16
)

// newVerifier returns what the server needs to check a password by SCRAM: the iterations, a colon, and salt, stored
// key and server key in base64.
//
// Spec: RFC 5802 §3.
func newVerifier(password string, iterations int) (string, error) {
	client, err := scram.SHA256.NewClient("", password, "")
	if err != nil { // SASLprep prohibits some characters, which clients without it send unchanged
		if client, err = scram.SHA256.NewClientUnprepped("", password, ""); err != nil {
			return "", err
		}
	}
	salt := pwhash.NewSalt()[:saltSize]
	keys, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: iterations})
	return strconv.Itoa(iterations) + ":" + base64.RawStdEncoding.EncodeToString(slices.Concat(salt, keys.StoredKey, keys.ServerKey)), err
}

func parseVerifier(text string) (keys scram.StoredCredentials, ok bool) {
	number, encoded, _ := strings.Cut(text, ":")
	iterations, _ := strconv.Atoi(number)
	raw, _ := base64.RawStdEncoding.DecodeString(encoded)
	if iterations <= 0 || len(raw) != saltSize+2*sha256.Size {
		return keys, false
	}
	return scram.StoredCredentials{Salt: string(raw[:saltSize]), Iters: iterations,
		StoredKey: raw[saltSize:][:sha256.Size], ServerKey: raw[saltSize+sha256.Size:]}, true
}

// decoy returns keys for a user without a verifier. The salt is the same each time and on all nodes, so the first
// answer does not reveal which users exist. No proof matches the keys.
func (s *snapshot) decoy(mountpoint, name string, iterations int) scram.StoredCredentials {
	secret, _ := s.view.Get(keySecret)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(kindUser.key(mountpoint, name)))
	none := make([]byte, sha256.Size)
	return scram.StoredCredentials{Salt: string(mac.Sum(nil)[:saltSize]), Iters: max(iterations, minIterations),
		StoredKey: none, ServerKey: none}
}

// scramLogin is the state of one exchange.
type scramLogin struct {
	conversation *scram.ServerConversation // nil in a dry run
	name         string
	verifier     string // that the proof is checked against
}

// maxFirstMessage is the size in bytes of the longest first message. An exchange keeps three copies of it until the client answers.
const maxFirstMessage = 1 << 10

// OnAuth performs the two steps of SCRAM-SHA-256. The server's nonce is new each time, so a client may repeat its own.
func (p *plugin) OnAuth(ctx context.Context, a *hook.Auth) (hook.Verdict, *hook.AuthResult) {
	if login, ok := a.State.(*scramLogin); ok {
		return p.finishSCRAM(login, a)
	}
	if a.Method != scramMethod || a.State != nil {
		return hook.Verdict{}, nil
	}
	p.awaitImport(ctx)
	p.awaitChanges(ctx, a.Client.Key.Mountpoint)
	s, login := p.current.Load(), new(scramLogin)
	if s.counts[a.Client.Key.Mountpoint].verifiers == 0 {
		return noVerifiers, nil
	}
	if len(a.Data) > maxFirstMessage {
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized,
			Reason: fmt.Sprintf("the first message of SCRAM has %d bytes, the limit is %d; use a shorter nonce", len(a.Data), maxFirstMessage)}, nil
	}
	server, err := scram.SHA256.NewServer(func(name string) (scram.StoredCredentials, error) {
		c, _ := splitUser(s.user(a.Client.Key.Mountpoint, name))
		login.name, login.verifier = name, c.scram
		if keys, ok := parseVerifier(c.scram); ok {
			return keys, nil
		}
		return s.decoy(a.Client.Key.Mountpoint, name, conf.Section[Config](p.host.Load().ActiveConfig()).ScramIterations), nil
	})
	var challenge string
	if err == nil {
		login.conversation = server.NewConversation()
		challenge, err = login.conversation.Step(string(a.Data))
	}
	if err != nil { // its text may quote the data, which could be a password
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized,
			Reason: "the authentication data is not a first message of SCRAM without channel binding (n,,n=USER,r=NONCE)"}, nil
	}
	return hook.Verdict{Decision: hook.OK, File: "user " + login.name}, &hook.AuthResult{Continue: true, Data: []byte(challenge), State: login}
}

var noVerifiers = hook.Verdict{Reason: "no user has a SCRAM verifier; it is stored when a password is set"}

func (p *plugin) finishSCRAM(login *scramLogin, a *hook.Auth) (hook.Verdict, *hook.AuthResult) {
	final, err := login.conversation.Step(string(a.Data))
	v := p.checkSCRAM(login, a.Client, err == nil && login.conversation.Valid())
	if other := login.conversation.AuthzID(); v.Decision == hook.OK && other != "" && other != login.name {
		v = badCredentials(login.name, fmt.Sprintf("user %q asked to act as %q", login.name, other))
	}
	if v.Decision != hook.OK {
		return v, nil
	}
	return v, &hook.AuthResult{Data: []byte(final), State: login}
}

// checkSCRAM decides on a client after its proof. It reads the user again, which may have changed since the first step.
func (p *plugin) checkSCRAM(login *scramLogin, c *hook.Client, valid bool) hook.Verdict {
	name := login.name
	record := p.current.Load().user(c.Key.Mountpoint, name)
	u := decodeUser(record)
	switch {
	case record == "":
		return badCredentials(name, fmt.Sprintf("no user %q in this mountpoint (user show)", name))
	case u.scram == "":
		return badCredentials(name, fmt.Sprintf("user %q has no SCRAM verifier; set the password with user passwd", name))
	case !valid || u.scram != login.verifier:
		return badCredentials(name, fmt.Sprintf("wrong SCRAM proof for user %q", name))
	case c.HasUser && c.Username != name:
		return badCredentials(name, fmt.Sprintf("the connection is of user %q, but SCRAM has authenticated %q", c.Username, name))
	}
	return u.admit(name, c, u.proof(), scramMethod)
}

// registerSCRAM gives a client the name that SCRAM has authenticated.
func (p *plugin) registerSCRAM(login *scramLogin, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	r.Vouch(decodeUser(p.current.Load().user(r.Client.Key.Mountpoint, login.name)).login())
	v := p.checkSCRAM(login, r.Client, true)
	if v.Decision == hook.OK && login.conversation == nil { // explain connect
		s := p.current.Load()
		v.Reason = scramMethod + "; the password is not checked without --password"
		if r.Password != nil {
			v = p.checkPassword(s, login.name, decodeUser(s.user(r.Client.Key.Mountpoint, login.name)), r)
		}
	}
	return v, &hook.RegisterResult{Username: &login.name}
}

// dryRun has the hooks for explain, which cannot answer a challenge. It assumes a correct proof for the client's user
// name.
type dryRun struct{ *plugin }

func (d dryRun) OnAuth(_ context.Context, a *hook.Auth) (hook.Verdict, *hook.AuthResult) {
	s := d.current.Load()
	switch {
	case a.Method != scramMethod:
		return hook.Verdict{}, nil
	case s.counts[a.Client.Key.Mountpoint].verifiers == 0:
		return noVerifiers, nil
	case !a.Client.HasUser:
		return hook.Verdict{Decision: hook.Deny, Undecided: true, Reason: "name the user of SCRAM with username="}, nil
	}
	c, _ := splitUser(s.user(a.Client.Key.Mountpoint, a.Client.Username))
	login := &scramLogin{name: a.Client.Username, verifier: c.scram}
	return d.checkSCRAM(login, a.Client, true), &hook.AuthResult{State: login}
}
