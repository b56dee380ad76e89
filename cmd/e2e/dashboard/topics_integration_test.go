//go:build integration

package dashboard

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func init() {
	stream := func(*testing.T) []string { return []string{"stream.explored.topic=factory/+/oven"} }
	tasks = append(tasks, task{name: "topics", settings: stream, run: exploreTopics})
}

func branch(topic string) string { return fmt.Sprintf(`.branch[data-topic=%q]`, topic) }

// runOven publishes five readings per second to another node, until the test ends.
func runOven(t *testing.T, s *site, topic string) {
	c, _ := s.connect(t, packet.Connect{ClientID: "topics-oven", CleanStart: true})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for i := 0.0; ; i++ {
			select {
			case <-t.Context().Done():
				return
			case <-tick.C:
			}
			reading := fmt.Appendf(nil, `{"celsius":%.1f,"door":"closed","fan":{"rpm":%.0f}}`, 181+3*math.Sin(i/8), 1200+i)
			c.Send(&packet.Publish{Topic: topic, Payload: reading})
		}
	})
}

// exploreTopics: the operator finds a topic in the tree, watches its messages, charts a field and reads its history.
func exploreTopics(t *testing.T, s *site) {
	const oven = "factory/hall-1/oven"
	c, _ := s.connect(t, packet.Connect{ClientID: "topics-client", CleanStart: true})
	retain := func(topic, payload string) {
		c.Publish(packet.Publish{Topic: topic, Payload: []byte(payload), Retain: true, QoS: mqtt.AtLeastOnce})
	}
	for i := range 1100 {
		c.Send(&packet.Publish{Topic: fmt.Sprintf("factory/meters/%04d", i), Payload: fmt.Append(nil, i), Retain: true})
	}
	retain("factory/hall-1/config", `{"mode":"auto","limits":[120,240],"note":"<img src=x onerror=alert(1)>"}`)
	retain("factory/hall-1/firmware", "\x00\xff\x10")
	retain("factory/hall-2/status", "offline")
	defer s.admin(t, "retain", "delete", "topic=factory/#", "--yes")
	runOven(t, s, oven)

	s.Click(`#nav a[href="#/topics"]`)
	s.Sees(branch("factory"), "1,000+")
	s.Click(branch("factory") + " .label")
	s.Click(branch("factory/hall-1") + " .toggle")
	s.Sees(branch("factory/hall-1/firmware"), "0x00ff10")
	s.Sees(branch(oven), `{"celsius":`)
	s.Counts(branch(oven)+" .rate.active", 1)
	if s.cluster != nil {
		s.Sees(".sampling", "failed over")
	}

	s.Click(branch(oven) + " .label")
	s.Sees(".latest-value", "{\n  \"celsius\": 1", "\"door\": \"closed\"")
	s.Choose("[name=live-field]", "fan.rpm")
	s.Sees(".topic .chart", "fan.rpm")
	s.Choose("[name=live-field]", "celsius")
	s.Until("the chart has a line", func() bool {
		return e2etest.Eval[int](s.Browser, `document.querySelector(".topic path.line").getAttribute("d").split("L").length`) > 20
	})
	s.Screenshot("topics-live")
	s.Button("Load history")
	s.Sees(".history-result", "messages", `"door":"closed"`)
	s.Counts(".history-result path.line", 1)
	s.inspect("topics")

	s.Keys(branch(oven)+" .label", kb.ArrowUp)
	s.Do(chromedp.KeyEvent(kb.ArrowUp), chromedp.KeyEvent(kb.Enter))
	s.Sees(".retained-value", `"mode": "auto"`, "<img src=x", "from topics-client")
	s.Sees(".history", "No stream covers this topic")
	s.Button("Delete")
	s.Audit()
	s.Submit()
	s.Sees(".retained-value", "none")
	s.Until("the message is deleted on the other node", func() bool {
		return !strings.Contains(s.admin(t, "retain", "show", "--topic=factory/hall-1/#"), "config")
	})

	// By keyboard: the rows move up when the deleted topic disappears, and a click could miss.
	s.Keys(branch("factory/meters")+" .label", kb.Enter)
	s.Counts(`.branch[data-topic^="factory/meters/"]`, 100)
	s.Keys(`[aria-label="Next page of factory/meters/"]`, kb.Enter)
	s.Sees(branch("factory/meters/0100"), "100")
	s.Keys("[aria-label='Go to topic']", "factory/meters/1042"+kb.Enter)
	s.Counts(`.branch[data-topic^="factory/meters/"]`, 1)
	s.Sees(".retained-value pre", "1042")
	s.Counts(`.search-hint a[href="#/retained?find=factory%2Fmeters%2F1042"]`, 1)
	s.inspect("topics-search")

	s.logIn("view")
	s.Visit("#/topics?topic=" + oven)
	s.Counts(branch(oven)+" .rate.active", 1)
	s.Sees(".topic-detail", "need an API key with the scope mgmt", "The stream explored has the history")
	if text := s.Text("main"); strings.Contains(text, "celsius") || strings.Contains(text, "Delete") {
		t.Errorf("a read-only key sees:\n%s", text)
	}
}
