package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// pause is the time between two checks while a node leaves.
const pause = 20 * time.Millisecond

// leave takes a node out of the cluster: this one after it has moved its sessions, another one only if it does not run.
func (c *Commands) leave(ctx context.Context, x *admin.Call, stop func()) (admin.Result, error) {
	name, force := argument(x, "node"), x.Bool("yes", false)
	limit, err := x.Int("timeout", 60, 1)
	if err != nil {
		return nil, err
	}
	every, err := x.Int("summary-interval", 1, 1)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(limit)*time.Second)
	defer cancel()
	switch m, found := c.Node.Directory.View().Named(name); {
	case name == "":
		return nil, fmt.Errorf("%w: cluster leave needs node=NAME@HOST", admin.ErrUsage)
	case !found:
		return nil, fmt.Errorf("%s is not a member of the cluster; cluster show lists them", name)
	case m.ID != c.Node.Self:
		return c.takeOut(ctx, x, m, force)
	}
	if c.Node.Parting != nil {
		if first := c.Node.Parting(force); first != "" {
			return nil, errors.New(first + ". Use --yes to leave anyway")
		}
	}
	text, endReport := c.outcome(c.Node.Self), c.report(time.Duration(every)*time.Second, x.Progress)
	defer endReport()
	if err := c.depart(ctx, x.Bool("kill_sessions", false), force, stop); err != nil {
		return nil, err
	}
	defer time.AfterFunc(100*time.Millisecond, stop) // the answer goes first
	for needed := c.Node.Replication.Needed; needed != nil && !force && needed(); {
		if !c.Node.Sleep(ctx, pause) {
			return nil, errHasReplicas
		}
	}
	return text, nil
}

// errHasReplicas keeps the caller from stopping the machine. Two that leave at once may have the quorum of a store.
var errHasReplicas = errors.New("this node has left, but its machine still has replicas of other nodes: leave it running; " +
	"it stops by itself when they are replaced, and cluster show on another node says what that needs")

// outcome returns the answer for a running node that is about to leave. The last line is VerneMQ's answer.
func (c *Commands) outcome(n membership.Node) admin.Text {
	text := fmt.Sprintf("Persistent sessions migrated to the other nodes, with their messages: %d.\n", len(c.Members.Sessions(n)))
	if m, _ := c.Node.Directory.View().Member(n); m.Machine != "" && m.Machine != m.Address {
		text += "The node had failed over, so the store on its own machine is out of date. If that machine returns, empty its data_dir.\n"
	}
	if c.Node.HasReplicas(n) && len(c.Node.Directory.View().Members) == 3 {
		text += "Two nodes remain, so stores are not replicated. Until a third node joins, the sessions of a node are unavailable while it is down, and losing a disk loses its messages.\n"
	}
	return admin.Text(text + "Done")
}

// takeOut takes another node out of the cluster.
func (c *Commands) takeOut(ctx context.Context, x *admin.Call, m membership.Member, force bool) (admin.Result, error) {
	p := c.Members.Peer(m.ID)
	switch up := p.Up(); {
	case up && p.Status().FailedOver: // the directory lags if the lost machine was etcd's leader
		text := c.outcome(m.ID)
		answer, err := c.Run(ctx, m.Name, x.Line())
		if err != nil && leaves(ctx, c.Node.Directory, m.ID) {
			return text, nil
		}
		return answer, err
	case up:
		return nil, fmt.Errorf("%s is running: run cluster leave on that node, so that it migrates its sessions", m.Name)
	case !c.Node.Directory.View().Reachable:
		return nil, errors.New("etcd is unreachable, so no node can be removed: start its other members; doctor lists them")
	case m.Alive:
		return nil, fmt.Errorf("%s has no link to this node, but its lease in etcd has not expired: if it is down, try again in half a minute; if it is running, run cluster leave on that node", m.Name)
	case c.Node.HasReplicas(m.ID) && !force:
		return nil, fmt.Errorf("%s has replicas on other machines and is not running anywhere: wait for its failover (cluster show says what it needs); with --yes it leaves, its sessions end, and messages queued for its clients or in its spools are lost", m.Name)
	}
	if err := c.catchUpWithout(ctx, m); err != nil && !force {
		return nil, err
	}
	count := len(c.Members.Sessions(m.ID))
	if err := strike(ctx, c.Node.Directory, m.ID); err != nil {
		return nil, err
	}
	return admin.Text(fmt.Sprintf("Done. Persistent sessions that have ended with %s: %d. Their clients get new sessions and must subscribe again. Messages that were queued for them are delivered only if it rejoins (lunemq rejoin on its machine).", m.Name, count)), nil
}

