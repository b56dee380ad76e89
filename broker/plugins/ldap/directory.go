package ldap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	ldaplib "github.com/go-ldap/ldap/v3"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// directory has the servers of one configuration, and knows which of them work. Safe for concurrent use.
type directory struct {
	config  *Config
	servers []*server
	alarms  *alarm.List // nil = none
	turns   fair.Slots  // see awaitTurn

	mu     sync.Mutex // guards closed and the failure of each server; alarms change under it
	closed bool
}

// server is one ldap.url.
type server struct {
	url             string
	searches, binds pool
	failure         error // of the last request; nil if it has succeeded
}

func newDirectory(c *Config, alarms *alarm.List) *directory {
	d := &directory{config: c, alarms: alarms}
	for _, url := range c.URLs {
		e, _ := parseEndpoint(url) // CheckConfig has seen it
		d.servers = append(d.servers, &server{url: url,
			searches: pool{config: c, endpoint: e, searches: true, slots: make(chan struct{}, c.MaxConnections)},
			binds:    pool{config: c, endpoint: e, slots: make(chan struct{}, c.MaxConnections)}})
	}
	return d
}

// close closes the connections and clears the alarms.
func (d *directory) close() {
	d.mu.Lock()
	d.closed = true
	if d.alarms != nil {
		d.alarms.Clear(AlarmUnavailable, "")
		for _, s := range d.servers {
			d.alarms.Clear(AlarmServerDown, s.url)
		}
	}
	d.mu.Unlock()
	for _, s := range d.servers {
		s.searches.close()
		s.binds.close()
	}
}

// ask calls f with one server after the other until it returns no error. Those that have last failed are left to the
// monitor, unless all have.
func (d *directory) ask(f func(*server) error) error {
	d.mu.Lock()
	servers := slices.DeleteFunc(slices.Clone(d.servers), func(s *server) bool { return s.failure != nil })
	d.mu.Unlock()
	if len(servers) == 0 {
		servers = d.servers
	}
	var failures []string
	for _, s := range servers {
		err := f(s)
		d.note(s, err)
		if err == nil {
			return nil
		}
		failures = append(failures, s.url+": "+err.Error())
	}
	return errors.New(strings.Join(failures, "; "))
}

// note records the result of a request, and raises or clears the alarms.
func (d *directory) note(s *server, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed || errors.Is(err, errBusy) || errors.Is(err, context.Canceled) || err == nil && s.failure == nil {
		return
	}
	s.failure = err
	if err != nil { // an old connection may work while new ones fail, and would clear the alarm
		s.searches.retire()
		s.binds.retire()
	}
	var failures []string
	for _, s := range d.servers {
		if s.failure != nil {
			failures = append(failures, s.url+": "+s.failure.Error())
		}
	}
	if len(failures) == len(d.servers) {
		d.alarms.Raise(AlarmUnavailable, "", strings.Join(failures, "; "))
	} else {
		d.alarms.Clear(AlarmUnavailable, "")
	}
	if err != nil && len(d.servers) > 1 {
		d.alarms.Raise(AlarmServerDown, s.url, err.Error())
	} else {
		d.alarms.Clear(AlarmServerDown, s.url)
	}
}

const probeInterval = 5 * time.Second

// monitor probes a server until ctx ends, so that its alarm does not depend on logins.
func (d *directory) monitor(ctx context.Context, s *server) {
	for {
		err := s.probe(ctx, d.config)
		if ctx.Err() != nil {
			return
		}
		d.note(s, err)
		s.binds.closeIdle(time.Now().Add(-maxIdle))
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeInterval):
		}
	}
}

// probe checks that the server answers, accepts the account for searches, and has the base entries.
func (s *server) probe(ctx context.Context, c *Config) error {
	return s.searches.do(ctx, func(conn *ldaplib.Conn) error {
		for _, base := range [][2]string{{"ldap.base_dn", c.BaseDN}, {"ldap.group_base_dn", c.GroupBaseDN}} {
			if base[1] == "" {
				continue
			}
			const noAttributes = "1.1" // RFC 4511 §4.5.1.8
			_, err := conn.Search(&ldaplib.SearchRequest{BaseDN: base[1], Scope: ldaplib.ScopeBaseObject, Filter: "(objectClass=*)",
				Attributes: []string{noAttributes}})
			if err != nil {
				return explain("search in "+base[0], err)
			}
		}
		return nil
	})
}

