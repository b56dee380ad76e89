package scripting

import (
	"cmp"
	"math"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// tenantLimits gives tenants fair shares of the limits that all calls and timers have together. Safe for concurrent use.
type tenantLimits struct{ config atomic.Pointer[engine.Config] }

func (l *tenantLimits) configure(c *engine.Config) { l.config.Store(c) }

// callPool returns the pool for calls in progress: script.max_total_memory, but at most an eighth of memory_limit.
func (l *tenantLimits) callPool(host *broker.Host) fair.Pool {
	budget := *host.MemoryPool("script_calls", 8).Budget()
	eighth := budget.Limit
	budget.Limit = func() int64 { return min(cmp.Or(eighth(), math.MaxInt64), int64(l.config.Load().TotalMemory)) }
	return host.TenantsOf(host.Ledger().Pool(budget))
}

// checkpointPool returns the pool for the checkpoints of WebAssembly instances. They do not count towards a tenant's max_memory, because
// it is another tenant that makes them necessary. They are no larger than the instances, which do count.
func checkpointPool(host *broker.Host) fair.Pool {
	return host.TenantsOf(host.Ledger().Pool(ledger.Budget{Name: "script_checkpoints", Resource: ledger.Memory, Separate: true}))
}

// A tenant gets one connection to an SQL database for each connectionBytes of memory_limit, and at least minConnections.
const connectionBytes, minConnections = 80 << 20, 3

// limitDatabases limits the memory that drivers allocate for tenants before a call can be charged with it.
func limitDatabases(host *broker.Host, databases map[string]lualib.Database) {
	// Fetches do not count towards a tenant's max_memory, because most batches are far smaller than their reservation.
	budget := *host.MemoryPool("script_fetches", 8).Budget()
	budget.Separate = true
	fetches := host.Ledger().Pool(budget)
	connections := func() int {
		if limit := host.MemoryLimit(); limit > 0 {
			return max(minConnections, int(limit/connectionBytes))
		}
		return math.MaxInt
	}
	for _, d := range databases {
		switch d := d.(type) {
		case interface {
			ChargeTo(batches, fetches fair.Pool)
		}:
			d.ChargeTo(host.TenantPool("script_cursors", 8), host.TenantsOf(fetches))
		case interface{ LimitTenants(connections func() int) }:
			d.LimitTenants(connections)
		}
	}
}

// timerPool returns the pool for pending timers.
func (l *tenantLimits) timerPool(host *broker.Host) fair.Pool {
	return host.TenantsOf(host.Ledger().Pool(ledger.Budget{Name: "script_timers", Resource: ledger.Memory, Limit: l.timerMemory}))
}

// timerMemory is half of what a state may retain, so that the timers of tenants leave room for the script and its other timers.
func (l *tenantLimits) timerMemory() int64 { return int64(l.config.Load().MaxMemory) / 2 }

// timerBytes is the least charge for a timer, with which a share of the pool is also one of script.max_timers.
func (l *tenantLimits) timerBytes() int64 {
	return l.timerMemory()/int64(l.config.Load().MaxTimers) + 1
}
