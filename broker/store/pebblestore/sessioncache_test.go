package pebblestore

import (
	"fmt"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

func TestSessionCache_ForgetsDeletedKeys(t *testing.T) {
	const length = 20_000
	s := openMem(t)
	for i := range 3 * maxDeletedKeys / length {
		k := mqtt.SessionKey{ClientID: fmt.Sprintf("%0*d", length, i)}
		do(t, s, put(k), store.Op{Kind: store.DeleteSession, Key: k})
	}
	if err := s.Close(); err != nil { // the committer owns the cache
		t.Fatal(err)
	}
	if n := len(s.sessionCache.byKey); n > maxDeletedKeys/length+1 {
		t.Errorf("%d deleted sessions are cached", n)
	}
}
