package routes

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// A node that was halted finds packets in its sockets whose clients may have connected to another node since, and written
// newer values there. So their retained messages wait until the node has the records of the others, between these limits.
// Links that have ended may still look open at first.
const (
	settleLeast = local.Patience
	settleMost  = 10 * time.Second
	settleCheck = 250 * time.Millisecond
)

var errSuperseded = errors.New("cluster: the client connected to another node or lost its connection while this node was stalled")

// Stamp implements router.Replicator.
func (r *Retained) Stamp(connected time.Time) (at router.Stamp, ok bool) {
	at.Clock = uint64(r.table.Clock(time.Now())) // first, so that it precedes a halt that the check misses
	now := time.Now()
	resumed := r.node.Resumed(now)
	return at, now.Sub(resumed) >= settleLeast || connected.After(resumed)
}

// AwaitStamp implements router.Replicator.
func (r *Retained) AwaitStamp(client mqtt.SessionKey, ended func() bool) (router.Stamp, error) {
	name := format.SessionName(client)
	halted, _ := r.node.LastHalt(time.Now())
	for {
		at := router.Stamp{Clock: uint64(r.table.Clock(time.Now()))}
		r.table.Lock()
		now := time.Now()
		age := now.Sub(r.node.Resumed(now))
		settled := age >= settleMost || age >= settleLeast && r.members.Current()
		superseded := r.table.ConnectedElsewhere(name, r.table.ClockAt(now, halted))
		r.table.Unlock()
		switch {
		case superseded || ended():
			return router.Stamp{}, errSuperseded
		case settled:
			return at, nil
		case !r.node.Sleep(r.node.Context, settleCheck):
			return router.Stamp{}, members.ErrLeaves
		}
	}
}
