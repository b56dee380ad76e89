// Package redis implements the library redis for scripts.
//
// A command is a list of arguments. VerneMQ splits a string at spaces, so a client identifier with
// a space can add arguments. This package splits a string only if it is a literal in the script.
// With script.redis.split_commands it also splits a concatenation, at the spaces of its literals.
// Any other string is a name and one argument, or an error. Read first: redis.go.
package redis
