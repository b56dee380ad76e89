package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// Nodes is the access to other nodes of the cluster.
type Nodes interface {
	// Others returns the sorted names of all other members, including unreachable ones.
	Others() []string
	// Run runs a command on another node only (Registry.ExecuteForwarded) and returns its result. If the command
	// fails there, the result is an Alert. An error means that the node did not answer. Run may block until
	// ctx ends, and is called concurrently.
	Run(ctx context.Context, node string, words []string) (Result, error)
	// Follow runs a command that returns a Stream on another node only. Each Write there becomes
	// one Write to w, until ctx or the stream ends, or w returns an error. It returns the error of
	// the stream. An error that wraps ErrUnreachable means that the connection to the node was lost before
	// the stream ended.
	Follow(ctx context.Context, node string, words []string, w io.Writer) error
}

// ErrUnreachable is wrapped by errors that mean that a node is unreachable.
var ErrUnreachable = errors.New("no answer")

// Scope selects the nodes of a cluster that run a command.
type Scope uint8

// Scopes of commands.
const (
	ScopeLocal        Scope = iota // on the node that gets the call
	ScopeAll                       // on all nodes; each row names its node
	ScopeAny                       // on the node that gets the call; if that returns ErrNotFound, on all others
	ScopeSelected                  // on the node that gets the call, or as --node=NODE or --all select
	ScopeAllByDefault              // on all nodes, or as --node=NODE or --all=false select
)

// selectable reports whether the command has the flags --node and --all.
func (s Scope) selectable() bool { return s == ScopeSelected || s == ScopeAllByDefault }

// ErrNotFound is wrapped by errors that mean that this node does not have the object of the
// command.
var ErrNotFound = errors.New("not found")

// replyTimeout is the time limit for the answers of other nodes.
const replyTimeout = 10 * time.Second

// withNodeFlags returns the flags of a command with selectable nodes, including --node and --all. Short names
// that the command uses itself are not assigned.
func withNodeFlags(c Command) []Flag {
	flags, all := slices.Clone(c.Flags), "on all nodes of the cluster"
	if c.Scope == ScopeAllByDefault {
		all = "on all nodes of the cluster (default); --all=false: on this node only"
	}
	for _, f := range []Flag{
		{Name: "node", Short: "n", Kind: FlagValue, Doc: "on this node of the cluster"},
		{Name: "all", Short: "a", Doc: all},
	} {
		if c.flag(f.Short) != nil {
			f.Short = ""
		}
		flags = append(flags, f)
	}
	return flags
}

// Join sets the name of this node and the access to other nodes, which may be nil. It must be
// called before Execute.
func (r *Registry) Join(self string, nodes Nodes) { r.self, r.nodes = self, nodes }

// Execute runs a parsed call on the nodes of the command's scope, or returns the help. The result
// names nodes that did not answer.
func (r *Registry) Execute(ctx context.Context, c *Call) (Result, error) {
	if Memory(ctx) != nil {
		if err := Reserve(ctx, c.parsedBytes()); err != nil {
			return nil, err
		}
	}
	res, err := r.execute(ctx, c)
	if t, is := res.(Table); is {
		t.cut()
		if c.Command.Statistics && t.shape == shapeRecords {
			t.shape = shapeStatistics
		}
		return t, err
	}
	return res, err
}

func (r *Registry) execute(ctx context.Context, c *Call) (Result, error) {
	if c.help {
		return r.Help(c.Words)
	}
	var others []string
	if r.nodes != nil {
		others = r.nodes.Others()
	}
	ctx = r.limitRows(ctx, c) // for those of other nodes
	switch c.Command.Scope {
	case ScopeAll:
		if c.Command.Streams && r.nodes != nil {
			return r.mergeStreams(ctx, c)
		}
		if len(others) > 0 {
			return r.executeAll(ctx, c, others)
		}
	case ScopeAny:
		res, err := r.ExecuteLocal(ctx, c)
		if !errors.Is(err, ErrNotFound) && !c.Command.Everywhere {
			return res, err
		}
		return r.executeOnOthers(ctx, c, others, res, err)
	case ScopeSelected, ScopeAllByDefault:
		return r.executeSelected(ctx, c, others)
	}
	return r.ExecuteLocal(ctx, c)
}

