package longtest

import (
	"os"
	"testing"
)

func enabled() bool { return os.Getenv("TEST_LONG") == "1" }

// Pick returns fast in "make test" and long in "make test-long". It suits numbers of seeds, rounds and messages.
func Pick[T any](fast, long T) T {
	if enabled() {
		return long
	}
	return fast
}

// Only skips the test except in "make test-long". It is for tests that have no smaller form.
func Only(t testing.TB) {
	t.Helper()
	if !enabled() {
		t.Skip("runs in make test-long, or with TEST_LONG=1")
	}
}

// Sample returns every nth case in "make test", starting with the first, and all cases in "make test-long".
func Sample[T any](n int, cases []T) (some []T) {
	for i := 0; i < len(cases); i += Pick(n, 1) {
		some = append(some, cases[i])
	}
	return some
}
