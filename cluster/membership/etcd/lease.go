package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/cluster/membership"
)

// errLease: the lease has run out.
var errLease = errors.New("etcd: the lease has expired")

// announcement is this node's claim to run as a member, and the lease that backs the claim.
// Guarded by Directory.mu, except for renew.
type announcement struct {
	member   *membership.Member // nil = nothing is announced
	accepted bool               // the book has the announcement
	standing bool               // keep maintains it; false while Announce runs
	missing  bool               // the lease's key is gone or belongs to another process
	lease    clientv3.LeaseID
	until    time.Time     // the lease holds at least until then
	expiry   *time.Timer   // publishes the view after until
	renew    chan struct{} // wakes keep

	leaving     membership.Node // this node while Leave removes it, so that Lost stays silent; else 0
	checkQuorum bool            // Leave refuses if the embedded etcd needs this node
}

// extend records that the lease holds for some seconds from the time its request was sent. By
// etcd's clock it ends later than that.
func (a *announcement) extend(sent time.Time, seconds int64) {
	a.until = sent.Add(time.Duration(seconds) * time.Second)
	a.expiry.Reset(time.Until(a.until) + time.Millisecond)
}

// withdraw forgets the announced member and its lease.
func (a *announcement) withdraw() {
	a.member, a.accepted, a.standing, a.lease, a.until = nil, false, false, 0, time.Time{}
}

// Announce implements membership.Directory.
func (d *Directory) Announce(ctx context.Context, m membership.Member) error {
	now := d.disk.load()
	joined, highest := true, m.Incarnation
	if now.ID == m.ID {
		joined, highest = now.Joined, max(now.Incarnation, m.Incarnation)
	}
	if err := d.become(m.ID, highest, joined); err != nil {
		return err
	}
	d.mu.Lock()
	d.own.member, d.own.accepted, d.own.standing = &m, false, false
	d.mu.Unlock()
	err := d.call(ctx, d.acquireLease)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.own.member == &m {
		if err == nil || errors.Is(err, membership.ErrUnreachable) {
			d.own.standing = true
			poke(d.own.renew)
		} else {
			d.own.withdraw()
		}
	}
	return err
}

// acquireLease writes into the book that the node runs, and attaches that to a new lease.
func (d *Directory) acquireLease(ctx context.Context, c *clientv3.Client) error {
	s, err := d.read(ctx, c)
	if err != nil {
		return err
	}
	d.mu.Lock()
	m := d.own.member
	d.mu.Unlock()
	if m == nil {
		return nil // fenced or gone meanwhile
	}
	if err := s.check(m, d.process); err != nil {
		if _, runs := s.alive[m.ID]; !runs && errors.Is(err, membership.ErrFenced) {
			highest := s.book.Members[m.ID].Highest // the next start counts from there
			err = errors.Join(err, d.disk.update(func(k *state) { k.Incarnation = max(k.Incarnation, highest) }))
		}
		return err
	}
	sent := time.Now()
	g, err := c.Grant(ctx, int64((d.options.Lease+time.Second-1)/time.Second))
	if err != nil {
		return err
	}
	r := s.book.Members[m.ID]
	r.Name, r.Version, r.Highest, r.Run, r.Address, r.TLS = m.Name, m.Version, m.Incarnation, d.process, m.Address, m.TLS
	alive := life{Incarnation: m.Incarnation, Run: d.process, Address: m.Address}
	ops := []clientv3.Op{put(d.keys.lease(m.ID), alive, clientv3.WithLease(g.ID))}
	if r != s.book.Members[m.ID] {
		ops = append(ops, put(d.keys.member(m.ID), &r))
	}
	as := []clientv3.Cmp{s.unchanged(d.keys.member(m.ID)), s.unchanged(d.keys.lease(m.ID))}
	if r.Name != s.book.Members[m.ID].Name { // no other node may take that name at the same moment
		ops, as = append(ops, put(d.keys.book, &s.book.head)), append(as, s.unchanged(d.keys.book))
	}
	t, err := c.Txn(ctx).If(as...).Then(ops...).Commit()
	if err != nil {
		return err
	}
	if !t.Succeeded {
		_, _ = c.Revoke(ctx, g.ID)
		return errStale
	}
	d.mu.Lock()
	if d.own.member == m {
		d.own.accepted, d.own.missing, d.own.lease = true, false, g.ID
		d.own.extend(sent, g.TTL)
	}
	d.mu.Unlock()
	d.publish()
	poke(d.reread)
	return nil
}