// ExecuteLocal runs a parsed call on this node only, regardless of its scope. A panic of the command becomes an error.
func (r *Registry) ExecuteLocal(ctx context.Context, c *Call) (res Result, err error) {
	defer func() { // in a cluster, no HTTP server is above this call
		if p := recover(); p != nil {
			cmp.Or(r.Log, slog.Default()).Error("a command panicked; please report this bug", "panic", p, "stack", string(debug.Stack()))
			res, err = nil, errors.New("the command has failed because of a bug; see the node's log")
		}
	}()
	if c.help {
		return r.Help(c.Words)
	}
	return c.Command.Run(r.limitRows(ctx, c), c)
}

// ExecuteForwarded is ExecuteLocal for the call of another node. Its memory, which includes that for encoding the result, stays
// reserved until ctx ends. So the caller cancels ctx when it has sent the answer.
func (r *Registry) ExecuteForwarded(ctx context.Context, c *Call) (Result, error) {
	hold := r.forwardedMemory(c)
	if hold == nil {
		return r.ExecuteLocal(ctx, c)
	}
	defer func() { context.AfterFunc(ctx, hold.Close) }() // only once the command cannot reserve more
	charged := WithMemory(ctx, hold)
	var res Result
	var err error
	run := func() { res, err = r.ExecuteLocal(charged, c) }
	turn := &r.forwarded
	if c.Changes() {
		turn = &r.forwardedChanges
	}
	waiting, cancel := context.WithTimeout(ctx, replyTimeout) // then the caller has given up, and may send further calls
	defer cancel()
	if err := inSlot(waiting, turn, hold.Principal().Identity().Mountpoint, run); err != nil {
		return nil, err
	}
	switch {
	case err != nil:
	case c.Changes():
		hold.Charge(TransferBytes(res))
	default:
		if err := Reserve(charged, TransferBytes(res)); err != nil {
			return nil, err
		}
	}
	return res, err
}

// Others returns the names of the other nodes, or nil if there are none.
func (c *Call) Others() []string {
	if c.registry == nil || c.registry.nodes == nil {
		return nil
	}
	return c.registry.nodes.Others()
}

// LocalNode returns the name of this node, or "" if it has none.
func (c *Call) LocalNode() string {
	if c.registry == nil {
		return ""
	}
	return c.registry.self
}

// Line returns the call as words that another node can parse.
func (c *Call) Line() []string { return c.line(false) }

// executeAll runs a call on all nodes.
func (r *Registry) executeAll(ctx context.Context, c *Call, others []string) (Result, error) {
	list := r.fanOut(ctx, c, append([]string{r.self}, others...))
	if err := list[0].Err; errors.Is(err, ErrUsage) { // other nodes would return the same error
		return nil, err
	}
	t := merge(list)
	if i := slices.Index(t.Columns, c.Command.Timeline); i >= 0 {
		slices.SortStableFunc(t.Rows, func(a, b []any) int {
			x, _ := a[i].(time.Time)
			y, _ := b[i].(time.Time)
			return x.Compare(y)
		})
	}
	if c.Command.Compare != nil {
		var nodes []string
		for _, a := range list {
			if a.Err == nil {
				nodes = append(nodes, a.Node)
			}
		}
		c.Command.Compare(&t, nodes)
	}
	return t, nil
}

