package admin

import "context"

// Command is an administration command. It must not change after Registry.Add.
type Command struct {
	// Path has the words of the command, separated by one space: "session show".
	Path string
	// Doc begins with one sentence without a full stop, which lists show as the summary. Details
	// may follow after a blank line.
	Doc string
	// Args are the key=value arguments.
	Args []Arg
	// FreeArgs accepts any other key=value argument too. The key reaches Run as it was written.
	FreeArgs bool
	// Redact returns the text that logs show instead of the value of a secret or free argument. nil hides the
	// values.
	Redact func(name, value string) string
	// Secret keeps the results of the command out of logs, and refuses the command to API keys with
	// the scope view.
	Secret bool
	// Settings is set if the result shows settings. Credentials in its URLs are then hidden from all API
	// keys, and not only from those with the scope view.
	Settings bool
	// Words is the name of the trailing words in the help, such as "KEY". Run gets them in
	// Call.Words. "" means that the command takes none.
	Words string
	// Verbatim passes words with "=" or with a single leading "-" to Run unchanged.
	Verbatim bool
	Flags    []Flag
	// Columns has all columns that a Table of the command may have, for the help and the dashboard. It is
	// empty for commands that return text.
	Columns []string
	// Statistics is set if each row of the Table is a name and a value. --json then has one object for each node,
	// and --all shows one column for each node.
	Statistics bool
	// TableForJSON is set if Run returns a Table instead of a Text when Call.Format is FormatJSON.
	TableForJSON bool
	// Timeline is the column whose times give the order of the rows. Rows of several nodes are
	// merged in this order. "" = none.
	Timeline string
	// Scope selects the nodes that run the command.
	Scope Scope
	// PerNode is set for a command about the data of a node, as opposed to its machine. A node that has failed over
	// then answers it too, and broker.Host.Node tells Run which node is meant.
	PerNode bool
	// Idempotent applies to ScopeAny: if every node returns ErrNotFound, the result is Done and not an error.
	Idempotent bool
	// Everywhere applies to ScopeAny: the other nodes run the command even if this one has found its object. An error of any
	// node but ErrNotFound fails it. A node that does not answer does so only if no other has found the object.
	Everywhere bool
	// Compare, if set, may add findings to the merged table that follow only from the results of all nodes
	// together. nodes are those that have answered.
	Compare func(t *Table, nodes []string)
	// Otherwise is the path of a command that a call means if it lacks the first argument and is valid for that command.
	// So "queue show" is about a session with client-id=, and about work queues without.
	Otherwise string
	// Removed is the reason why the command does not exist any more, with its replacement. Every call returns
	// it as an error, and lists omit the command.
	Removed string
	// Streams is set if the command returns a Stream. With ScopeAll the streams of all nodes are merged, each
	// line with the name of its node.
	Streams bool
	// Internal commands are called by other nodes over the cluster transport. Lists omit them, and API keys
	// cannot run them.
	Internal bool
	// Changes is set if the command changes state. HTTP clients should use POST.
	Changes bool
	// SocketOnly returns a reason if a call accesses files or secrets of this machine, otherwise
	// "". Such calls are accepted on the admin socket only, not with an API key. nil accepts all
	// calls.
	SocketOnly func(c *Call) (what string)
	// Confine restricts a call to one mountpoint, for an API key that is bound to it. It rewrites the call, before
	// that is sent to any node, so that it reads and changes nothing else, or returns an error that wraps
	// ErrForbidden. nil refuses the command to such keys. See ConfineArg and ConfineFlag.
	Confine func(c *Call, mountpoint string) error
	// ViewOptions are added to the calls of API keys with the scope view, and override their flags.
	ViewOptions []Option
	// Share, if set, makes a change with --all, or on a standalone broker, reach nodes that are away or join later.
	Share ShareFunc
	// Run executes the command. It may block, and must return when ctx ends. It is called
	// concurrently, with a Call of its own. The operator sees its error as an alert. An error that
	// wraps ErrUsage means that the call was malformed.
	Run func(ctx context.Context, c *Call) (Result, error)
}

// NamesFiles is the SocketOnly function of commands that access files which the caller names.
func NamesFiles(*Call) string { return "it reads or writes local files" }

// Arg is a key=value argument.
type Arg struct {
	Name     string
	Doc      string
	Required bool
	Secret   bool // logs do not show its value
}

// FlagKind tells whether a flag takes a value.
type FlagKind uint8

// Kinds of flags.
const (
	FlagBool     FlagKind = iota // --cleanup, -c, --cleanup=false, -c false
	FlagValue                    // --limit=10, --limit 10, -l 10, -l=10
	FlagOptional                 // --client_id to show it, --client_id=V to filter by it
)

// Flag is an option of a command.
type Flag struct {
	Name  string // without dashes: "with-descriptions"
	Short string // one letter without dash, or two for compatibility with VerneMQ; "" for none
	Kind  FlagKind
	Doc   string
	// Secret flags do not show their value in logs.
	Secret bool
	// Changes is set for a FlagBool that makes a read-only command change state.
	Changes bool
}

// Option is one flag as given in a call.
type Option struct {
	Name  string // its long name
	Value string // "" if none was given; always "true" or "false" for FlagBool
	Set   bool   // a value was given
}
