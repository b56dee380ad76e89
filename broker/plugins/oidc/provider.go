package oidc

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	oidclib "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// providerTimeout limits all requests to the provider for one step of a login.
const providerTimeout = 10 * time.Second

// secret binds a login to the browser tab that has begun it. It is in no URL.
type secret string

// secretLength is the minimum length of a result of rand.Text.
const secretLength = 26

func (s secret) derive(purpose string) string {
	sum := sha256.Sum256([]byte(purpose + ":" + string(s)))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (s secret) state() string    { return s.derive("state") }
func (s secret) nonce() string    { return s.derive("nonce") }
func (s secret) verifier() string { return s.derive("verifier") }

// provider is the identity provider with one version of the settings. It caches nothing: logins are rare, and a withdrawn signing
// key then stops working at once. Safe for concurrent use.
type provider struct {
	config *Config
	client *http.Client
}

// newProvider reads oidc.cafile. It returns nil if single sign-on is off. An error is a *value.SettingError.
func newProvider(c *Config) (*provider, error) {
	if c.Issuer == "" {
		return nil, nil
	}
	security, err := tlsconfig.Client{CAFile: c.CAFile}.Config()
	if err != nil {
		return nil, &value.SettingError{Setting: "oidc.cafile", Err: fmt.Errorf("oidc.%w", err)}
	}
	return &provider{c, &http.Client{
		Transport: limitedTransport{&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: security, MaxConnsPerHost: 16,
			MaxResponseHeaderBytes: 64 << 10,
			IdleConnTimeout:        providerTimeout, TLSHandshakeTimeout: providerTimeout}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       providerTimeout,
	}}, nil
}

// maxResponse limits the body of a response of the provider, in bytes after decompression.
const maxResponse = 1 << 20

// limitedTransport applies maxResponse. The library reads responses whole, and anyone can cause requests.
type limitedTransport struct{ next http.RoundTripper }

func (t limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponse)
	}
	return response, err
}

func (p *provider) context(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(oidclib.ClientContext(ctx, p.client), providerTimeout)
}

// discover fetches the provider's endpoints.
//
// Spec: OpenID Connect Discovery 1.0 §4.
func (p *provider) discover(ctx context.Context) (*oidclib.Provider, *oauth2.Config, error) {
	c := p.config
	found, err := oidclib.NewProvider(ctx, c.Issuer)
	if err != nil {
		return nil, nil, fmt.Errorf("discovery: %w", err)
	}
	var urls oidclib.ProviderConfig
	if found.Claims(&urls) != nil || !secure(urls.AuthURL) || !secure(urls.TokenURL) || !secure(urls.JWKSURL) || urls.UserInfoURL != "" && !secure(urls.UserInfoURL) {
		return nil, nil, errors.New("discovery: an endpoint of the provider is not an https URL")
	}
	client := &oauth2.Config{ClientID: c.ClientID, ClientSecret: c.ClientSecret.Reveal(), Endpoint: found.Endpoint(),
		RedirectURL: c.DashboardURL, Scopes: append([]string{oidclib.ScopeOpenID}, c.Scopes...)}
	if c.ClientSecret.IsZero() {
		client.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return found, client, nil
}

// loginURL returns the address at which a person logs in.
func (p *provider) loginURL(ctx context.Context, s secret) (string, error) {
	ctx, cancel := p.context(ctx)
	defer cancel()
	_, client, err := p.discover(ctx)
	if err != nil {
		return "", err
	}
	return client.AuthCodeURL(s.state(), oidclib.Nonce(s.nonce()), oauth2.S256ChallengeOption(s.verifier())), nil
}

// authenticate redeems an authorization code.
//
// Spec: OpenID Connect Core 1.0 §3.1.3.7, §5.3.2.
func (p *provider) authenticate(ctx context.Context, s secret, code string) (*person, error) {
	ctx, cancel := p.context(ctx)
	defer cancel()
	found, client, err := p.discover(ctx)
	if err != nil {
		return nil, err
	}
	tokens, err := client.Exchange(ctx, code, oauth2.VerifierOption(s.verifier()))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its body may quote the request
		return nil, fmt.Errorf("token endpoint: status %d, error %.64q", refusal.Response.StatusCode, refusal.ErrorCode)
	} else if err != nil {
		return nil, fmt.Errorf("token endpoint: %w", err)
	}
	who, err := p.verify(ctx, found, tokens, s)
	if err != nil {
		return nil, fmt.Errorf("ID token: %w", err)
	}
	if found.UserInfoEndpoint() == "" {
		return who, nil
	}
	var claims map[string]any
	info, err := found.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil || info.Claims(&claims) != nil { // the error may quote the access token
		if role, _ := p.config.roleOf(who); role != "" {
			return who, nil
		}
		return nil, errors.New("the UserInfo endpoint has failed, and the ID token alone gives no role")
	}
	if info.Subject != who.subject {
		return nil, errors.New("the UserInfo endpoint has described another subject")
	}
	who.sources = append(who.sources, claims)
	return who, nil
}

// verify checks the ID token. The library checks signature, issuer, audience and expiry.
func (p *provider) verify(ctx context.Context, found *oidclib.Provider, tokens *oauth2.Token, s secret) (*person, error) {
	raw, _ := tokens.Extra("id_token").(string)
	token, err := found.Verifier(&oidclib.Config{ClientID: p.config.ClientID}).Verify(ctx, raw)
	if err != nil {
		return nil, err
	}
	var claims map[string]any
	if err := token.Claims(&claims); err != nil {
		return nil, err
	}
	switch party, named := claims["azp"]; {
	case token.Nonce != s.nonce():
		return nil, errors.New("the nonce is that of another login")
	case token.Subject == "" || len(token.Subject) > 255:
		return nil, errors.New("sub must have 1 to 255 bytes")
	case (named || len(token.Audience) > 1) && party != p.config.ClientID:
		return nil, errors.New("it was issued to another client (azp)")
	}
	return &person{token.Subject, []map[string]any{claims}}, nil
}
