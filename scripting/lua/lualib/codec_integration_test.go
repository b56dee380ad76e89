//go:build integration

package lualib

import (
	"os/exec"
	"strings"
	"testing"
)

// tool runs a shell command in testdata/codecs, with a temporary folder in $T, and returns its output.
func tool(t *testing.T, command, input string) string {
	t.Helper()
	var problems strings.Builder
	cmd := exec.Command("sh", "-ec", "T=$1; "+command, "sh", t.TempDir())
	cmd.Dir, cmd.Stdin, cmd.Stderr = "testdata/codecs", strings.NewReader(input), &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v: %s", command, err, &problems)
	}
	return string(out)
}

// TestIntegration_Protoc: a message of protoc is the same for protoc after a script has decoded and encoded it.
func TestIntegration_Protoc(t *testing.T) {
	const message = `device: "é" temp: -0.1 load: 0.1 offset: -2147483648 drift: -9223372036854775808 serial: 18446744073709551615 raw: "\377"
		state: FAULT samples: [0, -70000] counters {key: "a" value: 9007199254740993} site {id: "s" floor: 7 Room {inner {id: "t"}}}
		battery: 0 wire: "" time {seconds: 1 nanos: 2} parts {} parts {on: true}`
	data := tool(t, "protoc --encode=plant.Reading plant.proto", message)
	again := codecPasses(t, withReading+`output = protobuf.encode(Reading, assert(protobuf.decode(Reading, input, {exact = true})))`, data)
	const show = "protoc --decode=plant.Reading plant.proto"
	if got, want := tool(t, show, again), tool(t, show, data); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestIntegration_OpenSSLSignature: the key is a certificate, and the signature has OpenSSL's default form.
func TestIntegration_OpenSSLSignature(t *testing.T) {
	out := tool(t, `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=device -keyout $T/key
		printf data | openssl dgst -sha256 -sign $T/key`, "")
	codecPasses(t, `local key, signature = input:match("^(.-END CERTIFICATE%-+\n)(.*)$") assert(crypto.verify("ES256", key, "data", signature))`, out)
}
