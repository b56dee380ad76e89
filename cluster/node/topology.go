package node

import (
	"maps"
	"slices"
	"strings"
)

// report is what one machine knows of the cluster. Machines have the names of their own nodes.
type report struct {
	Links  []string              // the machines to which it has a link
	Stores map[string]storeState // by node
}

// storeState says where a node runs, and where its store has replicas.
type storeState struct {
	On      string   // the machine that runs the node, "" = none is known
	Wanted  []string // the machines that should have a replica
	Current []string // those that have a current one
}

// topology is the state of a cluster according to the machines that have reported.
type topology struct {
	machines []string          // sorted
	etcd     []string          // the members of the embedded etcd
	reports  map[string]report // by machine
}

// Effects of a failure, in the column impact of cluster machines.
const (
	impactNone     = "none"
	impactFailover = "failover"
	impactOutage   = "outage"
)

// up reports whether a machine has reported, or has a link to one that has.
func (t *topology) up(machine string) bool {
	for name, r := range t.reports {
		if name == machine || slices.Contains(r.Links, machine) {
			return true
		}
	}
	return false
}

// linked reports whether two machines are up, and neither lacks a link to the other.
func (t *topology) linked(a, b string) bool {
	lacks := func(from, to string) bool {
		r, reported := t.reports[from]
		return reported && !slices.Contains(r.Links, to)
	}
	return t.up(a) && t.up(b) && (a == b || !lacks(a, b) && !lacks(b, a))
}

// store returns the state of a node's store, preferably as the machine that runs the node has reported it.
func (t *topology) store(node string) (s storeState) {
	for _, name := range slices.Sorted(maps.Keys(t.reports)) {
		if x, known := t.reports[name].Stores[node]; known && (x.On == name || s.On == "") {
			s = x
		}
	}
	if !t.up(s.On) {
		s.On = ""
	}
	s.Current = filter(s.Current, t.up)
	return s
}

// hasQuorum reports whether one of the voters is linked with a quorum of a group of the given size, itself included.
func (t *topology) hasQuorum(voters []string, size int) bool {
	return slices.ContainsFunc(voters, func(a string) bool {
		return len(filter(voters, func(b string) bool { return t.linked(a, b) })) > size/2
	})
}

// ifLost returns the effect that the failure of a running machine would have, and a description of it.
func (t *topology) ifLost(machine string) (impact, text string) {
	other := func(name string) bool { return name != machine }
	var failover, offline, lastReplica, running []string
	replicated := false
	for _, node := range t.machines {
		s := t.store(node)
		replicated = replicated || len(s.Wanted) > 1
		left := filter(s.Current, other)
		switch affected := s.On == machine || len(left) < len(s.Current); {
		case s.On == "":
			continue
		case affected && !t.hasQuorum(left, len(s.Wanted)):
			offline = append(offline, node)
			if len(left) == 0 {
				lastReplica = append(lastReplica, node)
			}
			continue
		case s.On == machine:
			failover = append(failover, node)
		}
		running = append(running, node)
	}
	var parts []string
	add := func(applies bool, effect, text string) {
		if applies {
			parts = append(parts, text)
			if impact == "" {
				impact = effect
			}
		}
	}
	// Without a lease from a quorum of the nodes, none acknowledges; see package lease.
	add(replicated && len(running) <= len(t.machines)/2, impactOutage,
		"no node acknowledges QoS 1 and 2 messages until a machine is back")
	add(offline != nil, impactOutage, "the persistent sessions of "+strings.Join(offline, ", ")+" become unavailable")
	add(lastReplica != nil, impactOutage,
		"messages queued on "+strings.Join(lastReplica, ", ")+" have no other current replica and are lost if the disk is lost")
	add(failover != nil, impactFailover,
		"the sessions of "+strings.Join(failover, ", ")+" fail over to another machine, and no acknowledged message is lost")
	add(t.hasQuorum(t.etcd, len(t.etcd)) && !t.hasQuorum(filter(t.etcd, other), len(t.etcd)) && len(t.machines) > 1, impactOutage,
		"etcd loses its quorum, so no node can join or leave")
	add(parts == nil, impactNone, "no running node is affected")
	return impact, strings.Join(parts, "; ")
}

// filter returns the names that keep accepts.
func filter(names []string, keep func(string) bool) (list []string) {
	for _, name := range names {
		if keep(name) {
			list = append(list, name)
		}
	}
	return list
}
