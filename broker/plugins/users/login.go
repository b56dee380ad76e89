package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/conf"
)

// newCredentials hashes a password, which takes some milliseconds.
func (p *plugin) newCredentials(password string) (credentials, error) {
	switch {
	case password == "":
		return credentials{}, errors.New("the password is empty")
	case len(password) > math.MaxUint16:
		return credentials{}, fmt.Errorf("the password has more than %d bytes", math.MaxUint16)
	}
	c := credentials{hash: pwhash.New([]byte(password), pwhash.NewSalt())}
	var err error
	if iterations := conf.Section[Config](p.host.Load().ActiveConfig()).ScramIterations; iterations > 0 {
		c.scram, err = newVerifier(password, max(iterations, minIterations))
	}
	return c, err
}

// ownProof marks a hook.Verdict.Proof as one of this plugin.
func ownProof(n uint64) uint64 { return n&^3 | 4 }

func (c credentials) proof() uint64 {
	if c.Proof != 0 {
		return c.Proof
	}
	var h pwhash.Hash
	if c.hash != "" {
		h, _ = pwhash.ParseStored(c.hash) // it was checked before it was stored
	}
	return ownProof(h.Proof())
}

// authenticatedHere reports whether this plugin has accepted a client.
func authenticatedHere(c *hook.Client) bool { return c.Proof != 0 && c.Proof&3 == 0 }

// refusal returns why a user may not connect with a client identifier, or "".
func (u *user) refusal(clientID string) string {
	switch {
	case u.Disabled:
		return "the user is disabled"
	case u.ClientID != "" && u.ClientID != clientID:
		return fmt.Sprintf("the user may connect only with the client identifier %q", u.ClientID)
	}
	return ""
}

// admit returns the verdict on a client that has proven to be the user.
func (u *user) admit(name string, c *hook.Client, proof uint64, how string) hook.Verdict {
	if why := u.refusal(c.Key.ClientID); why != "" {
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, File: "user " + name, Reason: why}
	}
	return hook.Verdict{Decision: hook.OK, Proof: proof, File: "user " + name, Reason: how}
}

// login describes the user to the broker.
func (u *user) login() hook.Login {
	l := hook.Login{Generation: uint64(u.Generation), Inherits: u.Inherits, Bound: true}
	if l.Inherits == "" && u.Generation == firstGeneration { // no user had been deleted, so none had this name
		l.Inherits = nameOnly
	}
	return l
}

// deleted implements hook.Plugin.Deleted.
func (p *plugin) deleted(who mqtt.Principal) bool {
	id := who.Identity()
	if id.Source != pluginName {
		return false
	}
	record := p.current.Load().user(id.Mountpoint, id.Name)
	generation := generationOf(record) // a node of an earlier version removes it when it changes the user
	return record == "" || generation != 0 && generation != id.Generation
}

// generationOf returns user.Generation without decoding the record.
func generationOf(record string) uint64 {
	_, rest, found := strings.Cut(record, `"gen":`) // within a JSON string the quotes would be escaped
	if !found {
		return 0
	}
	n, _ := strconv.ParseUint(rest[:max(0, strings.IndexAny(rest, ",}"))], 10, 32)
	return n
}

func badCredentials(name, reason string) hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, Code: mqtt.BadUserNameOrPassword, InvalidCredentials: true, File: "user " + name, Reason: reason}
}

// AuthOnRegister accepts a stored user with the right password, and refuses a wrong or missing one. It leaves other
// names, and users without a password, to the next plugin.
//
// Neither the reason code nor the duration of a refusal reveals which users exist.
func (p *plugin) AuthOnRegister(ctx context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return p.register(ctx, r, true)
}

func (d dryRun) AuthOnRegister(ctx context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return d.register(ctx, r, false)
}

