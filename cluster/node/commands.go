package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd"
)

// ServeCommands implements broker.Cluster.
func (n *node) ServeCommands(r *admin.Registry) error {
	n.commands = r
	n.connectRegistry(r)
	return r.Add(append(n.clusterCommands(), n.machineCommands()...)...)
}

// connectRegistry connects r with the registries of the other nodes, so that a command can run on all of them.
func (n *node) connectRegistry(r *admin.Registry) {
	name := n.core.NodeName.String()
	if n.cluster == nil {
		r.Join(name, nil)
		return
	}
	r.Join(name, n.cluster.Nodes())
	n.cluster.Serve(func(ctx context.Context, words []string) (admin.Result, error) {
		call, err := r.Parse(words)
		if err != nil {
			return nil, err
		}
		return r.ExecuteForwarded(ctx, call)
	})
}

// clusterCommands returns the commands of the cluster. Without a cluster, they return an error that
// says so.
func (n *node) clusterCommands() []admin.Command {
	if n.cluster != nil {
		return append(n.cluster.Commands(n.stopAfterLeave), n.rebuildCommand())
	}
	name := n.core.NodeName.String()
	noCluster := func(context.Context, *admin.Call) (admin.Result, error) {
		return nil, errors.New("this node has no cluster: cluster.etcd.mode is off")
	}
	list := append((*cluster.Cluster)(nil).Commands(nil), n.rebuildCommand())
	for i := range list {
		list[i].Run = noCluster
		if list[i].Path == "cluster show" {
			list[i].Run = func(context.Context, *admin.Call) (admin.Result, error) {
				return admin.Table{Columns: []string{"Node", "Running"}, Rows: [][]any{{name, true}}}, nil
			}
		}
	}
	return list
}

// stopAfterLeave stops a node that has left the cluster, once other machines have taken over its replicas.
func (n *node) stopAfterLeave() {
	repl := n.replication
	if repl == nil {
		n.parent.Stop(nil)
		return
	}
	go func() {
		repl.awaitReplaced()
		n.parent.Stop(nil)
	}()
}

// rebuildWithin limits how long cluster rebuild waits for etcd.
const rebuildWithin = time.Minute

// rebuildCommand returns the command that forces recovery after a permanent loss of quorum.
func (n *node) rebuildCommand() admin.Command {
	return admin.Command{
		Path: "cluster rebuild", Changes: true,
		Doc:   "Force recovery after a permanent loss of quorum\n\nThe embedded etcd restarts from the data of this node, and nodes whose stores have no quorum restart\nfrom the replicas on this machine. Without --yes the command only shows what it would do.",
		Flags: []admin.Flag{{Name: "yes", Short: "y", Kind: admin.FlagBool, Doc: "perform the recovery"}},
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			d, ok := n.directory.(*etcd.Directory)
			if !ok {
				return nil, errors.New("this node has no etcd")
			}
			// A rebuild restarts the node, and must not stop between etcd and the replicas if the operator disconnects.
			defer web.Hold(ctx)()
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rebuildWithin)
			defer cancel()
			var lost []membership.Node
			repl := n.replication
			if repl != nil {
				lost = repl.machine.Rebuildable()
			}
			plan, err := d.PlanRebuild(ctx)
			switch {
			case err != nil && lost == nil && repl != nil:
				return nil, fmt.Errorf("%w. No node currently needs the replicas on this machine; cluster show names the machine where a rebuild is needed", err)
			case err != nil && lost == nil:
				return nil, err
			case !c.Bool("yes", false):
				return admin.Text(strings.TrimSpace(plan + "\n\n" + n.describeRebuild(lost))), nil
			case err == nil:
				err = d.Rebuild(ctx)
				if repl != nil {
					lost = repl.machine.Lost() // links to silent machines may have closed meanwhile, and etcd has renewed their leases
				}
			default:
				err = nil // only replicas are missing
			}
			if err == nil && repl != nil {
				repl.machine.Rebuild(lost)
			}
			if err != nil {
				return nil, err
			}
			return admin.Done, nil
		},
	}
}

// describeRebuild says what a rebuild would do to the nodes whose stores have lost their quorum.
func (n *node) describeRebuild(lost []membership.Node) string {
	if lost == nil {
		return ""
	}
	var names []string
	v := n.directory.View()
	for _, id := range lost {
		name := id.String()
		if m, is := v.Member(id); is {
			name = m.Name
		}
		names = append(names, name)
	}
	return fmt.Sprintf("The replicas of the stores of %s have no quorum. These nodes continue from the replicas on this machine, "+
		"which lack what was acknowledged since this machine was last up to date: about the last second before the loss, if it was running then. "+
		"If a lost machine returns, its replicas are set aside, and replaced with those of this machine. This node restarts if it is serving clients.",
		strings.Join(names, " and "))
}