// catchUpWithout fetches the records of all members but a dead one. That may be the only member that a quorum shares with those
// that know where a session is.
func (c *Commands) catchUpWithout(ctx context.Context, dead membership.Member) error {
	var others []membership.Node
	for _, m := range c.Node.Directory.View().Members {
		if m.ID != dead.ID && m.ID != c.Node.Self {
			others = append(others, m.ID)
		}
	}
	if silent := c.Recovery.CatchUp(ctx, others); len(silent) > 0 {
		return fmt.Errorf("%[1]s does not answer either, and its clients could get second sessions if %[2]s were removed now: "+
			"start %[1]s or repair its link first; if it is lost too, use --yes", c.Node.NameOf(silent[0]), dead.Name)
	}
	return nil
}

// leaves reports whether a node leaves the cluster within a lease. Its link may end before its answer arrives.
func leaves(ctx context.Context, d membership.Directory, id membership.Node) bool {
	late := time.NewTimer(membership.Term)
	defer late.Stop()
	for {
		changed := d.Changed() // before the view is read
		if _, is := d.View().Member(id); !is {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		case <-late.C:
			return false
		}
	}
}

// depart moves the sessions of this node, and takes it off the list of members. After an error the node continues with
// the sessions that it still has. After errUndecided it stays closed, and calls stop if it turns out to have left.
func (c *Commands) depart(ctx context.Context, kill, force bool, stop func()) (err error) {
	n := c.Node
	select {
	case c.departing <- struct{}{}: // an earlier command may not have noticed yet that it was interrupted
		defer func() {
			if err != errUndecided {
				<-c.departing
			}
		}()
	case <-ctx.Done():
		return errors.New("this node is already leaving: another cluster leave is running, or waits for etcd")
	}
	if _, is := n.Directory.View().Member(n.Self); !is {
		return nil
	}
	err = c.mayDepart(ctx, kill)
	if running, down := c.others(); err == nil && !force && len(down) > len(running) {
		err = errors.New(outnumbered(down))
	}
	paused := time.Now()
	if err == nil {
		c.Members.SetLeaving(true)
		err = c.spools.Begin(ctx)
	}
	if err == nil {
		err = c.empty(ctx, paused, force)
	}
	for err == nil && !n.Directory.View().Reachable {
		if !n.Sleep(ctx, pause) {
			err = errors.New("etcd is unreachable, so this node cannot leave: start its other members (doctor lists them), and run the command again")
		}
	}
	if err == nil {
		if err = strike(ctx, n.Directory, n.Self); isUndecided(err) {
			n.Go(func() { c.decideLeave(stop) })
			return errUndecided
		}
	}
	c.endLeave(err)
	if errors.Is(err, membership.ErrNeeded) {
		return fmt.Errorf("%w. Use --yes to leave anyway", err)
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		n.Log.Warn("cluster: cluster leave was interrupted; this node stays and accepts clients again", "sessions_left", n.Registry.Len())
	}
	return err
}

var errUndecided = errors.New("etcd has not answered whether this node has left; it has no sessions any more, refuses clients, and stops when etcd confirms it")

// isUndecided reports whether a node may have left in spite of an error of strike.
func isUndecided(err error) bool {
	return errors.Is(err, membership.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded)
}

// decideLeave continues depart after errUndecided. If the node accepted messages meanwhile, it might stop without passing them on.
func (c *Commands) decideLeave(stop func()) {
	defer func() { <-c.departing }()
	n := c.Node
	err := n.Directory.Leave(n.Context, n.Self)
	for isUndecided(err) && n.Sleep(n.Context, local.Patience) {
		err = n.Directory.Leave(n.Context, n.Self)
	}
	switch {
	case n.Stopped():
	case err == nil || errors.Is(err, membership.ErrUnknown):
		c.endLeave(nil)
		go stop() // which waits for this goroutine
	default:
		n.Log.Warn("cluster: this node could not leave; it stays and accepts clients again", "err", err)
		c.endLeave(err)
	}
}