// executeSelected runs a call on the nodes that --node and --all select.
func (r *Registry) executeSelected(ctx context.Context, c *Call, others []string) (Result, error) {
	node, given := c.Flag("node")
	switch all := c.Bool("all", c.Command.Scope == ScopeAllByDefault && !given); {
	case c.Command.Share != nil && (all || c.Standalone()):
		return r.executeShared(ctx, c, others)
	case all && len(others) > 0:
		return r.executeAll(ctx, c, others)
	case !given || node == r.self || r.self == "":
		return r.ExecuteLocal(ctx, c)
	case !slices.Contains(others, node):
		return nil, fmt.Errorf("%w: unknown node %q%s", ErrUsage, node, Suggest(node, append([]string{r.self}, others...)))
	}
	a := r.fanOut(ctx, c, []string{node})[0]
	return a.Result, a.Err
}

// ShareFunc calls run at most once, which runs a call on all nodes and returns their answers, that of this node first.
// It reports whether it has stored the change in the shared records, from which the other nodes then receive it.
type ShareFunc func(ctx context.Context, c *Call, run func() []Reply) (recorded bool, err error)

// Later adds to the error of a node that has not answered that it receives the change from the shared records.
func (r *Reply) Later() {
	if r.NoAnswer {
		r.Err = fmt.Errorf("%w; it receives the change when it is reachable again", r.Err)
	}
}

// Standalone reports whether this node has no cluster.
func (c *Call) Standalone() bool { return c.registry == nil || c.registry.nodes == nil }

// executeShared runs a call on all nodes through Command.Share.
func (r *Registry) executeShared(ctx context.Context, c *Call, others []string) (Result, error) {
	var list []Reply
	recorded, err := c.Command.Share(ctx, c, func() []Reply {
		if len(others) > 0 {
			list = r.fanOut(ctx, c, append([]string{r.self}, others...))
		} else {
			res, err := r.ExecuteLocal(ctx, c)
			list = []Reply{{Node: r.self, Result: res, Err: err}}
		}
		return list
	})
	if err != nil {
		return nil, err
	}
	if len(others) == 0 || errors.Is(list[0].Err, ErrUsage) {
		return list[0].Result, list[0].Err
	}
	for i := range list {
		if recorded {
			list[i].Later()
		}
	}
	return merge(list), nil
}

// Reply is the answer of one node.
type Reply struct {
	Node   string
	Result Result
	Err    error // why there is no result; it names the node
	// NoAnswer is set if the node has not answered. Whether it has run the command is unknown.
	NoAnswer bool
}

// Nodes returns the names of all nodes of the cluster, this one first.
func (c *Call) Nodes() []string { return append([]string{c.LocalNode()}, c.Others()...) }

// On runs another command on each of the given nodes.
func (c *Call) On(ctx context.Context, nodes []string, words ...string) ([]Reply, error) {
	other, err := c.registry.Parse(words)
	if err != nil {
		return nil, err
	}
	return c.registry.fanOut(ctx, other, nodes), nil
}

