package sandbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// Options configures a State.
type Options struct {
	// Print gets the lines of print. nil discards them.
	Print func(line string)
	// Require returns a module by its name. nil = there are no modules. The error has the searched
	// paths, and wraps ErrNoModule if none of them exists.
	Require func(name string) (*Program, error)
	// Line is called before each statement of programs compiled for coverage.
	Line func(file string, line int)
	// Now is the clock of os.time, os.date and os.clock, nil = the system's. Time limits always use
	// the system's clock.
	Now func() time.Time
}

// State is a Lua state with its libraries. Owned by one goroutine at a time.
type State struct {
	// L is the interpreter's main thread. Libraries get an L of their own, which may be a
	// coroutine. From returns its State. Recover replaces it.
	L *lua.LState

	opts         Options
	keeps        bool         // changes of calls are kept
	maxLive      int64        // maximum size of kept data in bytes, 0 = unlimited
	roots        []lua.LValue // values that the host holds
	outliving    func() []any // see Outlive
	account      *account
	journal      journal
	lazyTables   lazyTables
	provenance   provenance
	loading      []string                    // modules that are being loaded
	loaded       *lua.LTable                 // package.loaded
	preload      *lua.LTable                 // package.preload
	views        map[*lua.LTable]*lua.LTable // by the metatable that they stand for, see table.go
	libraries    *lua.LTable                 // of the host, by name
	programs     map[*Program]bool           // the script and its modules
	stringByte   lua.LValue                  // the library's string.byte
	byteIsMethod bool                        // strings are known to have stringByte as their method byte
	objects      objectPool
	typeMetas    typeMetas
	guards       []lua.LValue
	next         *lua.LFunction // for pairs
	baseline     int64          // bytes that the State held before the call
	unmeasured   int64          // bytes that calls have allocated since kept data were measured
	lastConcat   []byte         // the last long result of the operator .., with its spare capacity
	tainted      bool           // Reset cannot restore the state
	aborted      bool           // the call has exceeded a limit, or the interpreter has failed; see Recover
	retention    *retention     // nil until the current call uses Outlive
	nested       int            // number of nested resumed coroutines
	waiter       Waiter
	began        time.Time    // start time of os.clock
	returned     *lua.Upvalue // nameReturn of all programs, nil = no program has a return
}

// Position is a line of a file. Lines begin with 1.
type Position struct {
	File string
	Line int
}

// Waiter is called before a library waits for an external service.
type Waiter func()

// stackOptions has small initial sizes, to save memory.
var stackOptions = lua.Options{CallStackSize: 2000, MinimizeStackMemory: true, RegistrySize: 1024,
	RegistryGrowStep: 1024, RegistryMaxSize: 1 << 16, SkipOpenLibs: true}

// stateKey is the key of the State in the registry of its Lua state.
const stateKey = "(state)"

// New returns a State with the language's own libraries. SetGlobal adds others before the first
// Load.
func New(o Options) *State {
	if o.Now == nil {
		o.Now = time.Now
	}
	s := &State{L: lua.NewState(stackOptions), opts: o, account: newAccount(), began: o.Now(), programs: map[*Program]bool{},
		views: map[*lua.LTable]*lua.LTable{}}
	s.account.held = s.held
	self := s.L.NewUserData()
	self.Value = s
	s.L.G.Registry.RawSetString(stateKey, self)
	s.L.SetContext(s.account)
	s.loaded, s.libraries, s.preload = s.L.NewTable(), s.L.NewTable(), s.L.CreateTable(0, 0)
	s.account.start(context.Background(), Limits{})
	openLibraries(s)
	return s
}

// From returns the State of L, which may be a coroutine.
func From(L *lua.LState) *State {
	return L.G.Registry.RawGetString(stateKey).(*lua.LUserData).Value.(*State)
}

// SetGlobal sets a global variable of the host. A table is a library, which require returns unless there is a
// module of that name.
func (s *State) SetGlobal(name string, v lua.LValue) {
	if v.Type() == lua.LTTable {
		s.libraries.RawSetString(name, v)
	}
	s.L.G.Global.RawSetString(name, v)
}

// Reserve makes require return the library of SetGlobal even if there is a module of that name.
func (s *State) Reserve(name string) { s.loaded.RawSetString(name, s.Global(name)) }

// Root declares a value that the host holds and that globals may not lead to, such as a callback.
// It must be called before Freeze or Keep.
func (s *State) Root(v lua.LValue) { s.roots = append(s.roots, v) }

// Global returns a global variable without metamethods.
func (s *State) Global(name string) lua.LValue { return s.L.G.Global.RawGetString(name) }

// Load runs a program from top to bottom. Errors are those of Call.
func (s *State) Load(ctx context.Context, l Limits, p *Program) error {
	s.account.start(ctx, l)
	defer s.account.release()
	s.addProgram(p)
	_, _, err := s.Run2(s.instantiate(s.L, p))
	return err
}

