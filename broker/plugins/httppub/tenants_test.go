package httppub_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
)

func TestHTTPPublish_TenantIsCharged(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(1<<20, 256<<20), Set: []string{"http_pub.mountpoint=acme"}})
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	pool := b.Node.RequestMemory()
	others := pool.Capacity()*81/100 - 200<<10
	pool.Charge(ledger.Mountpoint("acme"), others)
	for size, want := range map[int]int{10: http.StatusOK, 200 << 10: http.StatusTooManyRequests} {
		if w := b.Post("/?topic=a&client_id=c", strings.Repeat("x", size)); w.Code != want || pool.Used() != others {
			t.Errorf("%d bytes: %d %s; %d bytes stay charged", size, w.Code, w.Body, pool.Used()-others)
		}
	}
}

func TestHTTPPublish_ManyMembersAreNotDecoded(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	var members []byte
	for i := range 100_000 {
		members = fmt.Appendf(members, `"%d":1,`, i)
	}
	for _, form := range []string{`{%s"topic":"a"}`, `{"topic":"a","user_property":{%s"k":1}}`} {
		body, status := fmt.Sprintf(form, members), 0
		allocations := testing.AllocsPerRun(1, func() { status = b.Post("/?client_id=c", body, "Content-Type", "application/json").Code })
		if status != http.StatusBadRequest || allocations > 100_000 {
			t.Errorf("%s: status %d after %v allocations", form, status, allocations)
		}
	}
}

// TestHTTPPublish_WaitersShareTheQuota: requests that wait for their tenant's commits do not all find the same room.
func TestHTTPPublish_WaitersShareTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"http_pub.mountpoint=acme"}})
		limits := tenancy.NoLimits()
		limits.RetainedBytes = 15_000
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": &limits})
		b.Tenants.Of("acme").Publishing <- struct{}{}
		var accepted atomic.Int32
		var requests sync.WaitGroup
		for i := range 10 {
			requests.Go(func() {
				if b.Post(fmt.Sprint("/?client_id=c&qos=1&retain=1&topic=", i), strings.Repeat("x", 10_000)).Code == http.StatusOK {
					accepted.Add(1)
				}
			})
		}
		synctest.Wait()
		b.Tenants.Of("acme").Publishing.Unlock()
		requests.Wait()
		if n := accepted.Load(); n != 1 {
			t.Errorf("%d messages were retained in the room for one", n)
		}
	})
}
