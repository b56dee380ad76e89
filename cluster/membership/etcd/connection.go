package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
)

// connection owns the client of etcd and diagnoses why the endpoints cannot be reached. It knows
// nothing of the book. Safe for concurrent use.
type connection struct {
	config    *Config
	endpoints atomic.Pointer[[]string]
	tls       *tls.Config           // nil = plain text
	timeout   time.Duration         // of one try
	redial    time.Duration         // the longest delay between attempts to connect
	slot      chan *clientv3.Client // holds the client; nil = not made yet
}

func newConnection(c *Config, lease time.Duration, endpoints []string, t *tls.Config) *connection {
	cn := &connection{config: c, tls: t, redial: lease / 4, slot: make(chan *clientv3.Client, 1)}
	cn.setEndpoints(endpoints)
	cn.timeout = max(lease*15/100, 500*time.Millisecond)
	if c.User != "" {
		cn.timeout = lease * 3 / 10 // etcd is slow to check passwords
	}
	cn.slot <- nil
	return cn
}

func (cn *connection) urls() []string { return *cn.endpoints.Load() }

// setEndpoints takes effect with the next call of client.
func (cn *connection) setEndpoints(urls []string) { cn.endpoints.Store(&urls) }

// client returns the client, and makes it on first use: with a user name that only succeeds while
// etcd answers. One caller at a time tries.
func (cn *connection) client(ctx context.Context) (*clientv3.Client, error) {
	select {
	case c := <-cn.slot:
		defer func() { cn.slot <- c }()
		if c != nil {
			if urls := cn.urls(); !slices.Equal(c.Endpoints(), urls) {
				c.SetEndpoints(urls...)
			}
			return c, nil
		}
		made, err := clientv3.New(clientv3.Config{
			Endpoints: cn.urls(), TLS: cn.tls, Username: cn.config.User, Password: cn.config.Password.Reveal(),
			DialTimeout: cn.timeout, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
			// By default gRPC waits up to two minutes before it tries again.
			DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: pause, Multiplier: 1.6, Jitter: 0.2, MaxDelay: cn.redial},
				MinConnectTimeout: cn.redial,
			}), grpc.WithStaticStreamWindowSize(member.Window), grpc.WithStaticConnWindowSize(member.Window)},
			Logger: zap.NewNop(), // its errors suffice
		})
		if err != nil {
			return nil, err
		}
		c = made
		return c, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// drop closes the client, so that the next call makes another. A client that has lost its token needs
// this: it presents the old token when it requests a new one, and etcd 3.4 refuses that.
func (cn *connection) drop(ctx context.Context) {
	select {
	case c := <-cn.slot:
		if c != nil {
			_ = c.Close()
		}
		cn.slot <- nil
	case <-ctx.Done():
	}
}

// probe returns why no endpoint can be reached, or "" if one can. etcd's client does not report why it
// fails to connect.
func (cn *connection) probe(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, cn.timeout)
	defer cancel()
	urls := cn.urls()
	found := make([]string, len(urls))
	var wg sync.WaitGroup
	for i, e := range urls {
		wg.Go(func() {
			if err := cn.connect(ctx, e); err != nil {
				found[i] = e + ": " + err.Error()
			}
		})
	}
	wg.Wait()
	if slices.Contains(found, "") {
		return ""
	}
	return strings.Join(found, "; ")
}

// errSecret: etcd's certificate was not derived from what this node has as secret.
var errSecret = errors.New("the secrets differ: cluster.secret must be the same on all nodes")

func (cn *connection) connect(ctx context.Context, endpoint string) error {
	u, err := url.Parse(endpoint)
	if err != nil {
		return err
	}
	c, err := new(net.Dialer).DialContext(ctx, "tcp", u.Host)
	if err != nil || cn.tls == nil {
		if err == nil {
			err = c.Close()
		}
		return err
	}
	defer c.Close()
	config := cn.tls.Clone()
	config.ServerName, config.NextProtos = u.Hostname(), []string{"h2"}
	t := tls.Client(c, config)
	if err := t.HandshakeContext(ctx); err != nil {
		fromSecret := cn.config.Mode == Embedded && cn.config.CertFile == ""
		if fromSecret && errors.As(err, new(x509.UnknownAuthorityError)) {
			return errSecret
		}
		return err
	}
	// The server refuses a client certificate only after the handshake.
	deadline, _ := ctx.Deadline()
	_ = t.SetReadDeadline(deadline)
	_, err = t.Read(make([]byte, 1))
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}
