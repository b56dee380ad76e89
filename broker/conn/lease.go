package conn

import (
	"context"
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Lease says whether the router has the persistent subscriptions of all other nodes. Without them, an
// acknowledged message could miss a subscriber. Safe for concurrent use.
type Lease interface {
	// Held reports whether the messages received so far may be acknowledged. It does not block.
	Held() bool
	// Wait returns nil as soon as Held is true, or after a limited time the reason why it is not.
	Wait(ctx context.Context) error
	// Err returns that reason without waiting, nil if there is none that lasts.
	Err() error
}

// mayAcknowledge reports whether a message that has been received may be routed now.
func (s *Server) mayAcknowledge(qos mqtt.QoS) bool {
	return qos == mqtt.AtMostOnce || s.Lease == nil || s.Lease.Held()
}

// LeaseErr returns why no QoS 1 or 2 message is acknowledged at present, nil if they are.
func (s *Server) LeaseErr() error {
	if s.Lease == nil {
		return nil
	}
	return s.Lease.Err()
}

var errClosedWithoutLease = errors.New("conn: the connection was closed while this node waited for a quorum of the cluster")

// awaitLease parks further input until pub can be routed. If that takes too long, it closes the
// connection. The client then sends the message again, perhaps to another node; after a reason code it
// would discard it. Called without the lock.
//
// Spec: MQTT 5.0 §4.4 [MQTT-4.4.0-2].
func (in *reader) awaitLease(pub *publication) {
	pub.detach()
	in.runOnWorker(func(time.Time) {
		err, now := in.conn.srv.Lease.Wait(context.Background()), time.Now()
		if err == nil && in.conn.info.Ended() { // the client may have published newer messages elsewhere
			err = errClosedWithoutLease
		}
		if err != nil {
			in.abandon(now, pub, err)
			return
		}
		in.decide(now, worker, pub, nil)
	})
}

// stampRetained sets the stamp of a message that the router replicates. It returns false if awaitStamp must do that.
func (in *reader) stampRetained(pub *publication) (ok bool) {
	pub.stamp, ok = in.conn.srv.Router.Replicator().Stamp(in.conn.m.Opened())
	return ok
}

// awaitStamp parks further input until such a message has its stamp, and then accepts it. The message has no effect before:
// if its packet identifier were stored, the client's repeat would be acknowledged although the write may be refused.
// Called without the lock.
func (in *reader) awaitStamp(pub *publication, byTopic bool) {
	c := in.conn
	pub.detach()
	in.runOnWorker(func(time.Time) {
		var err error
		pub.stamp, err = c.srv.Router.Replicator().AwaitStamp(c.info.Key, c.info.Ended)
		if err != nil {
			in.abandon(time.Now(), pub, err)
			pub.span.End()
			return
		}
		in.accept(time.Now(), worker, pub, nil, byTopic)
	})
}

// abandon closes the connection without routing or acknowledging a detached publication. Called without the lock.
func (in *reader) abandon(now time.Time, pub *publication, err error) {
	cl := in.conn.lock()
	in.conn.m.Forget(pub.slot)
	in.conn.fail(now, mqtt.Errorf("conn: publish", mqtt.ServerBusy, "%v", err))
	in.conn.unlock(cl)
	in.conn.noteUnstored(pub.burst.Template, err)
}
