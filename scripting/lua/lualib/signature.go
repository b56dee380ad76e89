package lualib

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"path"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// Functions of the library crypto.
var (
	cryptoVerify = Function{Name: "verify", Returns: "boolean, string?", Params: []Param{
		{"algorithm", "string", "RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, EdDSA or Ed25519"},
		{"key", "string|table", "a public key or a certificate in PEM, or a JWK as JSON or as a table"}, cryptoData,
		{"signature", "string", "raw bytes; for ECDSA either r and s as in JWS, or DER as OpenSSL writes it"}},
		Doc: "Returns true if the signature of data is valid. Otherwise, also for an unusable key or algorithm, it returns false and the reason."}
	cryptoReadKey = Function{Name: "read_key", Params: []Param{{"file", "string", "path below script.script_dir"}}, Returns: "string",
		Doc: "Returns the text of a file with a public key for verify. Call it when the script loads. The script is reloaded when the file changes."}
)

// signatureAlgorithm is an algorithm of JWS.
//
// Spec: RFC 7518 §3.3 to §3.5; RFC 8037 §3.1; RFC 9864.
type signatureAlgorithm struct {
	hash  crypto.Hash    // 0 for EdDSA
	curve elliptic.Curve // of ECDSA
	pss   bool
	steps int // cost of a check in instructions; for RSA with a key of minRSABits
}

var signatureAlgorithms = map[string]signatureAlgorithm{
	"RS256": {hash: crypto.SHA256, steps: 5000}, "RS384": {hash: crypto.SHA384, steps: 5000}, "RS512": {hash: crypto.SHA512, steps: 5000},
	"PS256": {hash: crypto.SHA256, pss: true, steps: 5000}, "PS384": {hash: crypto.SHA384, pss: true, steps: 5000},
	"PS512": {hash: crypto.SHA512, pss: true, steps: 5000},
	"ES256": {hash: crypto.SHA256, curve: elliptic.P256(), steps: 10_000},
	"ES384": {hash: crypto.SHA384, curve: elliptic.P384(), steps: 80_000},
	"ES512": {hash: crypto.SHA512, curve: elliptic.P521(), steps: 250_000},
	"EdDSA": {steps: 8000}, "Ed25519": {steps: 8000},
}

// Limits of keys. RFC 7518 §3.3 requires the first.
const (
	minRSABits  = 2048
	maxRSABits  = 8192
	maxKeyBytes = 64 << 10
)

func (b *binding) verify(L *lua.LState) int {
	return decoded(L, lua.LFalse, "verify", func() lua.LValue {
		name, data, signature := text(L, 1), text(L, 3), text(L, 4)
		a, ok := signatureAlgorithms[name]
		if !ok {
			reject("unknown algorithm %q; accepted: RS256, PS256, ES256, the same with 384 and 512, EdDSA", clip(name))
		}
		key, err := b.publicKey(L, L.Get(2), name)
		if err != nil {
			reject("%s", err)
		}
		if k, ok := key.(*rsa.PublicKey); ok {
			times := (k.N.BitLen() + minRSABits - 1) / minRSABits
			a.steps *= times * times
		}
		b.state.Spend(L, a.steps+len(data)/4)
		b.state.Charge(L, len(data)+len(signature))
		switch valid, fits := a.check(key, []byte(data), []byte(signature)); {
		case !fits:
			reject("the key is not one for %s", name)
		case !valid:
			reject("the signature is invalid")
		}
		return lua.LTrue
	})
}

// check reports whether a signature is valid, and whether the key is of the algorithm's type.
func (a signatureAlgorithm) check(key any, data, signature []byte) (valid, fits bool) {
	if a.hash == 0 {
		k, fits := key.(ed25519.PublicKey)
		return fits && ed25519.Verify(k, data, signature), fits
	}
	h := a.hash.New()
	h.Write(data)
	digest := h.Sum(nil)
	switch k := key.(type) {
	case *rsa.PublicKey:
		if a.pss { // JWS has a salt as long as the digest, OpenSSL by default the longest one
			return rsa.VerifyPSS(k, a.hash, digest, signature, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthAuto}) == nil, true
		}
		return a.curve == nil && rsa.VerifyPKCS1v15(k, a.hash, digest, signature) == nil, a.curve == nil
	case *ecdsa.PublicKey:
		if k.Curve != a.curve {
			return false, false
		}
		if n := (a.curve.Params().BitSize + 7) / 8; len(signature) == 2*n {
			return ecdsa.Verify(k, digest, new(big.Int).SetBytes(signature[:n]), new(big.Int).SetBytes(signature[n:])), true
		}
		return ecdsa.VerifyASN1(k, digest, signature), true
	}
	return false, false
}

