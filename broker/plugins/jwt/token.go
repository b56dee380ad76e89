package jwt

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	jwtlib "github.com/golang-jwt/jwt/v5"
)

// token is a JWS in compact form whose signature may not be verified yet.
//
// Spec: RFC 7515 §7.1.
type token struct {
	algorithm, keyID string
	critical         bool // the header lists extensions that a verifier must understand
	issuer           string
	payload          string // in base64url; decoded claims can take a hundred times as much memory
	signed           string
	signature        []byte
}

// parseToken returns nil for a text that is not a token, such as an ordinary password. Unlike the parser of golang-jwt
// it accepts any algorithm, so that the operator learns which one is not supported.
func parseToken(text []byte) *token {
	whole := string(bytes.TrimSpace(text))
	parts := strings.SplitN(whole, ".", 4)
	if len(parts) != 3 {
		return nil
	}
	header, payload := decodeObject[json.RawMessage](parts[0]), decodeObject[json.RawMessage](parts[1])
	algorithm := decodeLabel(header["alg"])
	if algorithm == "" || payload == nil {
		return nil
	}
	t := &token{algorithm: canonicalAlgorithm(algorithm), keyID: decodeLabel(header["kid"]), issuer: decodeLabel(payload["iss"]),
		payload: parts[1], signed: whole[:len(parts[0])+1+len(parts[1])], signature: decodeMember(parts[2])}
	_, t.critical = header["crit"]
	return t
}

// claims decodes the payload of a token whose signature is valid.
func (t *token) claims() claims { return decodeObject[any](t.payload) }

// maxLabel is the length of an algorithm, key identifier or issuer as JSON, in bytes. A login keeps them while it waits for keys.
const maxLabel = 4 << 10

// decodeLabel returns such a value. A longer one matches nothing.
func decodeLabel(value json.RawMessage) (text string) {
	if len(value) > maxLabel {
		return "(too long)"
	}
	_ = json.Unmarshal(value, &text) // a value of another type is like a missing one
	return text
}

func decodeObject[T any](part string) (object map[string]T) {
	d := json.NewDecoder(bytes.NewReader(decodeMember(part)))
	d.UseNumber() // identifiers may have more digits than a float64
	if d.Decode(&object) != nil {
		return nil
	}
	return object
}

// verify reports whether a key of set, which may be nil, has signed the token. It tries the keys that fit, if limited up to maxVerifyWork:
// several may have the same identifier, and the token or a key may have none. named reports whether one has the token's identifier.
func (t *token) verify(set *keySet, limited bool) (valid, named bool) {
	if set == nil {
		return false, false
	}
	work := 0
	for i := range set.keys {
		k := &set.keys[i]
		if t.keyID != "" && k.id != "" && t.keyID != k.id {
			continue
		}
		named = named || t.keyID != "" && k.id != ""
		if !slices.Contains(k.algorithms, t.algorithm) {
			continue
		}
		work += verifyWork(k.public)
		if (!limited || work <= maxVerifyWork) && jwtlib.GetSigningMethod(t.algorithm).Verify(t.signed, t.signature, k.public) == nil {
			return true, named
		}
	}
	return false, named
}

// maxVerifyWork limits the keys that are tried for one token to some tens of milliseconds.
const maxVerifyWork = 256

// verifyWork returns about the time of a verification with a key, relative to RSA with 2048 bits.
func verifyWork(public any) int {
	switch k := public.(type) {
	case *rsa.PublicKey:
		const usualSteps = 19 // with the exponent 65537
		steps := max(usualSteps, bits.Len(uint(k.E))+bits.OnesCount(uint(k.E)))
		return k.N.BitLen() * k.N.BitLen() / (minRSA * minRSA) * steps / usualSteps
	case *ecdsa.PublicKey:
		if k.Params().BitSize > 256 {
			return 16
		}
	}
	return 1
}

// claims are the members of a token's payload, with numbers as json.Number.
type claims map[string]any

// find returns a claim, or nil. Dots separate the names of nested objects, but may also be a part of a name.
func (c claims) find(path string) any {
	if v, has := c[path]; has {
		return v
	}
	for i := range len(path) {
		if path[i] != '.' {
			continue
		}
		if inner, is := c[path[:i]].(map[string]any); is {
			if v := claims(inner).find(path[i+1:]); v != nil {
				return v
			}
		}
	}
	return nil
}

// texts returns the value of a claim, or its elements if it is an array. A missing claim has none.
func (c claims) texts(path string) ([]string, error) {
	v := c.find(path)
	list, isArray := v.([]any)
	if !isArray && v != nil {
		list = []any{v}
	}
	var texts []string
	for _, element := range list {
		switch x := element.(type) {
		case string:
			if path == "scope" || path == "scp" { // RFC 8693 §4.2
				for scope := range strings.FieldsSeq(x) {
					texts = append(texts, strings.Clone(scope)) // a session may keep it
				}
			} else {
				texts = append(texts, x)
			}
		case json.Number:
			texts = append(texts, x.String())
		case bool:
			texts = append(texts, strconv.FormatBool(x))
		default:
			return nil, fmt.Errorf("the claim %s is not a string, a number or an array of these", path)
		}
	}
	return texts, nil
}

// maxDate is the last second of the year 9999.
const maxDate = 253402300799

// date returns a claim that is a number of seconds, or zero if it is missing.
//
// Spec: RFC 7519 §2.
func (c claims) date(name string) (time.Time, error) {
	v, has := c[name]
	if !has {
		return time.Time{}, nil
	}
	n, _ := v.(json.Number)
	if text, ok := v.(string); ok && json.Valid([]byte(text)) { // as in EMQX; NaN is not valid
		n = json.Number(text)
	}
	seconds, err := n.Float64()
	if err != nil || seconds < 0 || seconds > maxDate { // milliseconds would never expire
		return time.Time{}, fmt.Errorf("the claim %s is not a Unix time in seconds", name)
	}
	return time.UnixMilli(int64(seconds * 1000)), nil
}