// addProgram records a program of the host, as opposed to one of load.
func (s *State) addProgram(p *Program) {
	if !s.programs[p] {
		s.programs[p] = true
		s.lazyTables.addConstants(p.names)
		s.provenance.addProgram(p)
	}
}

// instantiate returns the function of a program.
func (s *State) instantiate(L *lua.LState, p *Program) *lua.LFunction {
	// The chunk returns a function that takes the guards and returns the program. Neither runs code
	// of the script.
	outer := L.NewFunctionFromProto(p.proto)
	outer.Env = L.G.Global
	L.Push(outer)
	L.Call(0, 1)
	wrap := L.Get(-1)
	L.Pop(1)
	L.Push(wrap)
	for _, g := range (guardLib{s}).functions(p) {
		L.Push(g)
	}
	L.Call(len(guardNames), 1)
	fn := L.Get(-1).(*lua.LFunction)
	L.Pop(1)
	if i := slices.Index(fn.Proto.DbgUpvalues, nameReturn); i >= 0 {
		if s.returned == nil {
			s.returned = fn.Upvalues[i]
		}
		fn.Upvalues[i] = s.returned
	}
	return fn
}

// Begin starts the account of a call. Arguments that are created between Begin and Run are charged
// to it.
func (s *State) Begin(ctx context.Context, l Limits) {
	if s.returned != nil {
		s.returned.SetValue(lua.LNil)
	}
	s.account.start(ctx, l)
}

// Returned returns the position of the last return statement in the current call, or zero. If the
// function that Run has called returned a value, it is the position of that statement.
func (s *State) Returned() Position {
	if s.returned == nil {
		return Position{}
	}
	text, _ := s.returned.Value().(lua.LString)
	return parsePosition(string(text))
}

// ErrorPosition returns the line of an error of Run, or zero if the line is not known.
func ErrorPosition(err error) Position {
	if err == nil { // errors.As would allocate
		return Position{}
	}
	var inLua *ScriptError
	var limit *LimitError
	stack := ""
	switch {
	case errors.As(err, &inLua):
		stack = inLua.Stack
	case errors.As(err, &limit):
		stack = limit.Stack
	}
	innermost, _, _ := strings.Cut(stack, "\n")
	where, _, _ := strings.Cut(innermost, ": ")
	return parsePosition(where)
}

// parsePosition parses FILE:LINE.
func parsePosition(text string) Position {
	i := strings.LastIndexByte(text, ':')
	if i < 0 {
		return Position{}
	}
	line, err := strconv.Atoi(text[i+1:])
	if err != nil {
		return Position{}
	}
	return Position{text[:i], line}
}

// Run calls a function with the account of Begin and returns its first result. The error is a
// *LimitError or a *ScriptError.
func (s *State) Run(fn *lua.LFunction, args ...lua.LValue) (lua.LValue, error) {
	v, _, err := s.Run2(fn, args...)
	return v, err
}

// Run2 is like Run, but returns the first two results.
func (s *State) Run2(fn *lua.LFunction, args ...lua.LValue) (first, second lua.LValue, err error) {
	// gopher-lua may panic after a stack overflow.
	defer func() {
		if r := recover(); r != nil {
			s.aborted = true
			first, second, err = lua.LNil, lua.LNil, &ScriptError{Message: fmt.Sprintf("the interpreter failed: %v", r)}
		}
	}()
	L := s.L
	err = L.CallByParam(lua.P{Fn: fn, NRet: 2, Protect: true}, args...)
	if b := s.account.breach; b != NoBreach {
		s.aborted = true
		e := &LimitError{Breach: b, Limits: s.account.limits}
		if api := (*lua.ApiError)(nil); errors.As(err, &api) {
			e.Stack = clean(api.StackTrace)
		}
		L.SetTop(0)
		return lua.LNil, lua.LNil, e
	}
	if err != nil {
		L.SetTop(0)
		return lua.LNil, lua.LNil, s.account.describeTimeout(scriptError(err))
	}
	first, second = L.Get(-2), L.Get(-1)
	L.Pop(2)
	return first, second, nil
}

// Recover makes a call that has exceeded a limit, or in which the interpreter has failed, count as one that has raised an
// error. Reset, which must follow, then does not fail because of it. After other calls it does nothing.
func (s *State) Recover() {
	if !s.aborted {
		return
	}
	// The stacks of the main thread may be inconsistent. No value depends on them: closures have their own variables.
	old := s.L
	old.RemoveContext() // otherwise the new thread gets a context of its own
	old.Dead = true
	s.L, _ = old.NewThread()
	s.L.SetContext(s.account)
	s.L.G.MainThread, s.L.G.CurrentThread = s.L, s.L
	s.aborted = false
}

