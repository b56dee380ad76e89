package jwt

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	jwtlib "github.com/golang-jwt/jwt/v5"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var rsaKey = sync.OnceValue(func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })

func ecKey(c elliptic.Curve) *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(c, rand.Reader)) }

func edKey() ed25519.PrivateKey {
	_, k, _ := ed25519.GenerateKey(nil)
	return k
}

var encode = base64.RawURLEncoding.EncodeToString

// jwkOf returns the public part of a key, without alg.
func jwkOf(id string, private crypto.Signer) string {
	switch k := private.Public().(type) {
	case *rsa.PublicKey:
		return fmt.Sprintf(`{"kty":"RSA","kid":%q,"n":%q,"e":"AQAB"}`, id, encode(k.N.Bytes()))
	case *ecdsa.PublicKey:
		point := must(k.Bytes())[1:]
		return fmt.Sprintf(`{"kty":"EC","kid":%q,"crv":%q,"x":%q,"y":%q}`, id, k.Params().Name, encode(point[:len(point)/2]), encode(point[len(point)/2:]))
	default:
		return fmt.Sprintf(`{"kty":"OKP","kid":%q,"crv":"Ed25519","x":%q}`, id, encode(k.(ed25519.PublicKey)))
	}
}

func setOf(keys ...string) []byte { return []byte(`{"keys":[` + strings.Join(keys, ",") + `]}`) }

// sign returns a token with claims in JSON. id may be "".
func sign(algorithm, id string, private any, claims string) string {
	header := map[string]string{"alg": algorithm}
	if id != "" {
		header["kid"] = id
	}
	text := encode(must(json.Marshal(header))) + "." + encode([]byte(claims))
	return text + "." + encode(must(jwtlib.GetSigningMethod(algorithm).Sign(text, private)))
}

func verifies(set *keySet, text string) bool {
	valid, _ := parseToken([]byte(text)).verify(set, false)
	return valid
}

// Unusable keys do not spoil a set, keys need no alg, tokens no kid, and several keys may have the same one.
func TestKeySet(t *testing.T) {
	signers := map[string]crypto.Signer{"ES256": ecKey(elliptic.P256()), "ES384": ecKey(elliptic.P384()), "ES512": ecKey(elliptic.P521()), "EdDSA": edKey()}
	for _, algorithm := range []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"} {
		signers[algorithm] = rsaKey()
	}
	weak, forEncryption, secret := must(rsa.GenerateKey(rand.Reader, 1024)), ecKey(elliptic.P256()), []byte("secret")
	unusable := []string{jwkOf("weak", weak), `{"kty":"EC","crv":"secp256k1","x":"AQ","y":"AQ"}`, `{"kty":"AKP","alg":"ML-DSA-44","pub":"AQ"}`,
		`{"kty":"OKP","crv":"Ed448","x":"AQ"}`, `{"kty":"OKP","crv":"X25519","x":"AQ"}`, `{"kty":"EC","crv":"P-256","x":"AQ","y":"AQ"}`,
		`{"kty":"RSA","n":5}`, `{"kty":"RSA"}`, `null`, `7`, fmt.Sprintf(`{"kty":"oct","k":%q}`, encode(secret))}
	keys := append([]string{jwkOf("k", ecKey(elliptic.P256())), `{"use":"enc",` + jwkOf("enc", forEncryption)[1:]}, unusable...)
	for _, k := range signers {
		keys = append(keys, jwkOf("k", k))
	}
	set := must(parseJWKS(setOf(keys...)))
	if len(set.skipped) != len(unusable) {
		t.Errorf("skipped %q", set.skipped)
	}
	for algorithm, k := range signers {
		if !verifies(set, sign(algorithm, "k", k, "{}")) || !verifies(set, sign(algorithm, "", k, "{}")) || verifies(set, sign(algorithm, "other", k, "{}")) {
			t.Errorf("%s is not verified by its key alone", algorithm)
		}
	}
	for what, text := range map[string]string{
		"a weak key":               sign("RS256", "weak", weak, "{}"),
		"a key for encryption":     sign("ES256", "enc", forEncryption, "{}"),
		"a published secret":       sign("HS256", "", secret, "{}"),
		"a public key as a secret": sign("HS256", "k", must(x509.MarshalPKIXPublicKey(rsaKey().Public())), "{}"),
		"no signature":             sign("none", "k", jwtlib.UnsafeAllowNoneSignatureType, "{}"),
	} {
		if verifies(set, text) {
			t.Errorf("a token with %s is valid", what)
		}
	}
	pinned := must(parseJWKS(setOf(`{"alg":"PS256",` + jwkOf("k", rsaKey())[1:])))
	if !verifies(pinned, sign("PS256", "k", rsaKey(), "{}")) || verifies(pinned, sign("RS256", "k", rsaKey(), "{}")) {
		t.Error("the alg of a key is ignored")
	}
}

func TestKeyFile(t *testing.T) {
	pair, ed := certtest.NewCA(t, "CA").Issue(t, "signer", nil), edKey()
	text := string(pair.KeyPEM) + string(pair.CertPEM) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(ed.Public()))})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&rsaKey().PublicKey)}))
	set := must(parseKeyFile([]byte(text)))
	for algorithm, k := range map[string]any{"ES256": pair.Key(), "EdDSA": ed, "RS256": rsaKey()} {
		if !verifies(set, sign(algorithm, "any", k, "{}")) {
			t.Errorf("%s is not verified", algorithm)
		}
	}
	if len(set.skipped) != 1 {
		t.Errorf("skipped %q, want the private key", set.skipped)
	}
}

func TestKeyCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var published atomic.Pointer[[]byte] // nil = down
		var loads atomic.Int64
		signers := map[string]crypto.Signer{"old": edKey(), "new": edKey(), "newer": edKey(), "forged": edKey()}
		publish := func(ids ...string) {
			var keys []string
			for _, id := range ids {
				keys = append(keys, jwkOf(id, signers[id]))
			}
			published.Store(new(setOf(keys...)))
		}
		cache := newKeyCache(func(context.Context) (*keySet, error) {
			loads.Add(1)
			if text := published.Load(); text != nil {
				return parseJWKS(*text)
			}
			return nil, errors.New("down")
		}, time.Hour)
		cache.loaded = func(_, _ *keySet, _ error) {}
		cache.saved = must(parseJWKS(setOf(jwkOf("old", signers["old"]))))
		go cache.run(t.Context())
		p := &provider{name: "idp", cache: cache, Timeout: time.Second}
		expect := func(when, id, want string) {
			t.Helper()
			got, x := "valid", parseToken([]byte(sign("EdDSA", id, signers[id], "{}")))
			if valid, _ := p.verifyCached(x); !valid {
				if r := p.verifyFresh(t.Context(), x, false, &turn{slots: new(fair.Slots)}); r != nil {
					got = map[class]string{unverified: "refused", outage: "outage"}[r.class]
				}
			}
			if got != want {
				t.Errorf("%s: the key %s: got %s, want %s", when, id, got, want)
			}
		}
		expect("a start during an outage", "old", "valid")
		expect("a start during an outage", "new", "outage")
		publish("old", "new")
		expect("right after the outage", "new", "valid")

		before := loads.Load()
		var storm sync.WaitGroup
		for range 200 {
			storm.Go(func() { expect("a storm", "forged", "refused") })
			<-time.After(50 * time.Millisecond)
		}
		publish("old", "new", "newer")
		expect("a rotation in a storm", "newer", "valid")
		if storm.Wait(); loads.Load()-before > 12 {
			t.Errorf("%d loads in 10 s", loads.Load()-before)
		}

		publish("newer")
		<-time.After(time.Hour + time.Second)
		expect("after refresh_interval", "old", "refused")
		published.Store(nil)
		<-time.After(2 * time.Hour)
		expect("an outage", "newer", "valid")
		expect("an outage", "old", "outage")
	})
}

func TestDiscovery(t *testing.T) {
	var document atomic.Value
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/realm/.well-known/openid-configuration":
			fmt.Fprint(w, document.Load())
		case "/keys":
			_, _ = w.Write(setOf(jwkOf("k", edKey())))
		case "/moved":
			http.Redirect(w, r, "http://127.0.0.1:1/keys", http.StatusFound)
		case "/elsewhere":
			http.Redirect(w, r, "https://127.0.0.1:1/keys", http.StatusFound)
		case "/page":
			fmt.Fprint(w, "<html>")
		default:
			http.NotFound(w, r)
		}
	}))
	server.StartTLS()
	defer server.Close()
	ca := certtest.Write(t, t.TempDir(), "ca", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	s := (&Provider{Issuer: server.URL + "/realm/", CAFile: ca, Timeout: time.Minute, Mountpoint: "acme"}).source()
	for _, c := range [][3]string{
		{s.issuer, server.URL + "/keys", "<nil>"},
		{"https://other", server.URL + "/keys", `names the issuer "https://other"`},
		{s.issuer, "http://127.0.0.1:1/keys", "does not use https"},
		{s.issuer, server.URL + "/moved", "from https to http"},
		{s.issuer, "https://127.0.0.1:1/keys?key=secret", "another server"},
		{s.issuer, server.URL + "/elsewhere", "another server"},
		{s.issuer, server.URL + "/page", "not a JSON Web Key Set"},
		{s.issuer, server.URL + "/missing?key=secret", "status 404"},
		{s.issuer, "", "jwks_uri"},
	} {
		document.Store(fmt.Sprintf(`{"issuer":%q,"jwks_uri":%q}`, c[0], c[1]))
		if _, err := s.load(t.Context()); !strings.Contains(fmt.Sprint(err), c[2]) || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s: got %v, want %s", c[1], err, c[2])
		}
	}
}

func TestParseJWKS_TooManyKeys(t *testing.T) {
	_, err := parseJWKS([]byte(`{"keys":[` + strings.Repeat("{},", maxKeys) + `{}]}`))
	if err == nil || !strings.Contains(err.Error(), "has 201 keys") {
		t.Errorf("got %v", err)
	}
	_, err = parseJWKS(setOf(`{"key_ops":[` + strings.Repeat(`"",`, maxValues) + `""]}`))
	if err == nil || !strings.Contains(err.Error(), "more than 10000 values") {
		t.Errorf("got %v", err)
	}
}

// TestSavedKeys_URLsDifferInTheQuery: after a restart during an outage, a provider must not get the keys of another tenant's.
func TestSavedKeys_URLsDifferInTheQuery(t *testing.T) {
	acme, beta := source{url: "https://id.example/keys?tenant=acme"}, source{url: "https://id.example/keys?tenant=beta"}
	p := &plugin{loaders: map[string]*loader{"acme": {source: acme}, "beta": {source: beta}}}
	p.rememberLocked(beta, &keySet{text: []byte("of beta")})
	p.rememberLocked(acme, &keySet{text: []byte("of acme")})
	if got := string(p.saved[beta.id()]); got != "of beta" {
		t.Errorf("got the keys %s", got)
	}
}
