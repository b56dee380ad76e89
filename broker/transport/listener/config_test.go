package listener

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/conf/value"
)

func TestBuffers(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "1,2,3": "1,2,3", "[4096, 16384,32768]": "4096,16384,32768",
		"1,2": "error", "a,b,c": "error", "-1,2,3": "error", "1,2,3,4": "error", "1,2,": "error",
	} {
		var b Buffers
		err := b.UnmarshalText([]byte(text))
		got, _ := b.MarshalText()
		switch {
		case want == "error" && err == nil:
			t.Errorf("%q: got %q, want an error", text, got)
		case want != "error" && (err != nil || string(got) != want):
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestMountpoint(t *testing.T) {
	for text, want := range map[string]Mountpoint{"off": "", "": "", "tenant": "tenant"} {
		var m Mountpoint
		if err := m.UnmarshalText([]byte(text)); err != nil || m != want {
			t.Errorf("%q: got %q, %v", text, m, err)
		}
		if back, _ := m.MarshalText(); text != "" && string(back) != text {
			t.Errorf("%q is written %q", text, back)
		}
	}
}

func TestDeclared_IPv6BesideIPv4(t *testing.T) {
	at := func(host string, port int) TCP { return TCP{Address: value.Address{Host: host, Port: port}} }
	only := at("::", 3)
	only.IPv6Only = true
	c := Config{TCP: map[string]TCP{"a": at("::", 1), "b": at("0.0.0.0", 1), "c": at("::", 2), "d": only}}
	var got []string
	for _, d := range c.Declared() {
		got = append(got, d.Spec.Address.ListenNetwork("tcp"))
	}
	if want := "tcp6 tcp4 tcp tcp6"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTCP_Spec(t *testing.T) {
	c := TCP{Address: value.Address{Port: 1883}, MaxConnections: 7, Buffers: Buffers{Send: 1}}
	s := c.Spec("default")
	if s.Name != "tcp.default" || s.Type != "mqtt" || s.Address.Port != 1883 || s.MaxConnections != 7 || s.Buffers.Send != 1 {
		t.Errorf("got %+v", s)
	}
}
