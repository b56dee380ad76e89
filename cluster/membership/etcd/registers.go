package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Read implements membership.Directory.
func (d *Directory) Read(ctx context.Context, register membership.Register) (text string, err error) {
	err = d.call(ctx, func(ctx context.Context, c *clientv3.Client) error {
		s, err := d.read(ctx, c)
		if err == nil {
			text = s.registers[d.keys.register(register)]
		}
		return err
	})
	return text, err
}

// Swap implements membership.Directory.
func (d *Directory) Swap(ctx context.Context, register membership.Register, old, next string) (text string, err error) {
	key := d.keys.register(register)
	same := clientv3.Compare(clientv3.Value(key), "=", old)
	if old == "" { // a missing key equals no value
		same = clientv3.Compare(clientv3.ModRevision(key), "=", 0)
	}
	err = d.call(ctx, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Txn(ctx).If(same).Then(clientv3.OpPut(key, next)).Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return err
		}
		if r.Succeeded {
			text = next
		} else if found := r.Responses[0].GetResponseRange().Kvs; len(found) > 0 {
			text = string(found[0].Value)
		}
		if text == next && register == membership.Tiebreaker {
			_, err = d.read(ctx, c) // records the write, see Directory.tiebreaker
		}
		return err
	})
	return text, err
}
