//go:build integration

package dashboard

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func init() {
	tasks = append(tasks, task{name: "menu", run: useMenu}, task{name: "accessibility", run: auditViews})
}

// auditViews audits the views that no other task inspects, with something in them.
func auditViews(t *testing.T, s *site) {
	c, _ := s.connect(t, packet.Connect{ClientID: "audited", SessionExpiry: 60, HasSessionExpiry: true})
	c.Subscribe(mqtt.AtLeastOnce, "audited/#")
	c.Send(&packet.Disconnect{})
	c.Ended()
	c, _ = s.connect(t, packet.Connect{ClientID: "auditor", CleanStart: true})
	c.Publish(packet.Publish{Topic: "audited/1", Payload: []byte("x"), QoS: mqtt.AtLeastOnce, Retain: true})
	for _, view := range [][2]string{{"queues", "audited"}, {"retained", "audited/1"}, {"listeners", "tcp.default"},
		{"explain?client=audited", "offline"}, {"client", "MQTT client"}, {"trace?client-id=auditor", "Enter starts"}} {
		s.Visit("#/" + view[0])
		s.Sees("main", view[1])
		s.Audit()
	}
	for _, page := range [][2]string{{"/", "Log in"}, {"/status", "Retained messages"}} {
		e2etest.Eval[bool](s.Browser, "sessionStorage.clear(), true")
		s.Do(chromedp.Navigate(s.url + page[0]))
		s.Sees("main", page[1])
		s.Audit()
	}
}

// useMenu: on a phone the header with the menu takes one row, and the menu leads to the views.
func useMenu(t *testing.T, s *site) {
	c, _ := s.connect(t, packet.Connect{ClientID: "menu-client", CleanStart: true})
	c.Subscribe(mqtt.AtMostOnce, "menu/#")
	s.Size(390, 800, "light")
	if top := e2etest.Eval[float64](s.Browser, `document.querySelector("main").getBoundingClientRect().top`); top > 50 {
		t.Errorf("the view starts %v pixels from the top", top)
	}
	s.Click("#menu")
	s.Counts("#nav:popover-open", 1)
	s.Audit()
	s.Screenshot("menu")
	s.Click(`#nav a[href="#/subscriptions"]`)
	s.Sees("main", "menu-client")
	s.Sees("#menu", "Subscriptions")
	s.Counts("#nav:popover-open", 0)
	s.inspect("subscriptions")
}
