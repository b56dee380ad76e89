package member

import (
	"log/slog"
	"net/url"
	"reflect"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
)

// TestConfig: settings that are not about this node or its timers are the defaults of etcd. Its later versions may change them.
func TestConfig(t *testing.T) {
	g := newGroup(t, 1)
	m := &Member{c: Config{Name: string(g.peers[0].Name), Peers: g.peers, Dir: g.dirs[0], Trust: g.trust,
		Tick: 20 * time.Millisecond, Log: slog.New(slog.DiscardHandler)}, self: g.peers[0]}
	c := embed.NewConfig()
	c.Dir, c.TickMs, c.ElectionMs, c.MaxLearners, c.AutoCompactionRetention, c.EnableGRPCGateway = t.TempDir(), 20, 100, maxMembers, "1h", false
	c.BackendBatchInterval = 2 * time.Second
	any := url.URL{Scheme: "http", Host: "127.0.0.1:0"}
	c.ListenPeerUrls, c.ListenClientUrls = []url.URL{any}, []url.URL{any}
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	e, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	own := []string{"Name", "DataDir", "ClientURLs", "PeerURLs", "PeerTLSInfo", "ClientCertAuthEnabled", "InitialPeerURLsMap", "InitialClusterToken", "Logger",
		"DiscoveryCfg", "CORS", "HostWhitelist"} // these are not used
	got, want := reflect.ValueOf(*m.config()), reflect.ValueOf(e.Server.Cfg)
	for i := range got.NumField() {
		name, got, want := got.Type().Field(i).Name, got.Field(i).Interface(), want.Field(i).Interface()
		if name == "ServerFeatureGate" {
			got, want = m.config().ServerFeatureGate.String(), e.Server.Cfg.ServerFeatureGate.String()
		}
		if !slices.Contains(own, name) && !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %v, etcd has %v", name, got, want)
		}
	}
}
