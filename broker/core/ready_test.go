package core_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// TestReady_Store: a broker that can store nothing is not ready.
func TestReady_Store(t *testing.T) {
	alarms := new(alarm.List)
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(1<<20, 256<<20), Alarms: alarms})
	for _, n := range []alarm.Name{alarm.StoreFailing, alarm.DiskLow} {
		alarms.Raise(n, "", "planted")
		if why := strings.Join(b.Ready(), " "); why != n.String()+": planted" {
			t.Errorf("not ready because of %q", why)
		}
		alarms.Clear(n, "")
		if why := b.Ready(); len(why) > 0 {
			t.Error(why)
		}
	}
}

// TestReady_Refusing: a broker whose part of the cluster refuses clients is not ready: a load
// balancer is to send them elsewhere.
func TestReady_Refusing(t *testing.T) {
	var apart atomic.Bool
	b := brokertest.Start(t, brokertest.Options{Prepare: func(b *core.Broker) {
		b.Server.Permits = func(p packet.Type) error {
			if p == packet.TypeConnect && apart.Load() {
				return errors.New("planted")
			}
			return nil
		}
	}})
	if why := b.Ready(); len(why) > 0 {
		t.Error(why)
	}
	apart.Store(true)
	if why := strings.Join(b.Ready(), " "); why != "connections are refused: planted" {
		t.Errorf("not ready because of %q", why)
	}
}
