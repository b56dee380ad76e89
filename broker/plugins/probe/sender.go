package probe

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/retry"
)

// send probes all members from the machine's own node until ctx ends.
func (p *plugin) send(ctx context.Context, n *broker.Node) {
	defer p.setTargets(nil)
	for retry.Sleep(ctx, beat.Until(p.config.Load().Interval)) { // on the beat, the nodes share their commits
		c := p.config.Load()
		round, cancel := context.WithTimeout(ctx, c.Interval*9/10)
		var probes sync.WaitGroup
		for target, l := range p.setTargets(append([]string{n.Name()}, n.Others()...)) {
			probes.Go(func() { p.probe(round, n, target, l, c) })
		}
		probes.Wait()
		cancel()
	}
}

// setTargets returns the ledgers of some nodes, and removes all others.
func (p *plugin) setTargets(nodes []string) map[string]*ledger {
	p.mu.Lock()
	old := p.ledgers
	p.ledgers = map[string]*ledger{}
	for _, node := range nodes {
		p.ledgers[node] = old[node]
		if old[node] == nil {
			p.ledgers[node] = newLedger(node)
		}
	}
	current := p.ledgers
	p.mu.Unlock()
	for node := range old {
		if current[node] == nil {
			p.host.Alarms.Clear(AlarmFailing, node)
			if nodes != nil { // it has left the cluster, and may have handed its session to this node
				p.host.Disconnect(sessionOf(node), true)
			}
		}
	}
	return current
}

// probe sends one request to a node, and updates its alarm.
func (p *plugin) probe(ctx context.Context, n *broker.Node, target string, l *ledger, c *Config) {
	generation, err := p.generationOf(ctx, n, target, c.Interval*3/4)
	now := time.Now()
	p.mu.Lock()
	switch {
	case err == nil:
		l.observe(generation)
	case errors.Is(err, broker.ErrNoService): // the node is starting or leaving, or its build has no probe
		l.pause()
	default:
		l.fail(err)
	}
	number := l.send(now, c.Timeout, err == nil)
	problem := l.judge(now, c.Timeout)
	p.mu.Unlock()
	if problem == "" {
		p.host.Alarms.Clear(AlarmFailing, target)
	} else {
		p.host.Alarms.Raise(AlarmFailing, target, problem)
	}
	if number == 0 {
		return
	}
	done := func(err error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		l.cause = err
		if err == nil {
			p.observe(l.acknowledge(time.Now(), number))
		}
	}
	if err := n.Publish(ctx, message{From: n.Name(), To: target, Run: l.run, Number: number}.encode(), done); err != nil {
		done(err)
	}
}

// generationOf asks a node for the generation of its responder.
func (p *plugin) generationOf(ctx context.Context, n *broker.Node, target string, within time.Duration) (_ uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var answer []byte
	if target == n.Name() {
		answer, err = p.serve(ctx, n, target, nil)
	} else {
		answer, err = n.Call(ctx, target, name, nil)
	}
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(answer), 10, 64)
}

// returned accounts for a message that has come back.
func (p *plugin) returned(m message) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.ledgers[m.To]; l != nil && l.run == m.Run {
		p.observe(l.receive(now, m.Number))
	}
}

func (p *plugin) observe(took time.Duration, complete bool) {
	if complete {
		p.latency.Observe(took)
	}
}

// table returns the rows of all targets, by name.
func (p *plugin) table() (rows []Row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(p.ledgers)) {
		rows = append(rows, p.ledgers[node].row)
	}
	return rows
}
