package jwt

import (
	"strings"
	"testing"
)

// Any client can send a forged token, and decoded claims take many times the memory of their text.
func TestParseToken_DoesNotDecodeUnverifiedClaims(t *testing.T) {
	const objects = 10_000
	text := []byte(sign("HS256", "", []byte("guess"), `{"iss":"one","list":[`+strings.Repeat("{},", objects-1)+`{}]}`))
	var parsed *token
	if n := testing.AllocsPerRun(10, func() { parsed = parseToken(text) }); n > objects/10 {
		t.Errorf("%.0f allocations for claims with %d objects", n, objects)
	}
	if list, _ := parsed.claims()["list"].([]any); parsed.issuer != "one" || len(list) != objects {
		t.Errorf("the issuer is %q, and the list has %d objects", parsed.issuer, len(list))
	}
}
