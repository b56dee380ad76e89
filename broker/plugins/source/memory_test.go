package source

import (
	"context"
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
)

func TestFetchMemory_SourcesOfATenantShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, turns := new(ledger.Ledger).Pool(ledger.Budget{Name: "records"}), new(fair.Slots)
		source := func(mountpoint string) *fetchMemory {
			return &fetchMemory{pool: pool, mountpoint: mountpoint, limit: 2 * recordBytes, isTenant: func() bool { return true }, turns: turns}
		}
		expect := func(m *fetchMemory, want bool, when string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), maxTurn/10)
			defer cancel()
			if got := m.awaitTurn(ctx); got != want {
				t.Fatalf("%s: got %v", when, got)
			}
		}
		a, b := source("acme"), source("acme")
		expect(a, true, "at first")
		a.polled()
		expect(b, false, "while another source decodes")
		a.OnFetchRecordBuffered(&kgo.Record{})
		a.OnFetchRecordBuffered(&kgo.Record{})
		a.polled()
		a.finish(1)
		expect(b, false, "while a record of a large fetch is left")
		expect(source("beta"), true, "in another tenant")
		a.finish(1)
		expect(b, true, "after the last record")
		time.Sleep(maxTurn)
		expect(a, true, "after a fetch without records")
	})
}

// TestFetchLimiter_RepeatsAFetchThatHadNoTurn: the wait ends by itself, since a rebalance and Close cannot interrupt it, and loses nothing.
func TestFetchLimiter_RepeatsAFetchThatHadNoTurn(t *testing.T) {
	noise := make([]byte, 2*smallFetch)
	_, _ = rand.Read(noise)
	for name, value := range map[string][]byte{"uncompressed": noise, "compressed": make([]byte, 1000)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := kafkatest.Start(t, 1, "a")
			server.Produce("a", "k", string(value))
			memory := &fetchMemory{pool: new(ledger.Ledger).Pool(ledger.Budget{Name: "records"}), mountpoint: "acme", limit: 1 << 20,
				isTenant: func() bool { return true }, turns: new(fair.Slots)}
			other := memory.pool.Hold(ledger.Mountpoint("acme"))
			other.Charge(memory.limit)
			poll := pollWith(t, server, memory)
			brokertest.Eventually(t, memory.starved.Load)
			other.Close()
			if fetches := poll(); fetches.Err() != nil || fetches.NumRecords() != 1 {
				t.Errorf("got %d records, error %v", fetches.NumRecords(), fetches.Err())
			}
		})
	}
}
