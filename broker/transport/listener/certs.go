package listener

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/conf/filestamp"
	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// tlsState is the TLS configuration from one reading of a listener's files. Immutable.
type tlsState struct {
	config     *tls.Config
	leaf       *x509.Certificate // the listener's own
	timeout    time.Duration     // of a handshake
	depth      int
	recordSize int // bytes
	revoked    revocations
	trusted    map[string]bool // the CAs of config.ClientCAs, by caKey
	identity   bool            // use_identity_as_username
	options    TLS
}

// certLoader holds a listener's TLS configuration and reloads it when its files change. It checks for changes
// at most once per interval, when a client connects or the certTracker's timer fires, so an idle listener
// costs nothing. If the files are invalid, it reports the error and keeps the last valid configuration. Safe
// for concurrent use.
type certLoader struct {
	reloaded func(error)  // may be nil
	tracker  *certTracker // notified of each change
	state    atomic.Pointer[tlsState]

	mu        sync.Mutex // only certTracker.mu is taken under it
	opts      TLS
	identity  bool
	every     time.Duration // 0 = never
	checkedAt time.Time
	files     filestamp.Stamp // of the last reading
	loadErr   error           // of the last reading
}

// newCertLoader reads the files of o.
func newCertLoader(o TLS, identity bool, every time.Duration, events Events) (*certLoader, error) {
	c := &certLoader{reloaded: events.Reloaded}
	c.tracker = &certTracker{certs: c, revoked: events.Revoked, conns: map[*countedConn]clientCerts{}}
	if err := c.configure(o, identity, every); err != nil {
		return nil, err
	}
	return c, nil
}

// configure reads the files of o, unless neither they nor o have changed. After an error the last valid
// configuration stays active, and the files are read again when they change.
func (c *certLoader) configure(o TLS, identity bool, every time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	same := reflect.DeepEqual(o, c.opts) && identity == c.identity
	c.every, c.checkedAt = every, time.Now()
	defer c.tracker.wake() // also for a new interval
	if same && c.files.Equal(o.stamp()) {
		return c.loadErr
	}
	c.opts, c.identity = o, identity
	return c.readLocked()
}

// current returns the configuration for a client that connects at now.
func (c *certLoader) current(now time.Time) *tlsState {
	if c.mu.TryLock() { // otherwise another goroutine does so
		if c.every > 0 && now.Sub(c.checkedAt) >= c.every {
			c.checkedAt = now
			if !c.files.Equal(c.opts.stamp()) {
				err := c.readLocked()
				c.tracker.wake()
				if c.reloaded != nil {
					c.reloaded(err)
				}
			}
		}
		c.mu.Unlock()
	}
	return c.state.Load()
}

// nextCheck returns when the files are next checked for changes; ok is false for never.
func (c *certLoader) nextCheck() (at time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checkedAt.Add(c.every), c.every > 0
}

func (t TLS) stamp() filestamp.Stamp { return filestamp.Of(t.CAFile, t.CertFile, t.KeyFile, t.CRLFile) }

// readLocked loads the files and applies them if they are valid.
func (c *certLoader) readLocked() error {
	c.files = c.opts.stamp()
	s, err := load(c.opts, c.identity)
	c.loadErr = err
	if err == nil {
		c.state.Store(s)
	}
	return err
}

// ReadCertificate reads the files of t and returns the certificate for clients. An error is a
// *value.SettingError.
func (t TLS) ReadCertificate() (*x509.Certificate, error) {
	s, err := load(t, false)
	if err != nil {
		return nil, err
	}
	return s.leaf, nil
}

// load reads the files of o.
func load(o TLS, identity bool) (*tlsState, error) {
	s := &tlsState{timeout: o.HandshakeTimeout, depth: o.Depth, recordSize: cmp.Or(o.RecordSize, maxRecord), identity: identity, options: o}
	var cas []*x509.Certificate
	var err error
	if o.CAFile != "" {
		if cas, err = tlsconfig.ReadCertificates(o.CAFile); err != nil {
			return nil, settingError("cafile", fmt.Errorf("cafile: %w", err))
		}
	}
	if o.CRLFile != "" {
		if s.revoked, err = readRevocations(o.CRLFile, cas); err != nil {
			return nil, settingError("crlfile", err)
		}
	}
	pair, err := readPair(o, cas)
	if err != nil {
		return nil, err
	}
	s.leaf = pair.Leaf
	oldest, newest, missing := versionRange(o.Versions)
	if oldest == 0 || missing != nil {
		return nil, settingError("tls_version", fmt.Errorf("tls_version %q is empty or omits %q", o.Versions, missing))
	}
	s.config = &tls.Config{
		Certificates: []tls.Certificate{pair}, MinVersion: oldest, MaxVersion: newest,
		CipherSuites: o.Ciphers.ids, CurvePreferences: o.Curves.ids,
		GetConfigForClient: s.receivedHello,
	}
	switch {
	case o.Require && cas == nil:
		return nil, settingError("require_certificate", errors.New("require_certificate = on needs a cafile with the CAs that sign client certificates"))
	case o.Require:
		s.config.ClientAuth = tls.RequireAndVerifyClientCert
	case o.fields.setsClientID():
		return nil, settingError("clientid_field", errors.New("clientid_field needs require_certificate = on, or a client without a certificate could choose any identifier"))
	case identity && cas != nil:
		s.config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	s.config.ClientCAs = x509.NewCertPool()
	s.trusted = map[string]bool{}
	for _, a := range s.revoked.without(cas) {
		s.config.ClientCAs.AddCert(a)
		s.trusted[caKey(a)] = true
	}
	return s, nil
}

// settingError names the listener setting that an error is about.
func settingError(option string, err error) error {
	return &value.SettingError{Setting: option, Err: err}
}
