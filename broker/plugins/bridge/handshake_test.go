package bridge

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/conf/value"
)

func TestUpgrade_AnswerIsBounded(t *testing.T) {
	client, server := net.Pipe()
	defer client.Close()
	go io.Copy(io.Discard, server)
	go func() {
		defer server.Close()
		fmt.Fprint(server, "HTTP/1.1 101 OK\r\nX-Long: ", strings.Repeat("a", 2*maxHandshake))
	}()
	if _, err := upgrade(t.Context(), client, value.Address{Host: "a"}, "/"); !strings.Contains(fmt.Sprint(err), "64 kB") {
		t.Error(err)
	}
}