// search returns the entries below base that match filter, with one attribute. It follows no referrals. partial is set
// if there are more than limit, or than the server returns.
func (s *server) search(ctx context.Context, base, filter, attribute string, limit int) (entries []*ldaplib.Entry, partial bool, err error) {
	err = s.searches.do(ctx, func(conn *ldaplib.Conn) error {
		result, err := conn.Search(&ldaplib.SearchRequest{BaseDN: base, Scope: ldaplib.ScopeWholeSubtree, Filter: filter,
			Attributes: []string{attribute}, SizeLimit: limit})
		if partial = ldaplib.IsErrorWithCode(err, ldaplib.LDAPResultSizeLimitExceeded); partial {
			return nil
		}
		if err == nil {
			entries, partial = result.Entries, len(result.Entries) > limit
		}
		return explain("search in "+base, err)
	})
	return entries, partial, err
}

// accountRefusals are the result codes with which servers refuse the bind of one account. Others are failures of the server.
var accountRefusals = []uint16{ldaplib.LDAPResultInvalidCredentials, ldaplib.LDAPResultInappropriateAuthentication,
	ldaplib.LDAPResultInsufficientAccessRights, ldaplib.LDAPResultConstraintViolation, ldaplib.LDAPResultUnwillingToPerform,
	ldaplib.LDAPResultNoSuchObject}

// bind checks a password, and returns why it is refused, or "". A password that must be changed binds without an error:
// only the password policy control tells.
func (s *server) bind(ctx context.Context, dn, password string) (refusal string, err error) {
	err = s.binds.do(ctx, func(conn *ldaplib.Conn) error {
		result, err := conn.SimpleBind(&ldaplib.SimpleBindRequest{Username: dn, Password: password,
			Controls: []ldaplib.Control{ldaplib.NewControlBeheraPasswordPolicy()}})
		if err != nil && !ldaplib.IsErrorAnyOf(err, accountRefusals...) {
			return explain("bind", err)
		}
		switch refusal = policyRefusal(result); {
		case refusal != "" || err == nil:
		case ldaplib.IsErrorWithCode(err, ldaplib.LDAPResultInvalidCredentials):
			refusal = "wrong password, or the account is locked"
		default:
			refusal = explain("the directory refuses the account", err).Error()
		}
		return nil
	})
	return refusal, err
}

func policyRefusal(result *ldaplib.SimpleBindResult) string {
	if result == nil {
		return ""
	}
	for _, control := range result.Controls {
		switch c := control.(type) {
		case *ldaplib.ControlBeheraPasswordPolicy:
			if c.Error >= 0 { // 0 is an error, too: the password has expired
				return fmt.Sprintf("password policy: %s", strings.ToLower(c.ErrorString))
			}
		case *ldaplib.ControlVChuPasswordMustChange:
			if c.MustChange {
				return "password policy: the password must be changed"
			}
		}
	}
	return ""
}

// awaitTurn keeps the logins of a mountpoint other than the default one from queueing for connections ahead of all others. It returns
// errBusy after ldap.timeout, or when the connection ends. Otherwise the caller must call release.
func (d *directory) awaitTurn(ctx context.Context, r *hook.Register) (release func(), err error) {
	mountpoint, logins := r.Client.Key.Mountpoint, 2*d.config.MaxConnections // for searches and binds
	if r.Tenant {                                                            // binds take most of the time
		logins = max(1, 3*d.config.MaxConnections/4)
	}
	if mountpoint == "" {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(r.Client.WaitContext(ctx), d.config.Timeout)
	defer cancel()
	if release, err = d.turns.Take(ctx, mountpoint, logins); err != nil {
		return nil, errBusy
	}
	return release, nil
}
