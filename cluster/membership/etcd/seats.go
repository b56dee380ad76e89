package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
	"github.com/lunemq/lunemq/conf/value"
)

// substitutes maps the nodename of a configured peer to the node that runs its member of etcd instead.
// Immutable.
type substitutes map[string]member.Peer

// seats returns the configured peers that run a member.
func (c *Config) seats() []member.Peer { return c.Peers[:min(c.Members, len(c.Peers))] }

func indexOf(peers []member.Peer, name string) int {
	return slices.IndexFunc(peers, func(p member.Peer) bool { return string(p.Name) == name })
}

// holders returns the node that holds each seat. A substitute that has since got a seat in the configuration is ignored.
func (s substitutes) holders(seats []member.Peer) []member.Peer {
	list := slices.Clone(seats)
	for i, p := range seats {
		if x, ok := s[string(p.Name)]; ok && indexOf(seats, string(x.Name)) < 0 && indexOf(list, string(x.Name)) < 0 {
			list[i] = x
		}
	}
	return list
}

// with returns the substitutes after p has taken seat i. A configured peer returns to its own seat, whose substitute
// moves to seat i.
func (s substitutes) with(seats []member.Peer, i int, p member.Peer) substitutes {
	next := substitutes{}
	maps.Copy(next, s)
	if own := indexOf(seats, string(p.Name)); own >= 0 {
		delete(next, string(p.Name))
		if own == i {
			return next
		}
		p = s.holders(seats)[own]
	}
	next[string(seats[i].Name)] = p
	return next
}

func substitutesFile(dir string) string { return filepath.Join(dir, "etcd", "substitutes.json") }

// loadSubstitutes returns the substitutes that the node with its files in dir saw last. The file is only a cache.
func loadSubstitutes(dir string) (s substitutes) {
	if text, err := os.ReadFile(substitutesFile(dir)); err != nil || json.Unmarshal(text, &s) != nil {
		return nil
	}
	return s
}

// Holders returns the nodes that run a member of the embedded etcd, as last seen by the node with its files in dir.
func (c *Config) Holders(dir string) []member.Peer { return loadSubstitutes(dir).holders(c.seats()) }

// holders is substitutes.holders with this node's present address, which may have changed since it took its seat.
func (o *Options) holders(s substitutes) []member.Peer {
	list := s.holders(o.Config.seats())
	if i := indexOf(list, o.Name); i >= 0 {
		list[i] = o.peer(list[i])
	}
	return list
}

// peer returns the address at which this node runs a member in place of another one: the configured address, else the
// host of its links with the other's port.
func (o *Options) peer(other member.Peer) member.Peer {
	if i := indexOf(o.Config.Peers, o.Name); i >= 0 {
		return o.Config.Peers[i]
	}
	if o.Host == "" {
		return other
	}
	return member.Peer{Name: value.NodeName(o.Name), Host: o.Host, Port: other.Port}
}

func clientURLs(peers []member.Peer) (list []string) {
	for _, p := range peers {
		list = append(list, p.Client())
	}
	return list
}

// readHolders implements member.Config.Confirm.
func (o *Options) readHolders(ctx context.Context, kv clientv3.KV) ([]member.Peer, error) {
	k := keysOf(o.Config.Prefix, o.Cluster)
	r, err := kv.Get(ctx, k.substitutes)
	if err != nil {
		return nil, err
	}
	s, err := k.parse(r.Kvs)
	if err != nil {
		return nil, err
	}
	return o.holders(s.substitutes), nil
}