// endLeave is called with the result of a leave.
func (c *Commands) endLeave(err error) {
	n := c.Node
	if err == nil {
		n.Log.Info("cluster: this node has left and is stopping")
		return
	}
	if _, member := n.Directory.View().Member(n.Self); member {
		c.Members.SetLeaving(false)
	}
	c.spools.Abort()
}

// strike takes a node off the list of members. Only the deadline of ctx ends it: after a cancellation it would be
// unknown whether the node is still a member.
func strike(ctx context.Context, d membership.Directory, id membership.Node) error {
	until, _ := ctx.Deadline()
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), until)
	defer cancel()
	return d.Leave(ctx, id)
}

// report calls progress, if not nil, every so often with what is still here, until end is called.
func (c *Commands) report(every time.Duration, progress func(string)) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for progress != nil && c.Node.Sleep(ctx, every) {
			if _, member := c.Node.Directory.View().Member(c.Node.Self); !member {
				progress("this node has left; waiting until the replicas on its machine are replaced")
				continue
			}
			sessions := c.Node.Registry.Len()
			text := fmt.Sprintf("%d sessions and %d messages remain on this node", sessions, c.Members.Waiting()+c.spools.Remaining())
			if why := c.unfinished(); sessions == 0 && why != "" {
				text += ": " + why
			}
			progress(text)
		}
	})
	return func() {
		cancel()
		reporting.Wait()
	}
}

// mayDepart returns an error if clients are connected that must not be disconnected, or if no other node is there.
func (c *Commands) mayDepart(ctx context.Context, kill bool) error {
	connected := false
	c.Node.Registry.Each(func(x *registry.Client) bool {
		i, ok := x.Info(false)
		connected = ok && i.Online && !c.Node.Reserved(i.Key)
		return !connected
	})
	if c.inheriting() {
		return errors.New("this node is still copying the retained messages of a former member: try again in a minute")
	}
	if connected && !kill {
		return errors.New("clients are connected to this node: use --kill_sessions to disconnect them; their sessions move to the other nodes")
	}
	for began := time.Now(); len(c.Members.Reachable()) == 0; { // this node may have just started
		if time.Since(began) > 2*local.Patience || !c.Node.Sleep(ctx, pause) {
			return errors.New("no other node is reachable to take over the sessions of this one")
		}
	}
	return nil
}

// spoolPatience is how long the spools of a leaving node wait for its sessions. One tenant can prolong that until the timeout.
const spoolPatience = 2 * time.Second

// moveEarly moves what the spools have from spoolPatience after the pause of their services on, whatever step of the leave is slow. Another
// move must hold turn. The caller calls end.
func (c *Commands) moveEarly(ctx context.Context, paused time.Time, turn tenancy.Semaphore) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var moving sync.WaitGroup
	moving.Go(func() {
		for wait := max(pause, spoolPatience-time.Since(paused)); c.Node.Sleep(ctx, wait); wait = pause {
			turn.Lock()
			c.spools.MoveEarly(ctx)
			turn.Unlock()
		}
	})
	return func() {
		cancel()
		moving.Wait()
	}
}

// empty returns once the other nodes have all sessions, messages and spools of this one, and send it no more. paused is when its
// services were told to end.
func (c *Commands) empty(ctx context.Context, paused time.Time, force bool) error {
	n := c.Node
	began, all, turn := time.Now(), n.Registry.Len(), make(tenancy.Semaphore, 1)
	defer c.moveEarly(ctx, paused, turn)()
	for round, unmoved := 0, ""; ; round++ {
		var names []string
		n.Registry.WithdrawCleanMembers()
		c.Members.DisconnectAll()
		n.Registry.Each(func(x *registry.Client) bool {
			if x.Persistent() {
				names = append(names, format.SessionName(x.Key()))
			}
			return true
		})
		c.Recovery.Reassign(ctx, names, round)
		c.Recovery.PassOrphans(ctx)
		why := c.unfinished()
		if why == "" {
			c.Members.Seal() // not earlier, because plugins may publish while the clients go
			why = c.flush(ctx, force)
		}
		if why == "" {
			why = c.unfinished()
		}
		if why == "" { // last, because the wills of its clients may still have been appended
			turn.Lock()
			why = c.spools.Move(ctx)
			turn.Unlock()
			if why == "" || unmoved == "" || ctx.Err() == nil {
				unmoved = why
			}
		}
		if why == "" {
			why = c.unfinished()
		}
		if why == "" {
			return nil
		}
		if n.Sleep(ctx, pause) {
			continue
		}
		if left := n.Registry.Len(); left > 0 {
			return fmt.Errorf("%d of %d sessions remain on this node after %v; run the command again to continue", left, all, time.Since(began).Round(time.Second))
		}
		// The timeout may have interrupted the last round, which then does not tell the cause.
		return fmt.Errorf("this node is not done yet: %s; run the command again to continue", cmp.Or(unmoved, why))
	}
}

