package cmd

import (
	"context"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/remote"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/cluster/membership/etcd"
	"github.com/lunemq/lunemq/cluster/node"
	"github.com/lunemq/lunemq/cmd/internal/kubernetes"
	"github.com/lunemq/lunemq/conf"
)

// apiServerTimeout limits how long the command prestop tries to reach the API server of Kubernetes.
const apiServerTimeout = 20 * time.Second

// endpointRemovalDelay is the time that Kubernetes may take to stop routing clients to a terminating pod.
const endpointRemovalDelay = 5 * time.Second

// maxReplicaWait limits how long a pod that is being restarted waits for replicas to catch up, in seconds.
const maxReplicaWait = 60

// prestop implements the command lunemq prestop, the preStop hook of a pod. If the StatefulSet has been scaled down
// and no longer has this pod, its node leaves the cluster: it migrates its sessions and messages to the other nodes.
// Otherwise the pod is only restarted or moved, and its node stays a member. If stores are replicated, it waits until all
// replicas are in sync, since the pod before it may have been restarted just now.
func prestop(ctx context.Context, p process, o options) int {
	res := p.configured(o)
	if res == nil {
		return 1
	}
	if conf.Section[node.Config](res).Members.Mode == etcd.Off {
		return 0
	}
	pod, err := kubernetes.FromEnv(p.env)
	var why kubernetes.Reason
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, apiServerTimeout)
		defer cancel()
		why, err = pod.Reason(ctx)
	}
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq prestop: this node stays a member of its cluster:", err)
		return 1
	}
	cfg := broker.Core(res)
	admin := func(words ...string) int {
		return remote.Run(p.program.Version, append([]string{"--socket", cfg.Admin.Socket}, words...), p.stdin, p.stdout, p.stderr)
	}
	if why == kubernetes.Restarted {
		select {
		case <-time.After(endpointRemovalDelay):
		case <-ctx.Done():
		}
	}
	switch {
	case why == kubernetes.Removed:
		return insist(ctx, time.Duration(o.timeout)*time.Second, func(left time.Duration) int {
			return admin("cluster", "leave", "node="+cfg.NodeName.String(), "--kill_sessions", fmt.Sprintf("--timeout=%.0f", left.Seconds()))
		})
	case why == kubernetes.Restarted && conf.Section[node.Config](res).Replication.Replicas != 1:
		if admin("cluster", "show") != 0 { // --wait would wait for a node that has not started
			return 1
		}
		return admin("cluster", "show", fmt.Sprint("--wait=", min(o.timeout, maxReplicaWait)))
	}
	return 0
}

// leavePause is the time between two attempts to leave. A node cannot leave just after another one, or while it starts.
const leavePause = 5 * time.Second

// insist repeats a command until its status is 0 or the limit is reached, and returns the last status. run gets the time that is left.
func insist(ctx context.Context, limit time.Duration, run func(left time.Duration) int) int {
	for end := time.Now().Add(limit); ; {
		status := run(time.Until(end))
		if status == 0 || time.Until(end) < 2*leavePause || !retry.Sleep(ctx, leavePause) {
			return status
		}
	}
}
