// Package dbtest starts database servers for tests and runs Lua code that uses them. They listen on
// 127.0.0.1 and keep their files in a temporary folder. If a server is not installed, the test
// fails. .ci/packages has the names of the Debian packages; .ci/run installs MongoDB, MySQL and
// CockroachDB from conda-forge.
//
// Read first: server.go.
package dbtest
