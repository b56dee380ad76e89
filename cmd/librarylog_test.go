package cmd

import (
	"log"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
)

func TestLibraryLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out brokertest.Output
		l := log.New(&libraryLog{to: &out}, "", 0)
		for range 3 * libraryLines {
			l.Print(strings.Repeat("x", 8*libraryLineBytes))
		}
		<-time.After(2 * time.Minute)
		if text := out.String(); len(text) > (libraryLines+2)*libraryLineBytes || !strings.Contains(text, "(199 earlier lines") {
			t.Errorf("%d bytes, which end in %q", len(text), text[len(text)-60:])
		}
	})
}