// flush waits until the members that run know that this node has no subscribers, and have sent their earlier messages.
// It returns what has failed, "" = nothing.
func (c *Commands) flush(ctx context.Context, force bool) string {
	c.Table.Publish()
	running, down := c.others()
	var staying atomic.Int64
	errs := call.Each(running, func(n membership.Node) error {
		leaving, err := c.Recovery.Flush(ctx, n)
		if !leaving {
			staying.Add(1)
		}
		return err
	})
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return c.Node.NameOf(running[i]) + " has not answered"
	}
	if !force && len(down) > int(staying.Load()) {
		return outnumbered(down)
	}
	return ""
}

// others returns the other members that run, and the names of those that are down.
func (c *Commands) others() (running []membership.Node, down []string) {
	for _, m := range c.Members.List() {
		switch {
		case m.Self:
		case m.Alive || m.Linked:
			running = append(running, m.ID)
		default:
			down = append(down, m.Name)
		}
	}
	return running, down
}

// outnumbered explains why a node must stay while some others are down.
func outnumbered(down []string) string {
	return fmt.Sprintf("the nodes that are down (%s) would become a quorum that does not know the latest sessions: "+
		"start or remove them first, or use --yes", strings.Join(down, ", "))
}

// unfinished says what the other nodes still need of this one, "" = nothing.
func (c *Commands) unfinished() string {
	const remedy = "which is unreachable: start it, or if it is lost permanently, remove it with cluster leave node=%[1]s"
	if n := c.sessions.Registering(); n > 0 { // first, because they add to all that follows
		return fmt.Sprintf("%d clients are still connecting", n)
	}
	if n := c.Wills.Held(); n > 0 {
		return fmt.Sprintf("the wills of %d clients are not published yet", n)
	}
	if n := c.Node.Registry.Lifecycle.Backlog(); n > 0 {
		return fmt.Sprintf("%d client events are not published yet", n)
	}
	if n := c.Node.Registry.EndedBacklogs() + c.Migrator.EndedBacklogs(); n > 0 {
		return fmt.Sprintf("%d backlogs are still being passed to their share groups; disconnect members that have stopped taking them", n)
	}
	if c.Recovery.RemovalPending() {
		return "the messages that were queued for a removed node are still being passed on"
	}
	if c.inheriting() {
		return "the retained messages of a former member are still being copied"
	}
	if c.Migrator.HasOrphans() {
		return "no other node has taken the messages for the sessions of a removed node yet"
	}
	list := c.Members.List() // after the above, which add to the handoff queues
	for _, m := range list {
		switch {
		case m.Waiting > 0 && !m.Linked:
			return fmt.Sprintf("%[2]d messages are queued here for %[1]s, "+remedy, m.Name, m.Waiting)
		case m.Waiting > 0:
			return fmt.Sprintf("%d messages are in transit to %s", m.Waiting, m.Name)
		case m.Receiving:
			return "messages of " + m.Name + " are still in transit to other nodes"
		case c.spools.Unconfirmed(m.ID) && !m.Linked:
			return fmt.Sprintf("a move of spools to this node is not confirmed by %[1]s, "+remedy, m.Name)
		case c.spools.Unconfirmed(m.ID):
			return "a move of spools to this node is not confirmed by " + m.Name
		}
	}
	if moving, _ := c.Migrator.Count(); moving+c.Recovery.Drains()+c.Node.Registry.Len() == 0 {
		return ""
	}
	if i := slices.IndexFunc(list, func(m members.Member) bool { return !m.Self && !m.Linked }); i >= 0 {
		return fmt.Sprintf("messages for the sessions of this node may be queued on %[1]s, "+remedy, list[i].Name)
	}
	return "sessions are still migrating"
}

func (c *Commands) inheriting() bool {
	c.Table.Lock()
	defer c.Table.Unlock()
	return c.Table.Inheriting()
}
