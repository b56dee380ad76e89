package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/cluster/membership"
)

// mayRunAlone returns a function that reports whether a node may serve clients although no other node runs: some time
// has passed since now, and etcd knows of none. It returns nil if the operator has forbidden that.
func (n *node) mayRunAlone() func() bool {
	if !n.config.Cluster.StartAlone {
		return nil
	}
	began := time.Now()
	return func() bool {
		v := n.directory.View()
		runs := func(m membership.Member) bool { return m.ID != n.member.ID && m.Alive }
		return time.Since(began) >= joinWithin && !(v.Reachable && slices.ContainsFunc(v.Members, runs))
	}
}

// enrollMachine makes this node a member of the cluster as soon as etcd answers. It returns errNotJoined if this node is
// to serve clients before that, which requires a store that belongs to no cluster yet. A node with an empty disk
// always waits: other machines may have replicas of its former store.
func (n *node) enrollMachine(ctx context.Context) error {
	alone := n.config.Cluster.StartAlone && n.hasStore()
	began := time.Now()
	for logged := false; ; logged = true {
		try, end := context.WithTimeout(ctx, joinWithin)
		err := n.enroll(try)
		end()
		switch {
		case !errors.Is(err, membership.ErrUnreachable):
			return err
		case alone && time.Since(began) >= joinWithin:
			return fmt.Errorf("%w: %w", errNotJoined, err)
		case !logged:
			n.log.Warn("cluster: this node is waiting for etcd in order to join", "err", err)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return broker.ErrClosed
		}
	}
}

// waitingCommand returns cluster show for a node that waits for other machines.
func (n *node) waitingCommand() admin.Command {
	columns := []string{"Node", "Running", "Address", "Problem"}
	return admin.Command{
		Path: "cluster show", Doc: "Show the machines that this node is waiting for", Columns: columns,
		Flags: []admin.Flag{{Name: "wait", Short: "w", Kind: admin.FlagValue, Doc: "lunemq-admin repeats the command for up to this many seconds, until the node has started"}},
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			v := n.directory.View()
			t := admin.Table{Columns: columns, Failed: true,
				Note: "this node serves no clients yet: it is waiting for a quorum of its replicas"}
			if n.replication != nil {
				_, why := n.replication.machine.Summary(n.member.ID)
				t.Note = strings.TrimSuffix(t.Note+"\n"+why, "\n")
			}
			if _, is := v.Member(n.member.ID); !is {
				t.Note = n.config.joinNote()
			}
			if !v.Reachable {
				t.Note = strings.TrimSuffix("etcd is unreachable: "+v.Problem, ": ") + "\n" + t.Note
			}
			for _, m := range v.Members {
				runs, problem := m.ID == n.member.ID || n.replication != nil && n.replication.machine.Reaches(m.ID), ""
				if !runs {
					problem = "start it"
				}
				t.Rows = append(t.Rows, []any{m.Name, runs, m.Machine, problem})
			}
			return t, nil
		},
	}
}

// adminDelay is how long a node waits for other machines before it accepts commands.
const adminDelay = time.Second

// serveWaiting serves the admin socket while this node waits for other machines to start, until end is called: an
// operator may have to say that they are gone.
func (n *node) serveWaiting(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		select {
		case <-time.After(adminDelay):
		case <-ctx.Done():
			return
		}
		err := n.parent.ServeAdmin(ctx, "starting: waiting for other machines", n.rebuildCommand(), n.waitingCommand())
		if err != nil && ctx.Err() == nil {
			n.log.Error("cannot accept admin commands", "err", err)
		}
	})
	return func() {
		cancel()
		serving.Wait()
	}
}
