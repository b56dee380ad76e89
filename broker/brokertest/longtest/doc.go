// Package longtest divides the work of expensive tests between "make test" and "make test-long", which sets
// TEST_LONG=1 in the environment.
//
// Read first: long.go.
package longtest
