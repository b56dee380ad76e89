package users

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
)

func TestFullShare_RefusesOnlyTheTenant(t *testing.T) {
	r := start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 1<<30)})
	host, acme := r.plugin.host.Load(), ledger.Mountpoint("acme")
	host.MemoryPool(pluginName, 8).Charge(acme, 1<<40)
	hold := host.RequestMemory().Hold(acme)
	defer hold.Close()
	_, err := r.plugin.update(admin.WithMemory(t.Context(), hold), "acme", func(e editor) error { return e.putUser("ann", new(user)) })
	if err == nil || !strings.Contains(err.Error(), "no room") {
		t.Errorf("the tenant's change: %v", err)
	}
	r.do("role add role=locked mountpoint=acme", "role deny role=locked topic=# mountpoint=acme")
}
