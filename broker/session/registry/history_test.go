package registry

import (
	"fmt"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestDisconnectLog_TenantEvictsItsOwn(t *testing.T) {
	var l disconnectLog
	quiet := mqtt.SessionKey{Mountpoint: "beta", ClientID: "c"}
	l.add(disconnect{tenant: "beta", key: quiet})
	for i := range 2 * maxDisconnects {
		l.add(disconnect{tenant: "acme", key: mqtt.SessionKey{Mountpoint: "acme", ClientID: fmt.Sprint(i)}})
	}
	all := l.newest(2*maxDisconnects, func(mqtt.SessionKey) bool { return true })
	if oldest := all[len(all)-1].key; len(all) != maxDisconnects || oldest != quiet {
		t.Errorf("%d entries, the oldest of %v", len(all), oldest)
	}
}
