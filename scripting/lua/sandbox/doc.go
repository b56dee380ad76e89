// Package sandbox runs untrusted Lua. Scripts cannot access files, processes, the environment or
// bytecode. Each call has limits for time, instructions and memory, which no pcall, coroutine or
// metamethod can evade.
//
// A chunk is parsed, and its syntax tree is rewritten before it is compiled. Line numbers stay the
// same. Local variables, loops and assignments get forms that gopher-lua executes as the Lua 5.1
// manual demands (scope.go). Concatenations, table constructors, closures and assignments to tables
// become calls of functions that charge the account of the call (account.go). These functions also
// record overwritten values (journal.go), so that Reset can restore the State after the call.
// Library functions charge the same account. When the charges reach the limit, what the call still holds
// is measured, and the rest is refunded (measure.go). Large integer keys stay out of the array part of a table
// (table.go).
//
// Tables that the broker passes get their fields when a script reads them (lazy.go). Without this, a
// call takes twice the processor time.
//
// Arithmetic with %, bitwise operators or string.byte is computed in one step where possible (formula.go, loop.go).
//
// The package is independent of MQTT and hooks. Package scripting/engine decides what is called.
//
// Source: Lua 5.1 Reference Manual; 5.2 and 5.3 for the library functions that scripts written for
// newer engines expect. Read first: state.go, then rewrite.go.
package sandbox