func (b *binding) readKey(L *lua.LState) int {
	name := path.Clean(text(L, 1))
	source, err := b.files.read(name)
	if err == nil {
		_, err = b.publicKey(L, lua.LString(source), "")
	}
	if err != nil {
		L.RaiseError("crypto.read_key: %s: %s", clip(name), err.Error())
	}
	L.Push(Text(L, b.state, source))
	return 1
}

// publicKey parses a key for an algorithm, "" = any. Its errors never show the key.
func (b *binding) publicKey(L *lua.LState, v lua.LValue, algorithm string) (key any, err error) {
	b.state.Spend(L, 1000)
	var k jwk
	switch source := strings.TrimSpace(lua.LVAsString(v)); {
	case len(source) > maxKeyBytes:
		return nil, fmt.Errorf("the key has more than %d bytes", maxKeyBytes)
	case v.Type() == lua.LTTable:
		if err = k.read(b, L, v.(*lua.LTable)); err == nil {
			key, err = k.key(algorithm)
		}
	case strings.HasPrefix(source, "{"):
		b.state.Spend(L, len(source))
		if json.Unmarshal([]byte(source), &k) != nil {
			return nil, errors.New("the key is not a valid JWK")
		}
		key, err = k.key(algorithm)
	default:
		b.state.Spend(L, len(source))
		key, err = pemKey(source)
	}
	if k, ok := key.(*rsa.PublicKey); ok && err == nil && (k.N.BitLen() < minRSABits || k.N.BitLen() > maxRSABits) {
		return nil, fmt.Errorf("the RSA key has %d bits, want %d to %d", k.N.BitLen(), minRSABits, maxRSABits)
	}
	return key, err
}

// pemKey parses the first block of a text in PEM.
func pemKey(source string) (any, error) {
	block, _ := pem.Decode([]byte(source))
	if block == nil {
		return nil, errors.New("the key is neither PEM nor a JWK")
	}
	switch block.Type {
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return c.PublicKey, nil
	}
	return nil, fmt.Errorf("the key is a PEM block %q, want PUBLIC KEY, RSA PUBLIC KEY or CERTIFICATE", clip(block.Type))
}

// jwk has the members of a public JSON Web Key.
//
// Spec: RFC 7517 §4; RFC 7518 §6; RFC 8037 §2.
type jwk struct{ Kty, Crv, Alg, Use, N, E, X, Y string }

func (k *jwk) read(b *binding, L *lua.LState, t *lua.LTable) error {
	for name, to := range map[string]*string{"kty": &k.Kty, "crv": &k.Crv, "alg": &k.Alg, "use": &k.Use, "n": &k.N, "e": &k.E, "x": &k.X, "y": &k.Y} {
		*to = lua.LVAsString(t.RawGetString(name))
		if len(*to) > maxKeyBytes {
			return fmt.Errorf("the key has more than %d bytes", maxKeyBytes)
		}
		b.state.Spend(L, len(*to))
	}
	return nil
}

var jwkCurves = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}

// key returns the key if it may be used for an algorithm, "" = any.
func (k *jwk) key(algorithm string) (any, error) {
	valid := true
	bytes := func(member string) []byte {
		b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(member, "="))
		valid = valid && err == nil && len(b) > 0
		return b
	}
	edwards := strings.HasPrefix(k.Alg, "Ed") && strings.HasPrefix(algorithm, "Ed") // two names of one algorithm
	switch curve := jwkCurves[k.Crv]; {
	case k.Use != "" && k.Use != "sig":
		return nil, errors.New("the JWK is not for signatures")
	case k.Alg != "" && algorithm != "" && k.Alg != algorithm && !edwards:
		return nil, fmt.Errorf("the JWK is for %q, not for %s", clip(k.Alg), algorithm)
	case k.Kty == "RSA":
		if n, e := bytes(k.N), new(big.Int).SetBytes(bytes(k.E)); valid && e.BitLen() < 32 {
			return &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: int(e.Int64())}, nil
		}
	case k.Kty == "EC" && curve != nil:
		if key, err := ecdsa.ParseUncompressedPublicKey(curve, slices.Concat([]byte{4}, bytes(k.X), bytes(k.Y))); valid && err == nil {
			return key, nil
		}
	case k.Kty == "OKP" && k.Crv == "Ed25519":
		if x := bytes(k.X); valid && len(x) == ed25519.PublicKeySize {
			return ed25519.PublicKey(x), nil
		}
	default:
		return nil, errors.New("want one JWK of RSA, P-256, P-384, P-521 or Ed25519; of a key set, pass one of its keys")
	}
	return nil, errors.New("the JWK has invalid key material")
}
