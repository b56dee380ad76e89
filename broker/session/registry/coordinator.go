package registry

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// ErrUnconfirmed is wrapped by the errors of Coordinator.Announce.
var ErrUnconfirmed = errors.New("the subscription was not confirmed in time; the client can retry")

// ErrUnreachable is wrapped by an error of a Coordinator that may last until an operator acts. The client gets a
// CONNACK with Server unavailable, so that it can try another server. Spec: MQTT 5.0 §3.2.2.2.
var ErrUnreachable = errors.New("the session of this client is on an unreachable node")

// Coordinator ensures that a client has one session in the whole cluster. Its methods must not
// block.
type Coordinator interface {
	// Register is called for a client that may connect, before its connection gets the session. then is
	// called once, perhaps before Register returns, without any lock held by the caller: the session,
	// wherever it was, is in this registry now. fresh is set if the client has also used a second session:
	// the client must be told that no session is present. An error refuses the client.
	Register(now time.Time, n *Connection, then func(fresh bool, err error))
	// Owner returns the user that has a client's session on another node, as store.Session has it;
	// "" = none is known.
	Owner(key mqtt.SessionKey) string
	// Registered reports the outcome of a registration whose then was called without an error: the session
	// is stored, or the error that prevented it.
	Registered(now time.Time, n *Connection, err error)
	// Announce calls then, from any goroutine, once the other nodes know the subscriptions that were made
	// before: messages published there from then on reach this node. A node that does not answer soon is
	// not waited for, unless the session is persistent and the cluster has replicas. After an error the
	// subscriptions must not be acknowledged.
	Announce(key mqtt.SessionKey, persistent bool, then func(error))
	// Will sets the Clock of a client's will, unless it has one. Called with the client's lock held.
	Will(key mqtt.SessionKey, w *mqtt.Will)
	// Ended reports that a session has ended and is no longer in the registry. If it was stored, its deletion is committed.
	Ended(key mqtt.SessionKey)
}
