package scripting

import (
	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// AlarmUnsaved is the alarm script_kv_unsaved.
var AlarmUnsaved = alarm.New(alarm.Entry{Text: "script_kv_unsaved", Number: 75, Severity: alarm.Warning,
	Help:    "Changes of persistent kv tables cannot be saved. Scripts still see them, but a restart would lose them. The broker tries again every second. Clears when they are saved.",
	Remedy:  "repair the store or free disk space before the next restart",
	Command: "alarm show"})

// openKV returns the tables of the library kv. They outlive the engine, so that scripts of a stopped engine and of its
// successor never write the same records from different copies.
func (p *plugin) openKV(host *broker.Host) (kv *lualib.KV, err error) {
	if p.kv != nil {
		return p.kv, nil
	}
	cfg := conf.Section[lualib.Config](host.Config())
	budget := ledger.Budget{Name: "script_kv", Resource: ledger.Memory, Limit: func() int64 { return int64(cfg.KVMaxMemory) }}
	kv, err = lualib.OpenKV(cfg, host, fair.All(host.Ledger().Pool(budget)), func(err error) {
		if err != nil {
			host.Alarms.Raise(AlarmUnsaved, "", err.Error())
		} else {
			host.Alarms.Clear(AlarmUnsaved, "")
		}
	})
	if err != nil {
		return nil, err
	}
	budget.Free = kv.Free // the rows of other clients and of timers are not in the pool
	pool := host.Ledger().Pool(budget)
	host.Ledger().CountOnDisk(pool)
	kv.Tenants, kv.Accounts = host.TenantsOf(pool), host.Tenants()
	kv.CheckDisk = func(tenant string, n int64) error {
		return host.Ledger().CheckDisk(tenant, ledger.Mountpoint(tenant), n)
	}
	p.kv = kv
	return kv, nil
}
