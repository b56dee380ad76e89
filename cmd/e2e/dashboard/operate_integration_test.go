//go:build integration

package dashboard

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func init() {
	tasks = append(tasks, task{name: "machines", run: showMachines}, task{name: "settings", run: editSettings},
		task{name: "log", run: readLog}, task{name: "alarms", run: followAlarm})
}

// countPolls makes the page count its calls of cluster machines in polls.
const countPolls = `{
	const real = fetch;
	globalThis.polls = 0;
	globalThis.fetch = (url, r) => (polls += r.body === "cluster&machines", real(url, r));
	true
}`

// showMachines: the picture shows what is down, and what the next failure would cost.
func showMachines(t *testing.T, s *site) {
	e2etest.Eval[bool](s.Browser, countPolls)
	s.Click("#state a")
	if x := s.cluster; x == nil {
		s.Sees("main", "This is a single node", "have no other current replica")
		s.Counts(".map .machine.up", 1)
	} else {
		s.Sees(".outlook", x.Name(3)+" is down. One more failure would cause an outage.")
		s.Sees(".costs", "No node acknowledges QoS 1 and 2 messages", "etcd loses its quorum", "Its node has failed over to")
		for selector, n := range map[string]int{".machine.down": 1, ".link.up": 1, ".link.broken": 2,
			".machine.up .replica.runs": 3, ".machine.up .replica.current": 3, ".machine.down .replica.missing": 3} {
			s.Counts(".map "+selector, n)
		}
		s.Sees("tbody", "2 of 3", "no answer")
		if out := s.admin(t, "cluster", "machines"); strings.Count(out, "| outage") != 2 || strings.Count(out, "| down") != 1 {
			t.Error(out)
		}
	}
	s.Sees("tbody", "running")
	s.inspect("cluster")
	s.Until("the view was refreshed", func() bool { return e2etest.Eval[int](s.Browser, "polls") > 2 })
	s.Sees(".costs", "Machine 1")
}

// editSettings: an invalid value is refused with the reason and stays in the form; a valid one reaches all nodes.
func editSettings(t *testing.T, s *site) {
	const key, value = "max_client_id_size", "dialog [name=value]"
	accepted := func() bool {
		_, ack := s.connect(t, packet.Connect{ClientID: strings.Repeat("s", 91), CleanStart: true})
		return ack.Code == mqtt.Success
	}
	s.Visit("#/configuration?find=" + key)
	s.Click(`[aria-label="Edit ` + key + `"]`)
	s.Fill(value, "plenty")
	s.Submit()
	s.Sees("dialog .problem", key, "plenty")
	if got := s.Value(value); got != "plenty" || !accepted() {
		t.Errorf("the field has %q after a refused change, or the change was made", got)
	}
	s.inspect("setting-refused")
	s.Fill(value, "90")
	s.Submit()
	s.Sees(".report", key+" was changed")
	if s.cluster != nil {
		s.Sees(".report", s.cluster.Name(3), "receives the change when it is reachable again")
	}
	s.Sees("tbody", "90", "set at run time")
	s.Counts("tbody tr", 1)
	if accepted() {
		t.Error("the broker does not apply the new limit")
	}
	s.Click(`[aria-label="Reset ` + key + `"]`)
	s.Submit()
	s.Sees(".report", key+" was reset")
	if !accepted() {
		t.Error("the limit still applies")
	}

	s.Fill("input[type=search]", "")
	s.Click(`[aria-label="Edit data_dir"]`)
	s.Sees("dialog", "API keys cannot change this setting")
	s.Button("Close")
	s.Click(`[aria-label="Edit allow_anonymous"]`)
	s.Counts("dialog select[name=value] option", 2)
	s.Button("Cancel")
	s.Button("Add a setting")
	s.Fill("dialog [name=key]", "max_client_id_sise")
	s.Keys(value, "5"+kb.Enter)
	s.Sees("dialog .problem", key) // as a suggestion
	s.Button("Cancel")
	s.inspect("configuration")
	checkSettingNames(t, s)
}

// checkSettingNames: a read-only key sees all settings without controls, and no word of a name is split between lines.
func checkSettingNames(t *testing.T, s *site) {
	s.logIn("view")
	s.Visit("#/configuration?which=all")
	s.Sees("tbody", "max_client_id_size")
	s.Counts("main button", 0)
	for _, width := range []int64{1440, 800, 360} {
		s.Size(width, 900, "light")
		broken := e2etest.Eval[[]string](s.Browser, `[...document.querySelectorAll("summary")].filter((name) => [...name.childNodes].some((part) => {
			const range = new Range();
			range.selectNodeContents(part);
			return range.getClientRects().length > 1;
		}) || name.scrollWidth > name.clientWidth).map((name) => name.textContent)`)
		if len(broken) > 0 {
			t.Errorf("at %d pixels these names break or are cut off: %q", width, broken)
		}
	}
}

