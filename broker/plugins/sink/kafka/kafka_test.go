package kafka

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
)

// fake starts kfake with the topic t, and returns the setting url.
func fake(t *testing.T, options ...kfake.Opt) (*kfake.Cluster, string) {
	t.Helper()
	c, err := kfake.NewCluster(append(options, kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, "url=kafka://" + c.ListenAddrs()[0] + "/t"
}

func TestSettings(t *testing.T) {
	for _, url := range []string{"kafka://a", "kafka://a/b/c", "kafka://a/" + strings.Repeat("x", 250), "kafka://a/..", "kafka:///t", "kafka://a/t?acks=0"} {
		targettest.Invalid(t, Driver(), "sink.test.url: ", "url="+url)
	}
	targettest.Invalid(t, Driver(), "sink.test.username: ", "url=kafka://a/t", "username=u")
}

func TestTLSAndSASL(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	r := targettest.Record("a", "x")
	for _, mechanism := range []string{"plain", "scram-sha-256", "scram-sha-512"} {
		_, url := fake(t, kfake.TLS(&tls.Config{Certificates: web.TLS.Certificates}), kfake.EnableSASL(), kfake.Superuser(strings.ToUpper(mechanism), "ann", "s3cret"))
		targettest.Open(t, Driver(), url, "cafile="+ca, "sasl="+mechanism, "username=ann", "password=s3cret").Accepts(r)
		targettest.Open(t, Driver(), url, "cafile="+ca, "sasl="+mechanism, "username=ann", "password=wrong").Fails(r, "sink.test.password")
		targettest.Open(t, Driver(), url, "tls=on").Fails(r, "sink.test.cafile: ")
	}
}

// TestUnansweredWrite: a write ends with its context, although its batch is in flight.
func TestUnansweredWrite(t *testing.T) {
	c, url := fake(t)
	x, r := targettest.Open(t, Driver(), url), targettest.Record("a", "x")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		if acks := request.(*kmsg.ProduceRequest).Acks; acks != -1 {
			t.Errorf("acks is %d", acks)
		}
		cancel()
		return nil, nil, true
	})
	if err := x.Connect(ctx); err != nil {
		t.Fatal(err)
	}
	if err := x.Write(ctx, []*target.Record{r}); !errors.As(err, new(*target.Error)) || r.Confirmed {
		t.Errorf("got %v", err)
	}
	x.Accepts(r)
}
