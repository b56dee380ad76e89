//go:build integration

package main

import (
	"bytes"
	"strings"
	"testing"
)

// TestAcceptance_Peers runs one row of the table against real brokers.
func TestAcceptance_Peers(t *testing.T) {
	t.Chdir("../..")
	var out, output bytes.Buffer
	args := []string{"--quick", "--rows", "50 pairs at 200/s", "--peers", "lunemq,lunemq-memory,mosquitto,mochi,nats,relay"}
	if err := comparePeers(args, &out, &output); err != nil {
		t.Fatalf("%v\n%s\n%s", err, out.Bytes(), output.Bytes())
	}
	for _, want := range []string{"| 50 pairs at 200/s | CPU µs per message |", "LuneMQ, memory", "| mochi |", "| NATS |"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
	if strings.Contains(out.String(), "lost,") {
		t.Errorf("losses:\n%s", out.String())
	}
	if line, _, _ := strings.Cut(out.String()[strings.Index(out.String(), "| 50 pairs"):], "\n"); strings.Contains(line, "| - | - |") {
		t.Errorf("a peer was not measured: %s", out.String())
	}
}
