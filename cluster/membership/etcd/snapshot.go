package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/cluster/membership"
)

// keys are the keys and prefixes of one cluster in etcd.
type keys struct{ all, book, members, alive, substitutes string }

func keysOf(prefix, cluster string) keys {
	all := strings.TrimRight(prefix, "/") + "/" + cluster + "/"
	return keys{all: all, book: all + "book", members: all + "members/", alive: all + "alive/",
		substitutes: all + "substitutes"}
}

func (k *keys) member(id membership.Node) string { return k.members + id.String() }
func (k *keys) lease(id membership.Node) string  { return k.alive + id.String() }

func (k *keys) register(r membership.Register) string { return k.all + string(r) }

func (k *keys) isRegister(key string) bool {
	return key == k.register(membership.Records) || key == k.register(membership.Tiebreaker)
}

// life is the value of the key of a member that runs.
type life struct {
	Incarnation uint32 `json:"incarnation"`
	Run         string `json:"run"`
	Address     string `json:"address"`
	lease       clientv3.LeaseID
	revision    int64 // of etcd, at which the lease was acquired
}

// snapshot is the content of all keys below the prefix at one moment.
type snapshot struct {
	book        *book
	alive       map[membership.Node]life
	substitutes substitutes
	registers   map[string]string // by key
	mod         map[string]int64  // revision of etcd that wrote each key; absent = 0
}

// parse decodes etcd's keys. An unreadable value is an error and changes nothing: a later version of
// the broker may have written it.
func (k *keys) parse(kvs []*mvccpb.KeyValue) (*snapshot, error) {
	s := &snapshot{
		book:      &book{Members: map[membership.Node]record{}},
		alive:     map[membership.Node]life{},
		registers: map[string]string{},
		mod:       map[string]int64{},
	}
	for _, kv := range kvs {
		key := string(kv.Key)
		s.mod[key] = kv.ModRevision
		var err error
		var id membership.Node
		if key == k.book {
			err = json.Unmarshal(kv.Value, &s.book.head)
		} else if k.isRegister(key) {
			s.registers[key] = string(kv.Value)
		} else if key == k.substitutes {
			err = json.Unmarshal(kv.Value, &s.substitutes)
		} else if name, ok := strings.CutPrefix(key, k.members); ok {
			var r record
			id, err = parseNode(name)
			err = errors.Join(err, json.Unmarshal(kv.Value, &r))
			s.book.Members[id] = r
		} else if name, ok := strings.CutPrefix(key, k.alive); ok {
			l := life{lease: clientv3.LeaseID(kv.Lease), revision: kv.ModRevision}
			id, err = parseNode(name)
			err = errors.Join(err, json.Unmarshal(kv.Value, &l))
			s.alive[id] = l
		}
		if err != nil {
			return nil, fmt.Errorf("etcd: the key %s holds %q: %w", key, kv.Value, err)
		}
	}
	return s, nil
}

func parseNode(s string) (n membership.Node, err error) {
	if _, err = fmt.Sscanf(s, "%016x", (*uint64)(&n)); err == nil && (n == 0 || n.String() != s) {
		err = fmt.Errorf("%q is not a node number", s)
	}
	return n, err
}

// read returns a snapshot and makes it this node's view. It first writes back members that etcd has
// lost. A lost write of the tiebreaker begins a new revision too, of which all members are holders. Reads are serialized, so that an older response never follows a newer one.
func (d *Directory) read(ctx context.Context, c *clientv3.Client) (*snapshot, error) {
	select {
	case d.reading <- struct{}{}:
		defer func() { <-d.reading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for {
		r, err := c.Get(ctx, d.keys.all, clientv3.WithPrefix())
		if err != nil {
			return nil, err
		}
		s, err := d.keys.parse(r.Kvs)
		if err != nil {
			return nil, err
		}
		d.adopting.Lock()
		mine, rewound := d.knownBook(), s.mod[d.keys.register(membership.Tiebreaker)] < d.tiebreaker
		if !d.disk.load().Joined || mine.ID == "" || s.book.knows(moment{mine.ID, mine.Revision}) && !rewound {
			d.apply(s)
			d.adopting.Unlock()
			return s, nil
		}
		d.adopting.Unlock()
		merged := d.combine(s.book, mine)
		d.options.Log.Warn("etcd has lost data; restoring the members", "known", len(mine.Members), "found", len(s.book.Members), "now", len(merged.Members))
		done, err := d.write(ctx, c, s, merged)
		if err != nil {
			return nil, err
		}
		if done {
			d.adopting.Lock()
			d.tiebreaker = 0
			d.adopting.Unlock()
		}
	}
}

// write puts a book in the place of that of a snapshot; false = the snapshot is out
// of date and nothing has changed.
func (d *Directory) write(ctx context.Context, c *clientv3.Client, s *snapshot, b *book) (bool, error) {
	ops, as := []clientv3.Op{put(d.keys.book, &b.head)}, []clientv3.Cmp{s.unchanged(d.keys.book)}
	for id, r := range b.Members {
		if old, ok := s.book.Members[id]; !ok || old != r {
			ops, as = append(ops, put(d.keys.member(id), &r)), append(as, s.unchanged(d.keys.member(id)))
		}
	}
	for id := range s.book.Members {
		if _, stays := b.Members[id]; !stays {
			ops = append(ops, clientv3.OpDelete(d.keys.member(id)), clientv3.OpDelete(d.keys.lease(id)))
			as = append(as, s.unchanged(d.keys.member(id)))
		}
	}
	r, err := c.Txn(ctx).If(as...).Then(ops...).Commit()
	return err == nil && r.Succeeded, err
}

// unchanged is the condition that a key is as in the snapshot.
func (s *snapshot) unchanged(key string) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", s.mod[key])
}

// put returns the operation that writes a value as JSON.
func put(key string, v any, o ...clientv3.OpOption) clientv3.Op {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("etcd: %T: %v", v, err)) // plain structures of ours
	}
	return clientv3.OpPut(key, string(text), o...)
}
