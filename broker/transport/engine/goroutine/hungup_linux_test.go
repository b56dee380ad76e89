package goroutine

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// wrapped is a socket in another type, as listeners have it.
type wrapped struct{ *net.TCPConn }

// TestHungUp: the end of a peer is known of while nothing is read, also behind TLS and
// behind what it has still sent.
func TestHungUp(t *testing.T) {
	ca := certtest.NewCA(t, "ca")
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for name, secure := range map[string]bool{"tcp": false, "tls": true} {
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		server = wrapped{server.(*net.TCPConn)}
		if secure {
			client = tls.Client(client, ca.Client())
			server = tls.Server(server, &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, "x", nil).TLS()}})
		}
		parked := make(chan struct{})
		c := serve(t, Options{}, server, &funcs{receive: func([]byte) (int, bool) { close(parked); return 0, true }})
		if _, err := client.Write([]byte("a")); err != nil {
			t.Fatal(err)
		}
		<-parked
		if c.HungUp() {
			t.Errorf("%s: the peer is there", name)
		}
		_, _ = client.Write([]byte("more"))
		_ = client.Close()
		if !timetest.Until(10*time.Second, c.HungUp) {
			t.Fatalf("%s: the peer's end is not seen", name)
		}
	}
}
