package jwt

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// source says where the public keys of a provider are. Exactly one of issuer, url and file is set. Comparable.
type source struct {
	issuer, url, file string
	caFile            string
	refresh, timeout  time.Duration
	// confined is set if a tenant may run the server. That must not make the broker send requests to others.
	confined bool
}

// source returns where the keys of a provider without a secret are.
func (p *Provider) source() source {
	s := source{url: p.URL, file: p.KeyFile, caFile: p.CAFile, refresh: p.Refresh, timeout: p.Timeout}
	if p.discovers() {
		s.issuer = p.Issuer
	}
	mountpoint, _ := p.fixedMountpoint()
	s.confined = mountpoint != ""
	return s
}

// String returns the location, without secrets.
func (s source) String() string { return value.HideURLSecrets(s.issuer+s.url) + s.file }

// id returns the name under which its keys are stored. Unlike String it differs for all URLs, and it shows no secret either.
func (s source) id() string {
	sum := sha256.Sum256([]byte(s.issuer + "\x00" + s.url))
	return hex.EncodeToString(sum[:])
}

// checkFiles reads the local files. An error is a *value.SettingError.
func (s source) checkFiles(name string) error {
	setting := "cafile"
	_, err := tlsconfig.Client{CAFile: s.caFile}.Config()
	if err == nil && s.file != "" {
		var set *keySet
		if set, err = s.load(context.Background()); err == nil {
			err = set.unusable()
		}
		setting, err = "key_file", wrap("key_file", err)
	}
	if err != nil {
		return &value.SettingError{Setting: "jwt." + name + "." + setting, Err: fmt.Errorf("jwt.%s.%w", name, err)}
	}
	return nil
}

func wrap(place string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", place, err)
}

// load returns the present keys.
func (s source) load(ctx context.Context) (*keySet, error) {
	if s.file != "" {
		text, err := os.ReadFile(s.file)
		if err != nil {
			return nil, err
		}
		set, err := parseKeyFile(text)
		return set, wrap(s.file, err)
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	client, err := s.newClient()
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	address := s.url
	if s.issuer != "" {
		if address, err = s.discover(ctx, client); err != nil {
			return nil, err
		}
	}
	text, err := get(ctx, client, address)
	if err != nil {
		return nil, err
	}
	set, err := parseJWKS(text)
	return set, wrap(value.HideURLSecrets(address), err)
}

const maxRedirects = 5

// newClient returns a client for one load, which so uses the present content of cafile.
func (s source) newClient() (*http.Client, error) {
	security, err := tlsconfig.Client{CAFile: s.caFile}.Config()
	if err != nil {
		return nil, err
	}
	dialTLS := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tlsconfig.Handshake(ctx, c, address, security)
	}
	return &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DialTLSContext: dialTLS, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
			TLSClientConfig: tlsconfig.LimitChain(security)}, // for a tunnel through the proxy
		CheckRedirect: func(next *http.Request, before []*http.Request) error {
			if len(before) > maxRedirects || before[len(before)-1].URL.Scheme == "https" && next.URL.Scheme != "https" {
				return errors.New("too many redirects, or one from https to http")
			}
			if s.leaves(before[0].URL, next.URL) {
				return errOtherServer
			}
			return nil
		},
	}, nil
}

// discover returns the URL of the issuer's keys.
//
// Spec: OpenID Connect Discovery 1.0 §4.1, §4.3.
func (s source) discover(ctx context.Context, client *http.Client) (string, error) {
	address := strings.TrimSuffix(s.issuer, "/") + "/.well-known/openid-configuration"
	text, err := get(ctx, client, address)
	if err != nil {
		return "", err
	}
	var document struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	err = json.Unmarshal(text, &document)
	keys, valid := parseURL(document.Keys)
	issuer, _ := parseURL(s.issuer)
	switch {
	case err != nil || !valid || len(document.Keys) > maxQuoted:
		return "", fmt.Errorf("%s: not an OpenID Connect configuration with jwks_uri", address)
	case document.Issuer != s.issuer:
		return "", fmt.Errorf("%s names the issuer %.200q; set issuer to exactly that", address, document.Issuer)
	case issuer.Scheme == "https" && keys.Scheme != "https":
		return "", fmt.Errorf("%s: jwks_uri does not use https", address)
	case s.leaves(issuer, keys):
		return "", fmt.Errorf("%s: jwks_uri is %s: %w", address, value.HideURLSecrets(document.Keys), errOtherServer)
	}
	return document.Keys, nil
}

var errOtherServer = errors.New("a provider with a mountpoint may not refer to another server; if you trust that, set jwks_url to its URL")

// leaves reports whether a confined server refers to another host or port.
func (s source) leaves(from, to *url.URL) bool {
	return s.confined && !strings.EqualFold(from.Host, to.Host)
}

// maxQuoted limits a text of the server that an error repeats, in bytes. Each refused login has a copy.
const maxQuoted = 2 << 10

// maxDocument is the size limit of an answer, in bytes.
const maxDocument = 1 << 20

func get(ctx context.Context, client *http.Client, address string) (text []byte, err error) {
	defer func() {
		if inner := errors.Unwrap(err); inner != nil { // a *url.Error repeats the URL, with its query
			err = inner
		}
		if err != nil && len(err.Error()) > maxQuoted {
			err = errors.New(admin.Abbreviate(err.Error(), maxQuoted))
		}
		err = wrap(value.HideURLSecrets(address), err)
	}()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json, application/jwk-set+json")
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d", response.StatusCode)
	}
	text, err = io.ReadAll(io.LimitReader(response.Body, maxDocument+1))
	if len(text) > maxDocument {
		return nil, fmt.Errorf("the answer has more than %d bytes", maxDocument)
	}
	return text, err
}
