package source

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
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
		a.keep(1)
		expect(b, false, "while a record of a large fetch is left")
		expect(source("beta"), true, "in another tenant")
		a.keep(0)
		expect(b, true, "after the last record")
		time.Sleep(maxTurn)
		expect(a, true, "after a fetch without records")
	})
}
