package schema

import (
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
)

func TestNotificationBytes_Certificate(t *testing.T) {
	const cert = 30_000
	fill := func(v *Values) { v.Client = &hook.Client{Listener: &hook.ListenerInfo{CertBytes: cert}} }
	if got := NotificationBytes(fill) - ArgumentBytes(fill); got != cert {
		t.Errorf("the certificate counts with %d bytes, want %d", got, cert)
	}
}
