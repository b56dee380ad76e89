package member

import (
	"math"
	"net"
	"net/http"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3compactor"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.etcd.io/etcd/server/v3/features"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
)

// server is a running etcd with its two ports: HTTP for other members, gRPC for clients. etcd's package embed does the
// same, but opens the listeners itself, so connections without a certificate could not be limited (see ports.go).
type server struct {
	Server  *etcdserver.EtcdServer
	clients *grpc.Server
	peers   *http.Server
	ports   sync.WaitGroup // goroutines that accept connections
}

// Window is the size of gRPC's flow control windows, in bytes. Without a fixed size, gRPC estimates the bandwidth with
// a ping after each request and each response.
const Window = 1 << 20

// config returns the settings of a member with data. Apart from the timers, those that are not about this node are the
// defaults of etcd.
func (m *Member) config() *config.ServerConfig {
	log := logger(m.c.Log, m.ending, m.fail)
	return &config.ServerConfig{
		Name:                  m.c.Name,
		DataDir:               m.data(),
		PeerURLs:              m.self.urls(m.self.Port),
		ClientURLs:            m.self.urls(m.self.Port - 1),
		PeerTLSInfo:           m.c.Trust.info(),
		ClientCertAuthEnabled: true,
		NewCluster:            true,
		TickMs:                uint(m.c.Tick.Milliseconds()),
		MaxLearners:           maxMembers,
		Logger:                log,

		BackendBatchInterval: 2 * time.Second, // a timer that never rests; the log has each change before it is answered

		AutoCompactionMode:      v3compactor.ModePeriodic,
		AutoCompactionRetention: time.Hour,

		ElectionTicks:               5,
		InitialElectionTickAdvance:  true,
		PreVote:                     true,
		StrictReconfigCheck:         true,
		SnapshotCount:               etcdserver.DefaultSnapshotCount,
		SnapshotCatchUpEntries:      etcdserver.DefaultSnapshotCatchUpEntries,
		MaxSnapFiles:                5,
		MaxWALFiles:                 5,
		BackendFreelistType:         "hashmap",
		MaxTxnOps:                   128,
		MaxRequestBytes:             3 << 19,
		MaxConcurrentStreams:        math.MaxUint32,
		AuthToken:                   "simple",
		BcryptCost:                  10,
		TokenTTL:                    300,
		CompactHashCheckTime:        time.Minute,
		DowngradeCheckTime:          5 * time.Second,
		WarningApplyDuration:        100 * time.Millisecond,
		WarningUnaryRequestDuration: 300 * time.Millisecond,
		V2Deprecation:               config.V2DeprDefault,
		ServerFeatureGate:           features.NewDefaultServerFeatureGate(m.c.Name, log),
		Metrics:                     "basic",
	}
}

// serve starts etcd, which may end the goroutine instead of returning.
func (m *Member) serve(c *config.ServerConfig) (s *server, err error) {
	trust, err := m.c.Trust.server()
	if err != nil {
		return nil, err
	}
	port, err := listen(m.self.listen(m.self.Port), m.c.Log)
	if err != nil {
		return nil, err
	}
	defer func() {
		if s == nil {
			_ = port.Close()
		}
	}()
	peers, err := transport.NewTLSListener(peerListener{port}, &c.PeerTLSInfo)
	if err != nil {
		return nil, err
	}
	defer func() {
		if s == nil {
			_ = peers.Close()
		}
	}()
	clients, err := listen(m.self.listen(m.self.Port-1), m.c.Log)
	if err != nil {
		return nil, err
	}
	defer func() {
		if s == nil {
			_ = clients.Close()
		}
	}()
	e, err := etcdserver.NewServer(*c)
	if err != nil {
		return nil, err
	}
	e.Start()
	s = &server{
		Server: e,
		peers: &http.Server{
			Handler: etcdhttp.NewPeerHandler(c.Logger, e), ReadTimeout: 5 * time.Minute, ErrorLog: silence(),
			ConnState: func(c net.Conn, state http.ConnState) {
				if state == http.StateNew { // peers accepts a connection after its handshake
					admit(c)
				}
			},
		},
		// Requests must end before etcd closes its database, where they would panic.
		clients: v3rpc.Server(e, nil, nil, grpc.Creds(admitting{credentials.NewTLS(trust)}), grpc.WaitForHandlers(true),
			grpc.StaticStreamWindowSize(Window), grpc.StaticConnWindowSize(Window),
			grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute}), // frees the place of a dead client
			grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second})),
	}
	// While etcd is being closed, this is not logged.
	s.ports.Go(func() { c.Logger.Error("the etcd peer port is closed", zap.Error(s.peers.Serve(peers))) })
	s.ports.Go(func() {
		select {
		case <-e.ReadyNotify():
		case <-e.StoppingNotify():
		}
		c.Logger.Error("the etcd client port is closed", zap.Error(s.clients.Serve(clients)))
	})
	return s, nil
}

// close ends etcd and frees its ports. Clients may finish their requests, and a leader has another member take its
// place, if these do not take long.
func (s *server) close() {
	end := time.AfterFunc(handover/4, s.clients.Stop) // watches do not end by themselves
	s.clients.GracefulStop()
	end.Stop()
	end = time.AfterFunc(handover, s.Server.HardStop)
	s.Server.Stop()
	end.Stop()
	_ = s.peers.Close()
	s.ports.Wait()
}
