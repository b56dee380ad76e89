package httppub

import (
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"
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
