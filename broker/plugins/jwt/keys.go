package jwt

import (
	"bytes"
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
	"slices"
	"strings"
)

// key is one key that verifies signatures. Immutable.
type key struct {
	id         string // "" = it has none
	algorithms []string
	public     any // as golang-jwt takes it
}

// keySet is what a provider has published. Immutable.
type keySet struct {
	keys    []key
	skipped []string // why each unusable key is left out
	text    []byte   // what it was parsed from
}

// Bounds on RSA keys, in bits. RFC 7518 §3.3 has the lower one; the upper one limits the time for a signature.
const minRSA, maxRSA = 2048, 16384

// algorithmsOf returns the algorithms that a key can verify. Only a secret verifies HMAC, so a public key is never
// used as one.
//
// Spec: RFC 8725 §3.1.
func algorithmsOf(public any) ([]string, error) {
	switch k := public.(type) {
	case []byte:
		return []string{"HS256", "HS384", "HS512"}, nil
	case ed25519.PublicKey:
		return []string{"EdDSA"}, nil
	case *rsa.PublicKey:
		if n := k.N.BitLen(); n < minRSA || n > maxRSA {
			return nil, fmt.Errorf("RSA with %d bits; want %d to %d", n, minRSA, maxRSA)
		}
		return []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}, nil
	case *ecdsa.PublicKey:
		if alg := map[int]string{256: "ES256", 384: "ES384", 521: "ES512"}[k.Params().BitSize]; alg != "" {
			return []string{alg}, nil
		}
	}
	return nil, errors.New("unsupported type of key")
}

// add adds a key, or notes why it is unusable: err, or its type. only is the one algorithm that it is for, "" = any.
func (s *keySet) add(id, only string, public any, err error) {
	var algorithms []string
	if err == nil {
		algorithms, err = algorithmsOf(public)
	}
	only = canonicalAlgorithm(only)
	if err == nil && only != "" {
		if !slices.Contains(algorithms, only) {
			err = fmt.Errorf("the algorithm %.20q does not fit its type", only)
		}
		algorithms = []string{only}
	}
	switch {
	case err == nil:
		s.keys = append(s.keys, key{id, algorithms, public})
	case id != "":
		s.skipped = append(s.skipped, fmt.Sprintf("key %.80q: %v", id, err))
	default:
		s.skipped = append(s.skipped, fmt.Sprintf("key %d: %v", len(s.keys)+len(s.skipped)+1, err))
	}
}

// canonicalAlgorithm returns EdDSA for its newer name (RFC 9864), and other names unchanged.
func canonicalAlgorithm(name string) string {
	if name == "Ed25519" {
		return "EdDSA"
	}
	return name
}

// unusable returns an error if the set has no key.
func (s *keySet) unusable() error {
	if len(s.keys) > 0 {
		return nil
	}
	return errors.New(strings.Join(append([]string{"there is no usable key"}, s.skipped[:min(3, len(s.skipped))]...), "; "))
}

// parseKeyFile reads a JSON Web Key Set, or public keys and certificates in PEM.
func parseKeyFile(text []byte) (*keySet, error) {
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return parseJWKS(text)
	}
	s := &keySet{text: text}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		public, err := parseBlock(block)
		s.add("", "", public, err)
	}
	if len(s.keys)+len(s.skipped) == 0 {
		return nil, errors.New("want public keys or certificates in PEM, or a JSON Web Key Set")
	}
	return s, nil
}

func parseBlock(block *pem.Block) (any, error) {
	switch block.Type {
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return cert.PublicKey, nil
	}
	return nil, fmt.Errorf("%.40s is not a PUBLIC KEY or a CERTIFICATE", block.Type)
}

// jwk is a JSON Web Key.
//
// Spec: RFC 7517 §4, RFC 7518 §6, RFC 8037 §2.
type jwk struct {
	Kty, Kid, Use, Alg, Crv string
	Ops                     []string `json:"key_ops"`
	N, E, X, Y              string
}

// maxKeys bounds the memory of a key set, and the time for a token that names no key.
const maxKeys = 200

// maxValues bounds the arrays of a key set before they are decoded. A key has about ten values.
const maxValues = 50 * maxKeys

// parseJWKS reads a JSON Web Key Set. It skips keys that it cannot use, and ignores those for encryption.
//
// Spec: RFC 7517 §5.
func parseJWKS(text []byte) (*keySet, error) {
	if bytes.Count(text, []byte(",")) >= maxValues {
		return nil, fmt.Errorf("the JSON Web Key Set has more than %d values; want at most %d keys", maxValues, maxKeys)
	}
	var document struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &document) != nil || document.Keys == nil {
		return nil, errors.New(`not a JSON Web Key Set: want an object with the array "keys"`)
	}
	if len(document.Keys) > maxKeys {
		return nil, fmt.Errorf("the JSON Web Key Set has %d keys; want at most %d", len(document.Keys), maxKeys)
	}
	s := &keySet{text: text}
	for _, raw := range document.Keys {
		var k jwk
		if err := json.Unmarshal(raw, &k); err != nil {
			s.add(k.Kid, "", nil, err)
		} else if (k.Use == "" || k.Use == "sig") && (len(k.Ops) == 0 || slices.Contains(k.Ops, "verify")) {
			public, err := k.public()
			s.add(k.Kid, k.Alg, public, err)
		}
	}
	return s, nil
}

var curves = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}

func (k *jwk) public() (any, error) {
	switch curve := curves[k.Crv]; {
	case k.Kty == "RSA":
		n, e := number(k.N), number(k.E)
		if n.Sign() == 0 || e.BitLen() < 2 || e.BitLen() > 31 {
			return nil, errors.New("n or e is invalid")
		}
		return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
	case k.Kty == "EC" && curve != nil:
		x, y, size := number(k.X), number(k.Y), (curve.Params().BitSize+7)/8
		if max(x.BitLen(), y.BitLen()) > 8*size {
			return nil, errors.New("x or y is too long")
		}
		return ecdsa.ParseUncompressedPublicKey(curve, slices.Concat([]byte{4}, x.FillBytes(make([]byte, size)), y.FillBytes(make([]byte, size))))
	case k.Kty == "OKP" && k.Crv == "Ed25519":
		if x := decodeMember(k.X); len(x) == ed25519.PublicKeySize {
			return ed25519.PublicKey(x), nil
		}
		return nil, errors.New("x is invalid")
	}
	return nil, fmt.Errorf("unsupported type %.40q", strings.TrimSpace(k.Kty+" "+k.Crv))
}

// decodeMember decodes base64url, with the padding that some providers add. It returns nil for other text.
func decodeMember(text string) []byte {
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	return raw
}

func number(text string) *big.Int { return new(big.Int).SetBytes(decodeMember(text)) }
