package pebblestore

import (
	"bytes"
	"hash/maphash"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// sharingTopics has a hash of the key of each retained message that refers to a shared message. Other ones are replaced without being read. Even
// the search for a missing key decompresses its neighbour, so a tenant could otherwise keep the committer busy with a few small messages.
//
// It omits the default mountpoint, so that a broker without tenants needs neither the memory nor the time in Open. A collision can only keep
// a message from being deleted. Owned by the committer.
type sharingTopics map[uint64]struct{}

var sharingSeed = maphash.MakeSeed()

// mayShare reports whether the stored retained message with a key may refer to a shared message.
func (s sharingTopics) mayShare(mountpoint string, key []byte) bool {
	_, listed := s[maphash.Bytes(sharingSeed, key)]
	return listed || mountpoint == ""
}

func (s sharingTopics) set(key []byte, shares bool) {
	if h := maphash.Bytes(sharingSeed, key); shares {
		s[h] = struct{}{}
	} else {
		delete(s, h)
	}
}

// read adds those of the database.
func (s sharingTopics) read(db *pebble.DB) error {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte{tagRetained, 1}, UpperBound: []byte{tagRetained + 1}})
	if err != nil {
		return err
	}
	records := appendName(nil, tagRetained, mqtt.SessionKey{Mountpoint: store.InternalMountpoint})
	for ok := it.First(); ok; {
		if bytes.HasPrefix(it.Key(), records) {
			ok = it.SeekGE(after(records))
			continue
		}
		d := view(it.Value())
		d.version()
		s.set(it.Key(), d.reference() != 0 || d.err != nil) // plan.retain reports the error
		ok = it.Next()
	}
	return it.Close()
}