// applySubstitutes passes a change of the substitutes on to the client, the member and the disk. The caller holds
// Directory.reading.
func (d *Directory) applySubstitutes(s substitutes) {
	d.mu.Lock()
	same := maps.Equal(d.substitutes, s)
	d.substitutes = s
	d.mu.Unlock()
	if same || d.options.Config.Mode != Embedded {
		return
	}
	holders := d.options.holders(s)
	d.etcd.setEndpoints(clientURLs(holders))
	if d.member == nil {
		return
	}
	if err := member.Save(substitutesFile(d.options.Dir), s); err != nil {
		d.options.Log.Error("cannot save the list of etcd members: a restart would use an older one", "err", err)
	}
	d.options.Log.Info("the etcd members have changed", "members", fmt.Sprint(holders))
	d.member.SetPeers(holders)
}

// holders returns the nodes that run a member of the embedded etcd.
func (d *Directory) holders() []member.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.options.holders(d.substitutes)
}

// onOwnMachine reports whether a node runs on its own machine.
func onOwnMachine(m membership.Member) bool {
	return m.Alive && (m.Machine == "" || m.Machine == m.Address)
}

// fillSeats has this node take the seat of a node that has left the cluster, or has been absent for
// Options.RestoreAfter. It runs until Close.
func (d *Directory) fillSeats() {
	seen := map[value.NodeName]time.Time{} // since when each holder has not run on its own machine
	logged := ""
	for {
		changed, v := d.Changed(), d.View()
		var vacant []member.Peer
		for _, p := range d.holders() {
			m, is := v.Named(string(p.Name))
			switch {
			case !is:
				vacant = append(vacant, p)
			case onOwnMachine(m):
				delete(seen, p.Name)
			case seen[p.Name].IsZero():
				seen[p.Name] = time.Now()
			case d.options.RestoreAfter > 0 && time.Since(seen[p.Name]) >= d.options.RestoreAfter:
				vacant = append(vacant, p)
			}
		}
		if v.Reachable && v.Lease {
			if err := d.takeSeat(vacant); err != nil && d.ctx.Err() == nil && err.Error() != logged {
				logged = err.Error()
				d.options.Log.Warn("this node cannot replace a missing etcd member yet", "err", err)
			}
		}
		select {
		case <-changed:
		case <-beat.After(d.options.Lease / 4):
		case <-d.ctx.Done():
			return
		}
	}
}

// takeSeat takes the first vacant seat whose holder does not answer. If this node has a seat already, it publishes a
// change of its address instead.
func (d *Directory) takeSeat(vacant []member.Peer) error {
	seats := d.options.Config.seats()
	d.mu.Lock()
	known := d.substitutes
	d.mu.Unlock()
	holders := known.holders(seats)
	if i := indexOf(holders, d.options.Name); i >= 0 {
		if p := d.options.peer(holders[i]); p != holders[i] {
			return d.replaceSubstitutes(known, known.with(seats, i, p))
		}
		return nil
	}
	for _, old := range vacant {
		i, p := slices.Index(holders, old), d.options.peer(old)
		if i < 0 || p == old && string(p.Name) != d.options.Name || d.listens(old) {
			continue
		}
		if err := d.member.CanListen(p); err != nil {
			return err
		}
		return d.replaceSubstitutes(known, known.with(seats, i, p))
	}
	return nil
}

// listens reports whether a peer accepts connections. A node does so before it joins, and while it has failed over
// for lack of a current replica.
func (d *Directory) listens(p member.Peer) bool {
	dialer := net.Dialer{Timeout: d.etcd.timeout}
	c, err := dialer.DialContext(d.ctx, "tcp", net.JoinHostPort(p.Host, strconv.Itoa(p.Port)))
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// replaceSubstitutes writes next, unless another node has changed the substitutes first.
func (d *Directory) replaceSubstitutes(known, next substitutes) error {
	defer poke(d.reread)
	return d.once(d.ctx, func(ctx context.Context, c *clientv3.Client) error {
		s, err := d.read(ctx, c)
		if err == nil && maps.Equal(s.substitutes, known) {
			_, err = c.Txn(ctx).If(s.unchanged(d.keys.substitutes)).Then(put(d.keys.substitutes, next)).Commit()
		}
		return err
	})
}