// Unreachable returns the other nodes that do not answer a command.
func (c *Call) Unreachable(ctx context.Context) (nodes []string) {
	if c.Standalone() {
		return nil
	}
	replies, _ := c.On(ctx, c.Others(), "node", "show") // every broker has it
	for _, r := range replies {
		if r.NoAnswer {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// fanOut runs a call on several nodes concurrently.
func (r *Registry) fanOut(ctx context.Context, c *Call, nodes []string) []Reply {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	list := make([]Reply, len(nodes))
	done := make(chan struct{})
	for i, node := range nodes {
		go func() {
			a := Reply{Node: node}
			switch {
			case node == r.self:
				a.Result, a.Err = r.ExecuteLocal(ctx, c)
			case r.nodes == nil:
				a.Err = errors.New("this node is standalone")
			default:
				a.Result, a.Err = r.nodes.Run(ctx, node, c.line(false))
				if t, is := a.Result.(Table); is && !c.Changes() {
					if err := reserveRows(ctx, t.Rows); err != nil {
						a.Result = Alert{err.Error()}
					}
				}
			}
			if alert, failed := a.Result.(Alert); failed && a.Err == nil {
				a.Err = errors.New(strings.Join(alert, "; "))
			} else if a.Err != nil && node != r.self {
				a.Result, a.Err, a.NoAnswer = nil, fmt.Errorf("no answer: %w", a.Err), true
			}
			if a.Err != nil {
				a.Err = fmt.Errorf("%s: %w", node, a.Err)
			}
			list[i] = a
			done <- struct{}{}
		}()
	}
	for range nodes {
		<-done
	}
	return list
}

// executeOnOthers runs a call on other nodes after this one has returned res and here, which is ErrNotFound unless the command has Everywhere.
func (r *Registry) executeOnOthers(ctx context.Context, c *Call, nodes []string, res Result, here error) (Result, error) {
	unanswered, found := "", here == nil
	var failed error
	if !errors.Is(here, ErrNotFound) {
		failed = here
	}
	for _, a := range r.fanOut(ctx, c, nodes) {
		switch {
		case a.Err == nil:
			if !found {
				res, found = a.Result, true
			}
		case a.NoAnswer:
			unanswered += "; " + a.Err.Error()
		case !strings.Contains(a.Err.Error(), ErrNotFound.Error()): // errors travel between nodes as text
			failed = a.Err
		}
	}
	switch {
	case failed != nil && (!found || c.Command.Everywhere):
		return nil, failed
	case found:
		return res, nil
	}
	if c.Command.Idempotent && unanswered == "" {
		return Done, nil
	}
	return nil, fmt.Errorf("%w%s", here, unanswered)
}

// merge combines the answers of several nodes into one table.
func merge(list []Reply) Table {
	t := Table{Columns: []string{"node"}}
	named := false // the rows need no column for the node
	for i, a := range list {
		if x, ok := a.Result.(Table); ok && a.Err == nil {
			if x.Order != nil && x.Order.Same {
				list = list[i : i+1]
			}
			if named = slices.ContainsFunc(x.Columns, isNode) || x.Order != nil &&
				(x.Order.Same || x.Order.Sums != nil); named {
				t.Columns = nil
			}
			t.Columns = append(t.Columns, x.Columns...)
			if x.Order == nil {
				t.widen(list[i+1:])
			}
			break
		}
	}
	if len(t.Columns) == 1 && !named {
		t.Columns, t.shape = append(t.Columns, "result"), shapeTexts
	}
	var notes []string
	for _, a := range list {
		switch x := a.Result.(type) {
		case Table:
			if a.Err == nil {
				t.add(a.Node, x, named)
				t.join(x.Order)
				t.Failed = t.Failed || x.Failed
			}
			if x.Note != "" {
				notes = append(notes, a.Node+": "+x.Note)
			}
		case Text:
			t.Rows = append(t.Rows, []any{a.Node, strings.TrimSuffix(string(x), "\n")})
		}
		if a.Err != nil {
			t.Failed = true
			notes = append(notes, a.Err.Error())
		}
	}
	t.Note = strings.Join(notes, "\n")
	t.arrange()
	return t
}

// widen adds the columns that only other nodes have.
func (t *Table) widen(others []Reply) {
	for _, a := range others {
		if x, ok := a.Result.(Table); ok && a.Err == nil {
			for _, c := range x.Columns {
				if !slices.Contains(t.Columns, c) {
					t.Columns = append(t.Columns, c)
				}
			}
		}
	}
}

func isNode(column string) bool { return strings.EqualFold(column, "node") }

// add appends the rows of one node. Its version may differ, and then its columns too.
func (t *Table) add(node string, x Table, named bool) {
	from := make([]int, len(t.Columns))
	for i, c := range t.Columns {
		from[i] = slices.Index(x.Columns, c)
	}
	for _, row := range x.Rows {
		cells := make([]any, len(from))
		for i, j := range from {
			if j >= 0 && j < len(row) {
				cells[i] = row[j]
			}
		}
		if !named {
			cells[0] = node
		}
		t.Rows = append(t.Rows, cells)
	}
}
