package core_test

import (
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	tenants "github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// TestLargeHandshakeIsCharged: what crypto/tls keeps of a handshake counts before the login, and for the tenant after it.
func TestLargeHandshakeIsCharged(t *testing.T) {
	const nameBytes, ordinary = 30_000, 72 << 10
	ca := certtest.NewCA(t, "authority")
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{tenants.Plugin()},
		Set: append(tlsKeys("ssl", ca, ca.Issue(t, "broker", nil)), "listener.ssl.t.mountpoint=acme", "listener.ssl.t.require_certificate=off")})
	b.Admin("tenant add mountpoint=acme")
	pools := map[string]*ledger.Pool{}
	for _, p := range b.Ledger.Pools() {
		pools[p.Budget().Name] = p
	}
	config := ca.Client()
	config.ServerName, config.InsecureSkipVerify = strings.Repeat("n", nameBytes), true
	nc, err := tls.Dial("tcp", b.Addrs["ssl.t"], config)
	if err != nil {
		t.Fatal(err)
	}
	c := brokertest.NewClient(t, nc, mqtt.V5)
	if !timetest.Until(10*time.Second, func() bool { return pools["pending_connections"].Used() >= ordinary+2*nameBytes }) {
		t.Error("the handshake does not count before the login")
	}
	c.Connect(packet.Connect{Version: mqtt.V5, ClientID: "c", CleanStart: true})
	if n := pools["connection_memory"].UsedIn("acme"); n < ordinary+2*nameBytes {
		t.Errorf("the connection counts with %d bytes", n)
	}
	c.Close()
	if !timetest.Until(10*time.Second, func() bool { return pools["pending_connections"].Used()+pools["connection_memory"].Used() == 0 }) {
		t.Error("a charge is not released")
	}
}
