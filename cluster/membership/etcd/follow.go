package etcd

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/broker/beat"
)

// follow reads the book after each event of the watch, and every quarter of a lease.
func (d *Directory) follow() {
	for d.ctx.Err() == nil {
		next := beat.After(d.options.Lease / 4)
		ctx, cancel := context.WithTimeout(d.ctx, 2*d.etcd.timeout+pause)
		err := d.call(ctx, func(ctx context.Context, c *clientv3.Client) error {
			_, err := d.read(ctx, c)
			return err
		})
		cancel()
		if err != nil && d.ctx.Err() == nil {
			d.markUnreachable(err)
		}
		select {
		case <-d.reread:
		case <-next:
		case <-d.ctx.Done():
		}
	}
}

// contact records whether etcd answers, and why it does not. Guarded by Directory.mu.
type contact struct {
	last    time.Time // of etcd's last response
	down    bool      // etcd does not answer, or has not answered yet
	warned  bool      // the outage was logged
	reason  error     // the result of the last probe; nil = not known
	problem string    // the error at the start of the outage
}

// markUnreachable records that etcd does not answer.
func (d *Directory) markUnreachable(err error) {
	var reason error
	if why := d.etcd.probe(d.ctx); why != "" {
		reason = errors.New(why)
		err = reason
	}
	d.etcd.drop(d.ctx)
	d.mu.Lock()
	first := !d.contact.warned
	d.contact.down, d.contact.warned, d.contact.reason = true, true, reason
	if first {
		d.contact.problem = err.Error()
	}
	since := d.contact.last
	d.mu.Unlock()
	if first {
		d.options.Log.Warn("etcd is unreachable: using the last known membership", "since", since, "err", err)
	}
	d.publish()
}

// watch notifies follow of changes. A watch that ends is restarted at the present revision, and follow
// reads the changes in between.
func (d *Directory) watch() {
	for d.ctx.Err() == nil {
		if c, err := d.etcd.client(d.ctx); err == nil {
			ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(d.ctx))
			for r := range c.Watch(ctx, d.keys.all, clientv3.WithPrefix(), clientv3.WithCreatedNotify()) {
				if r.Err() != nil {
					break
				}
				if len(r.Events) != 1 || !d.keys.isRegister(string(r.Events[0].Kv.Key)) { // registers are no part of the view
					poke(d.reread)
				}
			}
			cancel()
		}
		select {
		case <-time.After(d.etcd.timeout):
		case <-d.ctx.Done():
		}
	}
}