// readLog: lines of another node appear while the view is open, as text, and can be searched and filtered.
func readLog(t *testing.T, s *site) {
	s.admin(t, "script", "deploy", "path=logger.lua", "--all", `source=hooks = { on_publish_m5 = function(m)
		if m.topic == "logger/warn" then log.warning("logger says " .. m.payload) end
		if m.topic == "logger/info" then log.info("logger notes " .. m.payload) end
	end }`)
	defer s.admin(t, "script", "undeploy", "path=logger.lua", "--all")
	s.logIn("mgmt") // a read-only login does not see the lines of scripts
	s.Visit("#/log")
	s.Sees("tbody", "info")
	c, _ := s.connect(t, packet.Connect{ClientID: "logger", CleanStart: true})
	c.Publish(packet.Publish{Topic: "logger/warn", Payload: []byte("<img src=x>"), QoS: mqtt.AtLeastOnce})
	c.Publish(packet.Publish{Topic: "logger/info", Payload: []byte("calm"), QoS: mqtt.AtLeastOnce})
	s.Sees("tbody", "logger says <img src=x>", "logger notes calm")
	s.inspect("log")
	s.Choose(`[aria-label="Level"]`, "warning")
	s.Fill("input[type=search]", "LOGGER ")
	s.Counts("tbody tr", 1)
	s.Sees("tbody", "logger says", "plugins")
	if x := s.cluster; x != nil {
		s.Sees("tbody", x.Name(2))
		s.Sees("main .notice", x.Name(3)+": no answer")
	}
	s.Choose(`[aria-label="Component"]`, "store")
	s.Sees("main", "No recent line matches")
	if out := s.admin(t, "log", "tail", "--level=loud"); !strings.Contains(out, "not a log level") {
		t.Error(out)
	}
}

// manyAlarms makes the page see 40 different alarms in place of the real ones.
const manyAlarms = `{
	const table = Array.from({ length: 40 }, (_, i) => ({ alarm: "alarm_" + i, severity: "critical", since: Date.now(), text: "text ".repeat(99) }));
	const real = fetch;
	globalThis.fetch = async (url, r) => r.body === "alarm&show&--all" ? Response.json({ type: "table", table }) : real(url, r);
	true
}`

// followAlarm: an alarm of all nodes is one line that leads to its runbook, and no number of alarms hides the charts.
func followAlarm(t *testing.T, s *site) {
	s.admin(t, "script", "deploy", "path=freezer.lua", "--all", `source=hooks = { on_publish_m5 = function(m)
		if m.topic == "freezer/warm" then alarm.raise("warm", "the freezer is too warm", { severity = "critical" }) end
	end }`)
	defer s.admin(t, "script", "undeploy", "path=freezer.lua", "--all")
	for _, d := range []*e2etest.Process{s.node, s.other} {
		c, _ := brokertest.Connect(t, d.Ready["tcp.default"], packet.Connect{Version: mqtt.V5, CleanStart: true})
		c.Publish(packet.Publish{Topic: "freezer/warm", QoS: mqtt.AtLeastOnce})
	}
	const item = `.alarms li:has([href$="=script_critical"])`
	s.Sees(item, "script critical", "freezer.lua warm")
	if s.cluster != nil {
		s.Sees(item, "on 2 nodes")
	}
	s.Counts(item, 1)
	if !e2etest.Eval[bool](s.Browser, `document.querySelector('`+item+` details').open`) {
		s.Click(item + " summary")
	}
	s.Sees(item, "the freezer is too warm", "What to do")
	s.Counts(item+" .causes > div", 1)
	s.inspect("alarm")
	s.Click(item + " > a")
	s.Sees(".runbook", "Meaning (critical)", "Impact.", "Diagnosis.", "Fix.", "lunemq-admin")
	s.inspect("runbook")
	s.Visit("#/runbook?alarm=ban_not_stored")
	s.Click(`.runbook a[href$="=disk_low"]`)
	s.Sees("main", "Runbook: disk low", "min_free_disk")

	s.Visit("#/")
	e2etest.Eval[bool](s.Browser, manyAlarms)
	s.Counts(".alarms li", 40)
	for _, size := range [][2]int64{{1440, 900}, {390, 740}} {
		s.Size(size[0], size[1], "light")
		if !e2etest.Eval[bool](s.Browser, `scrollY + document.querySelector(".chart").getBoundingClientRect().bottom <= innerHeight`) {
			t.Errorf("at %v the alarms push the first chart off the screen", size)
		}
		checkTimeAxes(t, s)
	}
}

// checkTimeAxes: a chart of any length has at least two different times on its axis, which do not touch each other.
func checkTimeAxes(t *testing.T, s *site) {
	bad := e2etest.Eval[[]string](s.Browser, `import("/page/chart.js").then(({ Chart }) => {
		const chart = new Chart("Test", String, [{ name: "a", value: (slot) => slot.value }]);
		document.querySelector(".charts").append(chart.node);
		const bad = [30, 60, 100, 300, 3600, 43200, 604800].flatMap((seconds) => [0, 1, 2, 3, 4].flatMap((shift) => {
			const to = 1.8e12 + shift * seconds * 70;
			chart.draw([{ at: to - 1000, value: -18 }, { at: to, value: 4 }], to - seconds * 1000, to);
			const labels = [...chart.node.querySelectorAll("text.time")], boxes = labels.map((l) => l.getBoundingClientRect());
			const apart = boxes.every((b, i) => i === 0 || b.left > boxes[i - 1].right + 4);
			const different = new Set(labels.map((l) => l.textContent)).size;
			return apart && different >= 2 && chart.node.textContent.includes("-20") ? [] : [seconds + " s: " + chart.node.textContent];
		}));
		chart.remove();
		chart.node.remove();
		return bad;
	})`)
	if len(bad) > 0 {
		t.Errorf("unreadable axes: %q", bad)
	}
}
