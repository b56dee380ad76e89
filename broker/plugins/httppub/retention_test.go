package httppub

import (
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestParsePublish_CopiesQuery: a retained topic does not keep the request line, which may have the
// payload and a password.
func TestParsePublish_CopiesQuery(t *testing.T) {
	r := httptest.NewRequest("POST", "/?topic=t&client_id=c&retain=1&payload="+strings.Repeat("x", 8000), nil)
	line := weak.Make(unsafe.StringData(r.URL.RawQuery))
	p, err := parsePublish(r, nil)
	if runtime.GC(); err != nil || line.Value() != nil {
		t.Errorf("the message keeps the request line in memory; error %v", err)
	}
	runtime.KeepAlive(p)
}

func TestParsePublish_LineBreaksAreNotKept(t *testing.T) {
	p, err := parsePublish(httptest.NewRequest("POST", "/?topic=t&encoding=base64", nil), []byte("QU"+strings.Repeat("\n", 8000)+"FB"))
	if err != nil {
		t.Fatal(err)
	}
	if got := p.message.Payload; string(got) != "AAA" || cap(got) > 100 {
		t.Errorf("the payload %q keeps %d bytes", got, cap(got))
	}
}

func TestMakePublish_MessageKeepsNoRequest(t *testing.T) {
	p, err := makePublish(map[string]string{"topic": "t", "timeout": strings.Repeat("1", 1<<20)}, nil, &packet.MessageProperties{})
	if err != nil {
		t.Fatal(err)
	}
	queued, request := p.message, weak.Make(p)
	runtime.GC()
	if request.Value() != nil {
		t.Error("the message keeps its request in memory")
	}
	runtime.KeepAlive(queued)
}
