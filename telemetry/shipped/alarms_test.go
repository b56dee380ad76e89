package shipped

import (
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// TestAlarms_Entries is here since it needs all plugins, which the tests of package alarm would have to compile again.
func TestAlarms_Entries(t *testing.T) {
	form, seen := regexp.MustCompile(`^[a-z]+(_[a-z]+)*$`), map[string]bool{}
	numbers := map[int]bool{}
	for _, n := range telemetrytest.Alarms() {
		e := n.Entry()
		if !form.MatchString(e.Text) || seen[e.Text] {
			t.Errorf("%q is no name, or a second time there", e.Text)
		}
		if e.Number < 10 || numbers[e.Number] {
			t.Errorf("%s: the number %d is below 10, or a second time there", n, e.Number)
		}
		numbers[e.Number] = true
		if !strings.HasSuffix(e.Help, ".") || e.Severity.String() == "" || n.String() != e.Text {
			t.Errorf("%s: lacks help", n)
		}
		if s := e.Summary(); len(s) >= 60 || strings.Contains(s, ";") {
			t.Errorf("%s: the first sentence is long: %q", n, s)
		}
		if e.Remedy == "" || strings.HasSuffix(e.Remedy, ".") || e.Command == "" {
			t.Errorf("%s: remedy %q, command %q", n, e.Remedy, e.Command)
		}
		seen[e.Text] = true
	}
}