func (p *plugin) register(ctx context.Context, r *hook.Register, upgrades bool) (hook.Verdict, *hook.RegisterResult) {
	if login, ok := r.AuthState.(*scramLogin); ok {
		return p.registerSCRAM(login, r)
	}
	c := r.Client
	p.awaitChanges(ctx, c.Key.Mountpoint)
	if !c.HasUser {
		return hook.Verdict{Reason: "the client sent no user name"}, nil
	}
	p.awaitImport(ctx)
	s := p.current.Load()
	u := new(user)
	record := s.user(c.Key.Mountpoint, c.Username)
	if record != "" {
		u = decodeUser(record)
	}
	r.Vouch(u.login())
	switch {
	case u.hash != "":
		v := p.checkPassword(s, c.Username, u, r)
		if v.Decision == hook.OK && upgrades {
			p.requestUpgrade(u, r)
		}
		return v, nil
	case record != "" && c.Proven:
		return u.admit(c.Username, c, u.proof(), "the listener has proven the name, and the user has no password"), nil
	case s.counts[c.Key.Mountpoint].users == 0:
		return hook.Verdict{}, nil
	}
	v := hook.Verdict{Reason: "no such user in this mountpoint (user show)", InvalidCredentials: r.Password != nil}
	if record != "" {
		v.File, v.Reason = "user "+c.Username, "the user has no password"
	}
	if why := u.refusal(c.Key.ClientID); why != "" { // with the code for an unknown user
		v.Decision, v.Reason = hook.Deny, why
	}
	if r.Password != nil {
		r.BeforeRefusal(func() { p.checker.Delay(s.slowest(c.Key.Mountpoint), r) })
	}
	return v, nil
}

func (p *plugin) checkPassword(s *snapshot, name string, u *user, r *hook.Register) hook.Verdict {
	if r.Password == nil { // a later plugin must not give the user's roles to a client that only knows the name
		return hook.Verdict{Decision: hook.Deny, File: "user " + name, Reason: "the client sent no password"}
	}
	h, _ := pwhash.ParseStored(u.hash) // it was checked before it was stored
	switch right, gone := p.checker.Check(&h, s.slowest(r.Client.Key.Mountpoint), r); {
	case gone:
		return hook.Verdict{Decision: hook.Deny, Undecided: true, Reason: "the client disconnected before its password was checked"}
	case !right:
		return badCredentials(name, fmt.Sprintf("wrong password for user %q", name))
	}
	return u.admit(name, r.Client, cmp.Or(u.Proof, ownProof(h.Proof())), "the password is correct")
}

// admit implements hook.Plugin.Admit. It applies the restrictions of a user to clients that have proven its name by a
// certificate or to another plugin, and refuses clients whose credentials have become invalid.
func (p *plugin) admit(c *hook.Client) hook.Verdict {
	if _, awaitsReply := p.requesting.Load(c); authenticatedHere(c) && !awaitsReply && p.current.Load().rejects(c) {
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, File: "user " + c.Username, Reason: rejected}
	}
	if c.Proven && c.HasUser || !authenticatedHere(c) && c.Principal.Username() != "" {
		if record := p.current.Load().user(c.Key.Mountpoint, c.Username); record != "" { // also for a client with grants
			return decodeUser(record).admit(c.Username, c, 0, "")
		}
	}
	return hook.Accept
}

// adopts implements hook.Plugin.Adopts for the users that were imported with their password.
func (p *plugin) adopts(c *hook.Client) bool {
	record := p.current.Load().user(c.Key.Mountpoint, c.Username)
	if !hasPassword(record) {
		return false
	}
	u := decodeUser(record)
	h, _ := pwhash.ParseStored(u.hash) // it was checked before it was stored
	return u.Inherits == c.Principal.Identity().Source && pwhash.SamePassword(h.Proof(), c.Proof)
}

// protects implements hook.Plugin.Protects.
func (p *plugin) protects(c *hook.Client) bool {
	record := p.current.Load().recordOf(c)
	return hasPassword(record) || record != "" && decodeUser(record).refusal(c.Key.ClientID) != ""
}

// hasPassword reports whether the record of a user, which may be "", begins with a hash.
func hasPassword(record string) bool { return record != "" && record[0] != 0 }
