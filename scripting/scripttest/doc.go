// Package scripttest implements `lunemq script test`. It runs the hooks of a script outside of the
// broker, with written or recorded events and a virtual clock, which also drives its timers.
//
// The script runs in the same engine as in the broker, with the same limits and checks. Events come
// from a file with one JSON object per line, or from a test in Lua, FILE_test.lua, that calls hooks
// and checks the results.
//
// Read first: runner.go, then event.go.
package scripttest
