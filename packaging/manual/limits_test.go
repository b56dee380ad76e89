package manual

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// defaultLine matches a setting with its default in the settings reference.
var defaultLine = regexp.MustCompile("(?m)^(?:Default|Example): `([^`]+)`")

// limiting matches the settings that are named like limits.
var limiting = regexp.MustCompile(`(?m)^# (\S*(?:max_|_max|limit|rate_limit|pool_size)\S*|\S*min_free\S*) = `)

// notLimits are settings that have names like limits but are not in the table, each with the reason.
var notLimits = map[string]string{
	"max_last_will_delay": "shortens what clients ask for", "max_keepalive": "shortens what clients ask for", "max_qos": "is a feature",
	"override_max_online_messages": "is part of max_online_messages", "max_apikey_expiry_days": "is about API keys that an operator makes",
	"topic_alias_max_client": "is a feature", "topic_alias_max_broker": "is a feature", "listener.max_connection_lifetime": "is for load balancers",
	"listener.max_request_line_length": "is about one HTTP request", "listener.max_header_value_length": "is about one HTTP request",
	"sink.NAME.max_ahead": "describes the target", "sink.NAME.max_age": "describes the target", "ban.flapping.max_connects": "is a feature",
	"bridge.tcp.NAME.max_outgoing_buffered_messages": "is the queue of a bridge", "bridge.ssl.NAME.max_outgoing_buffered_messages": "is the queue of a bridge",
	"script.postgres.pool_size": "is about a database", "script.cockroachdb.pool_size": "is about a database", "script.mysql.pool_size": "is about a database",
	"script.mysql2.pool_size": "is about a database", "script.mongodb.pool_size": "is about a database", "script.redis.pool_size": "is about a database",
	"script.memcache.pool_size": "is about a database",
}

// mention matches a setting, a metric with the value of its label, a log message or an alarm in the table of limits.
var mention = regexp.MustCompile("(setting|log) \"([^\"]+)\"|(metric|alarm) \\[?`(\\w+)`(?: \\(`(\\w+)`\\))?")

// declared has the names that the table is compared with.
type declared struct {
	conf            string
	metrics, alarms []string // metrics alone, and followed by a space and the value of a label
	source          string   // all code other than tests
}

// wrong returns the names in the table that are not declared, and the settings that the table lacks.
func (d *declared) wrong(table string) (out []string) {
	var settings []string
	for _, m := range mention.FindAllStringSubmatch(table, -1) {
		kind, name, exists := m[1]+m[3], strings.TrimSpace(m[2]+m[4]+" "+m[5]), false
		switch kind {
		case "setting":
			_, err := settingLink(d.conf, name)
			settings, exists = append(settings, name), err == nil
		case "metric":
			exists = slices.Contains(d.metrics, name)
		case "alarm":
			exists = slices.Contains(d.alarms, name)
		case "log": // a whole message, or a clause of one
			exists = strings.Contains(d.source, `"`+name) || strings.Contains(d.source, "; "+name)
		}
		if !exists {
			out = append(out, "no "+kind+" "+name)
		}
	}
	for _, m := range limiting.FindAllStringSubmatch(d.conf, -1) {
		if name := m[1]; !slices.Contains(settings, name) && notLimits[name] == "" {
			out = append(out, "the table lacks "+name)
		}
	}
	return out
}

// TestLimits: the table of limits has all settings that are named like limits, and names only existing
// settings, metrics, alarms and log messages.
func TestLimits(t *testing.T) {
	reference, err := os.ReadFile("../../docs/reference/settings.md")
	if err != nil {
		t.Fatal(err)
	}
	page, err := templates.ReadFile("templates/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	d := declared{source: source(t)}
	for _, m := range defaultLine.FindAllStringSubmatch(string(reference), -1) {
		d.conf += "\n# " + m[1]
	}
	for _, n := range telemetrytest.Alarms() {
		d.alarms = append(d.alarms, n.String())
	}
	for _, e := range telemetrytest.Metrics().Entries {
		d.metrics = append(d.metrics, e.Name)
	}
	for _, reason := range metric.OutageNames {
		d.metrics = append(d.metrics, "connect_unanswered "+reason)
	}
	for _, reason := range metric.DropReasons() {
		d.metrics = append(d.metrics, "messages_dropped "+reason)
	}
	for _, x := range d.wrong(string(page)) {
		t.Error(x)
	}
	for name := range notLimits {
		if _, err := settingLink(d.conf, name); err != nil {
			t.Error(err)
		}
	}
	d.conf += "\n# planted.max_fault = 1\n"
	planted := string(page) + "| {{setting \"no_key\"}} | | metric `no_metric`, log \"planted line\", alarm [`no_alarm`](x) |\n"
	if got := d.wrong(planted); len(got) != 5 || !slices.Contains(got, "the table lacks planted.max_fault") {
		t.Errorf("of 5 planted mistakes these are found: %q", got)
	}
}

// source returns the source text of the broker and of scripting.
func source(t *testing.T) string {
	var b strings.Builder
	for _, dir := range []string{"../../broker", "../../scripting", "../../cluster"} {
		err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := os.ReadFile(dir + "/" + name)
			b.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return b.String()
}