// keep maintains the lease until Close.
func (d *Directory) keep() {
	var r renewals
	for next := beat.After(d.options.Lease / 4); ; {
		select {
		case <-next:
		case <-d.own.renew:
		case <-d.ctx.Done():
			if r.stream != nil {
				r.cancel()
			}
			return
		}
		next = beat.After(d.options.Lease / 4) // counted from here, so that a slow attempt is repeated at once
		ctx, cancel := context.WithTimeout(d.ctx, 2*d.etcd.timeout+pause)
		err := d.maintainLease(ctx, &r)
		cancel()
		if endsMembership(err) {
			d.mu.Lock()
			if d.own.leaving == 0 && d.own.member != nil { // else the next attempt reports it, unless Leave succeeds
				d.end(err)
			}
			d.mu.Unlock()
			d.publish()
		}
	}
}

// maintainLease renews the lease or obtains a new one. Errors other than refusals are reported by
// follow, and the next tick tries again.
func (d *Directory) maintainLease(ctx context.Context, r *renewals) error {
	d.mu.Lock()
	standing, lease, lost := d.own.standing, d.own.lease, d.own.missing || !d.own.accepted
	d.mu.Unlock()
	if !standing {
		return nil
	}
	if !lost {
		err := d.call(ctx, func(ctx context.Context, c *clientv3.Client) error {
			sent := time.Now()
			seconds, err := r.ask(ctx, c, lease)
			if err != nil {
				return err
			}
			d.mu.Lock()
			if d.own.lease == lease {
				d.own.extend(sent, seconds)
			}
			d.mu.Unlock()
			return nil
		})
		if !errors.Is(err, errLease) {
			return err
		}
		d.options.Log.Warn("the lease in etcd expired; acquiring a new one", "lease", fmt.Sprintf("%x", int64(lease)))
	}
	return d.call(ctx, d.acquireLease)
}

// renewals is a stream of requests to renew a lease, one at a time. Owned by keep.
//
// KeepAliveOnce of etcd's client opens a stream for each, and for each stream etcd
// checks the user's password, which takes a tenth of a second of its processor.
type renewals struct {
	stream pb.Lease_LeaseKeepAliveClient // nil = none
	cancel context.CancelFunc
}

// ask renews a lease and returns for how many seconds. After an error the next
// request uses another stream, and thus another of etcd's members.
func (r *renewals) ask(ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) (seconds int64, err error) {
	if r.stream == nil {
		var life context.Context
		life, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
		defer context.AfterFunc(ctx, r.cancel)()
		r.stream, err = pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(life, grpc.WaitForReady(true))
	}
	defer func() {
		if err != nil {
			r.cancel()
			r.stream = nil
		}
	}()
	if err != nil {
		return 0, err
	}
	defer context.AfterFunc(ctx, r.cancel)()
	if err := r.stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}); err != nil {
		return 0, err
	}
	a, err := r.stream.Recv()
	if err != nil {
		return 0, err
	}
	if a.TTL <= 0 {
		return 0, errLease
	}
	return a.TTL, nil
}

// Close implements membership.Directory. The view stays, with etcd marked as unreachable.
func (d *Directory) Close() error {
	d.stop(true)
	return nil
}

// stop ends the goroutines and the embedded member. With revoke it tries once to revoke the lease, unless that member has no leader.
func (d *Directory) stop(revoke bool) {
	d.closing.Do(func() {
		d.cancel()
		d.done.Wait()
		d.own.expiry.Stop()
		d.mu.Lock()
		lease := d.own.lease
		d.own.withdraw()
		d.contact.down, d.contact.last = true, time.Now()
		d.mu.Unlock()
		if c := <-d.etcd.slot; c != nil {
			if revoke && lease != 0 && (d.member == nil || !d.member.Leaderless()) {
				ctx, cancel := context.WithTimeout(context.Background(), d.etcd.timeout)
				_, _ = c.Revoke(ctx, lease)
				cancel()
			}
			_ = c.Close()
		}
		if d.member != nil {
			d.member.Close()
		}
		d.publish()
	})
}