// ScriptError is an error that was raised in Lua and not caught there.
type ScriptError struct {
	Message string // usually begins with FILE:LINE:
	Stack   string // of Lua, one frame per line
}

// Error returns the message.
func (e *ScriptError) Error() string { return e.Message }

func scriptError(err error) *ScriptError {
	var api *lua.ApiError
	if !errors.As(err, &api) {
		return &ScriptError{Message: err.Error()}
	}
	text := ""
	switch o := api.Object.(type) {
	case nil:
		text = strings.TrimSpace(err.Error())
	case *lua.LNilType:
		text = "an error without a message"
	case lua.LString:
		text = string(o)
	case *lua.LTable:
		text = "an error that is a table"
		if m, ok := o.RawGetString("message").(lua.LString); ok {
			text += ": " + string(m)
		}
	default:
		text = o.String()
	}
	stack := clean(api.StackTrace)
	return &ScriptError{Message: shorten(located(text, stack), maxMessage), Stack: shorten(stack, 8*maxMessage)}
}

// ErrorText returns the text of an error of a library. For an exceeded deadline it names the time
// limit.
func (s *State) ErrorText(err error) string {
	return s.account.describeTimeout(&ScriptError{Message: err.Error()}).Message
}

// describeTimeout replaces the text of a deadline error: either the call or the library has exceeded its
// time limit.
func (a *account) describeTimeout(e *ScriptError) *ScriptError {
	words := "no answer in time"
	if !a.deadline.IsZero() && !time.Now().Before(a.deadline) {
		words = "no answer within the " + a.limits.Time.String() + " that a call may take"
	}
	e.Message = strings.ReplaceAll(e.Message, context.DeadlineExceeded.Error(), words)
	return e
}

// maxMessage is the maximum length of an error message in bytes. A script may put a whole payload
// into it.
const maxMessage = 1 << 10

func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + fmt.Sprintf("... (%d bytes in all)", len(text))
}

// clean removes frames that do not belong to the script from a stack trace.
func clean(trace string) string {
	var out []string
	for line := range strings.SplitSeq(trace, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line == "stack traceback:" || strings.HasPrefix(line, "[G]") {
			continue
		}
		out = append(out, line)
	}
	return strings.Join(out, "\n")
}

// Charge charges n bytes to the call. It raises an error if a limit is exceeded. Libraries call it
// before they create values. After the library has returned, the bytes count only as long as the script can
// reach them, so a function in Go must have the values that it keeps as upvalues.
func (s *State) Charge(L *lua.LState, n int) {
	if !s.account.charge(int64(n)) {
		L.RaiseError("%s", s.account.Err().Error())
	}
}

// Hold is Charge for bytes that leave the State, such as messages and log lines. They count until the
// call ends.
func (s *State) Hold(L *lua.LState, n int) {
	s.Charge(L, n)
	s.account.fresh -= int64(n)
	s.account.pinned += int64(n)
}

// Allocated returns the bytes that were charged to the call, including those that it no longer holds.
func (s *State) Allocated() int64 {
	return s.account.refunded + s.account.maxMemory() - s.account.memory
}

// Spend charges n steps of a library as instructions of the call. It raises an error if a limit is
// exceeded.
func (s *State) Spend(L *lua.LState, n int) {
	if !s.account.spend(int64(n)) {
		L.RaiseError("%s", s.account.Err().Error())
	}
}

// Context returns a context for a library that waits. It ends at the deadline of the call.
func (s *State) Context() (context.Context, context.CancelFunc) {
	if s.waiter != nil {
		s.waiter()
	}
	s.account.expired()
	if s.account.deadline.IsZero() {
		return context.WithCancel(s.account.Context)
	}
	return context.WithDeadline(s.account.Context, s.account.deadline)
}

// Value returns a value of the context that was passed to Begin, or nil.
func (s *State) Value(key any) any { return s.account.Context.Value(key) }

// OnWait sets the function that Context calls.
func (s *State) OnWait(w Waiter) { s.waiter = w }

// Steps returns the number of instructions of the call, including steps of libraries, rounded down
// to a multiple of quantum. It is valid only with a limit of instructions.
func (s *State) Steps() int64 { return s.account.limits.Instructions - s.account.left }

// Close frees the state.
func (s *State) Close() {
	s.account.release()
	s.L.Close()
}

// errorf raises an error with the position of the caller.
func errorf(L *lua.LState, format string, args ...any) {
	L.RaiseError("%s", fmt.Sprintf(format, args...))
}

// Take charges n bytes like Charge, for arguments that are created outside of Lua. A breach takes
// effect at the next instruction.
func (s *State) Take(n int) { s.account.charge(int64(n)) }

// Breached reports whether the call has exceeded a limit. It then fails whatever it returns, so its arguments need not be completed.
func (s *State) Breached() bool { return s.account.breach != NoBreach }
