package trace

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestJournal_CopiesTexts: the texts of an event may be parts of a large message, in a new group and
// in one that exists.
func TestJournal_CopiesTexts(t *testing.T) {
	var j Journal
	for _, letter := range []string{"a", "a", "b", "a"} {
		large := strings.Repeat(letter, 1<<20)
		memory := weak.Make(unsafe.StringData(large))
		j.Add(Refusal{Key: mqtt.SessionKey{Mountpoint: large[:1], ClientID: large[:2]}, User: large[:3],
			What: "deliver", Topic: large[:4], Reason: large[:5]})
		runtime.GC()
		if memory.Value() != nil {
			t.Fatal("the journal keeps the message in memory")
		}
	}
	got := j.Of(mqtt.SessionKey{Mountpoint: "a", ClientID: "aa"})
	if len(got) != 1 || got[0].Times != 3 || got[0].User != "aaa" || got[0].Topic != "aaaa" || got[0].Reason != "aaaaa" {
		t.Errorf("got %+v", got)
	}
}

func TestJournal_LongTexts(t *testing.T) {
	var j Journal
	for i := range 2000 * maxTopics {
		j.Add(Refusal{Line: int32(i / maxTopics), Topic: fmt.Sprintf("%0*d", maxText, i)})
	}
	kept := j.last(maxGroups, func(*group) bool { return true })
	if len(kept) != maxBytes/(maxTopics*maxText) || kept[len(kept)-1].Line != 1999 {
		t.Errorf("%d groups are kept", len(kept))
	}
}
