package conn

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// AutoSubscription is one auto_subscribe.NAME.
type AutoSubscription struct {
	Filter            string `key:"" doc:"Topic filter to which clients are subscribed before CONNACK, if they are permitted it. It may contain ${clientid}, ${username}, and the client's ${host} and ${port}. A client for which one of these is empty or contains /, + or # does not get the subscription."`
	QoS               int    `key:"qos" default:"0" range:"0..2" doc:"Maximum QoS of the subscription."`
	RetainHandling    int    `key:"rh" default:"0" range:"0..2" doc:"Retain handling. 0: send retained messages when the subscription is made or changed. 1: only when it is made. 2: never."`
	RetainAsPublished bool   `key:"rap" default:"off" doc:"Retain as published: keep the retain flag of live messages."`
	NoLocal           bool   `key:"nl" default:"off" doc:"No local: do not deliver the client's own messages."`
	Prefix            string `key:"clientid_prefix" default:"" doc:"Subscribe only the clients whose identifier begins with this text."`
	Mountpoint        string `key:"mountpoint" default:"" doc:"Mountpoint of the clients. * = all mountpoints."`
}

// Check returns an error if no client could get the subscription.
func (x *AutoSubscription) Check() error {
	example := &hook.Client{Key: mqtt.SessionKey{ClientID: "x"}, Username: "x", Peer: netip.AddrPortFrom(netip.IPv6Loopback(), 1)}
	filter, err := topic.Expand(x.Filter, placeholders(example), nil)
	if err != nil {
		return err
	}
	if strings.HasPrefix(filter, "$queue/") || strings.HasPrefix(filter, "$stream/") {
		return errServerFeed
	}
	_, _, err = session.NewMachine(new(session.Config), time.Time{}).Check(packet.TopicFilter{Filter: filter, NoLocal: x.NoLocal}, 0, true)
	return err
}

// placeholders returns the values of a client for topic.Expand.
func placeholders(c *hook.Client) map[string]string {
	values := map[string]string{"clientid": c.Key.ClientID, "username": c.Username, "host": "", "port": ""}
	if c.Peer.IsValid() {
		values["host"], values["port"] = c.Peer.Addr().Unmap().String(), strconv.Itoa(int(c.Peer.Port()))
	}
	return values
}

// templates returns the subscriptions that the settings and the hooks want for the client, with their placeholders.
func (a *attachment) templates() (list []hook.Topic) {
	key := a.conn.info.Key
	for _, x := range a.conn.srv.Settings.Load().AutoSubscribe {
		if a.conn.listener.AutoSubscribe && (x.Mountpoint == "*" || x.Mountpoint == key.Mountpoint) && strings.HasPrefix(key.ClientID, x.Prefix) {
			list = append(list, hook.Topic{Filter: x.Filter, Subscription: mqtt.Subscription{QoS: mqtt.QoS(x.QoS), NoLocal: x.NoLocal,
				RetainAsPublished: x.RetainAsPublished, RetainHandling: mqtt.RetainHandling(x.RetainHandling)}})
		}
	}
	if a.mod != nil {
		list = append(list, a.mod.Subscriptions...)
	}
	return list
}

// keepExpiry lets a session keep a longer expiry until its automatic subscriptions are made. A client that is not accepted
// for want of one could otherwise end the session.
func (a *attachment) keepExpiry() {
	if a.reg.CleanStart || len(a.templates()) == 0 {
		return
	}
	if cl := a.conn.srv.Registry.Get(a.reg.Info.Key); cl != nil {
		a.reg.Expiry = max(a.reg.Expiry, cl.Expiry())
		a.reg.Provisional = a.reg.Expiry > 0 && a.grantedExpiry == 0
	}
}

// subscribeAndAccept is accept after the subscriptions that the server makes. If a failure prevents one, the client gets no
// CONNACK and tries again, because it could not learn that it lacks a subscription.
func (a *attachment) subscribeAndAccept(now time.Time, w session.Accepted, err error) {
	list := a.templates()
	if err != nil || len(list) == 0 && a.reg.Expiry == a.grantedExpiry {
		a.accept(now, w, err)
		return
	}
	a.acceptLater(list, w)
}

func (a *attachment) acceptLater(templates []hook.Topic, w session.Accepted) {
	x := &serverSubscribe{srv: a.conn.srv, client: a.conn.client.Load(), as: a.conn.info, connecting: a.conn}
	a.conn.spawn(func() {
		err := errPanic
		defer func() {
			a.accept(time.Now(), w, err)
			a.conn.ec.Wake()
			if err == nil {
				x.notify()
			}
		}()
		if a.yieldTurn != nil { // other clients need not wait for hooks and nodes
			a.yieldTurn()
		}
		err = a.subscribe(x, templates)
		if err == nil && a.reg.Expiry != a.grantedExpiry {
			err = x.client.ShortenExpiry(a.conn, a.grantedExpiry)
		}
		if err == nil && a.reg.BecameVolatile != nil {
			a.reg.BecameVolatile()
		}
	})
}

func (a *attachment) subscribe(x *serverSubscribe, templates []hook.Topic) error {
	c, values := a.conn, placeholders(a.conn.info)
	for _, t := range templates {
		filter, err := topic.Expand(t.Filter, values, nil)
		if err != nil {
			x.refuse(t.Filter, err.Error())
			continue
		}
		t.Filter = filter
		if err := x.authorize(context.Background(), t); err != nil {
			a.outage = hook.PluginOutage
			return err
		}
	}
	err := x.commit()
	for backoff := new(retry.Backoff); errors.Is(err, errSessionBusy) && !c.gone(); err = x.commit() {
		retry.Sleep(context.Background(), backoff.Next(5*time.Millisecond, 200*time.Millisecond))
	}
	if errors.Is(err, registry.ErrUnconfirmed) {
		a.outage = hook.ClusterOutage
	}
	if x.refused != nil {
		c.log(slog.LevelWarn, "the client does not get an automatic subscription", slog.String("reason", x.refused.Error()))
	}
	a.retained = x.retained
	return err
}
