//go:build integration

package dashboard

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func init() {
	tasks = append(tasks, task{name: "users", run: manageUsers}, task{name: "many users", run: pageUsers},
		task{name: "bans", run: manageBans}, task{name: "api keys", run: manageKeys})
}

// press clicks on the button or link of a row, by its label.
func (s *site) press(label string) {
	s.T.Helper()
	s.Click(fmt.Sprintf("main [aria-label=%q]", label))
}

// enter fills in fields of the open dialog, given as pairs of name and text.
func (s *site) enter(pairs ...string) {
	s.T.Helper()
	for i := 0; i < len(pairs); i += 2 {
		s.Fill("dialog[open] [name="+pairs[i]+"]", pairs[i+1])
	}
}

// confirm submits the open dialog, and waits until the list reports the result.
func (s *site) confirm(result string) {
	s.T.Helper()
	s.Submit()
	s.Sees("main .outcome", result)
	s.Counts("dialog", 0)
}

// openTab opens a tab by its address, and waits for it.
func (s *site) openTab(path string) {
	s.T.Helper()
	s.Click(`.tabs a[href="#/` + path + `"]`)
	s.Counts(`.tabs a[href="#/`+path+`"][aria-current]`, 1)
}

// loginCode returns the reason code that a client gets.
func (s *site) loginCode(t *testing.T, id, user, password string) (*brokertest.Client, mqtt.ReasonCode) {
	t.Helper()
	c, ack := s.connect(t, packet.Connect{ClientID: id, CleanStart: true, Username: user, HasUsername: user != "",
		Password: []byte(password), HasPassword: password != ""})
	return c, ack.Code
}

// manageUsers goes through the life of a role, a group and a user, and checks each step with a client.
func manageUsers(t *testing.T, s *site) {
	s.Click(`#nav a[href="#/access"]`)
	s.Sees("main", "There are no users here yet")
	addRoleAndGroup(s)

	s.openTab("access")
	s.Button("Add user")
	s.enter("username", "pump-7", "password", "first secret", "roles", "missing", "description", "<b>Hall 2")
	s.Submit()
	s.Sees("dialog .problem", `role "missing" does not exist`)
	if got := s.Value("dialog [name=password]"); got != "first secret" {
		t.Errorf("after the failure the password is %q", got)
	}
	s.enter("roles", "")
	s.Click(`dialog [aria-label="Add the role pumps"]`)
	s.inspect("access-add-user")
	s.confirm("Added the user pump-7")
	if s.cluster != nil {
		s.Sees("main .outcome", "Not reached: "+s.cluster.Name(3))
	}
	s.Sees("main table", "pump-7", "pumps", "<b>Hall 2")
	s.inspect("access-users")
	c, code := s.loginCode(t, "pump-7", "pump-7", "first secret")
	if code != mqtt.Success {
		t.Fatalf("the new user got %v", code)
	}
	mayPublish := func(topic string, want bool) {
		t.Helper()
		if code := c.Publish(packet.Publish{Topic: topic, QoS: 1}); code.IsError() == want {
			t.Errorf("publishing to %s: got %v", topic, code)
		}
	}
	mayPublish("plant/valves/1", false)
	testAccess(s)

	s.openTab("access/rules")
	s.Sees("main", "plant/valves/#", "all clients", "topic #")
	s.inspect("access-rules")
	s.press("Edit pumps: deny write plant/valves/#")
	s.enter("topic", "plant/doors/#")
	s.confirm("Changed the rule")
	mayPublish("plant/valves/1", true)
	mayPublish("plant/doors/1", false)
	s.press("Remove pumps: deny write plant/doors/#")
	s.confirm("Removed the rule")
	mayPublish("plant/doors/1", true)

	changeUser(t, s)
	s.logIn("view")
	for view, text := range map[string]string{"access": "pump-7", "access/roles": "pumps", "access/rules": "plant/%u/#", "access/groups": "hall"} {
		s.Visit(view)
		s.Counts(`.tabs a[href="#/`+view+`"][aria-current]`, 1)
		s.Sees("main table", text)
		s.Counts("main button:not([hidden])", 0)
	}
	s.logIn("mgmt")
	for _, x := range [][2]string{{"access/groups", "hall"}, {"access/roles", "pumps"}, {"access", "pump-7"}} {
		s.Visit(x[0])
		s.press("Delete " + x[1])
		s.confirm("Deleted")
	}
	if left := s.admin(t, "user", "show") + s.admin(t, "role", "show") + s.admin(t, "group", "show"); strings.Contains(left, "pump") || strings.Contains(left, "hall") {
		t.Errorf("after the deletions:\n%s", left)
	}
}

func addRoleAndGroup(s *site) {
	s.openTab("access/roles")
	s.Button("Add role")
	s.enter("role", "pumps")
	s.confirm("Added the role")
	s.press("Edit pumps")
	s.enter("description", "Pump controllers")
	s.confirm("Changed the role")
	s.Sees("main table", "Pump controllers")
	s.press("Add rule to pumps")
	s.enter("topic", "plant/#/x")
	s.Submit()
	s.Sees("dialog .problem", "topic=")
	s.Audit()
	s.enter("topic", "plant/%u/#")
	s.confirm("Added the rule")
	s.Sees("main table", "allow readwrite plant/%u/#")
	s.inspect("access-roles")

	s.openTab("access/rules")
	s.Button("Add rule")
	s.enter("role", "pumps", "topic", "plant/valves/#")
	s.Choose("dialog [name=effect]", "deny")
	s.Choose("dialog [name=access]", "write")
	s.confirm("Added the rule")

	s.openTab("access/groups")
	s.Button("Add group")
	s.enter("group", "hall")
	s.confirm("Added the group")
	s.admin(s.T, "role", "add", "role=revoked")
	defer s.admin(s.T, "role", "delete", "role=revoked")
	s.admin(s.T, "group", "grant", "group=hall", "role=revoked")
	s.Sees("main table", "revoked")
	s.press("Edit hall")
	s.enter("roles", "revoked, pumps")
	s.admin(s.T, "group", "revoke", "group=hall", "role=revoked") // a colleague, while the dialog is open
	s.confirm("Changed the group")
	s.Sees("main table", "pumps")
	if got := s.Text("main table"); strings.Contains(got, "revoked") {
		s.T.Errorf("the edit has restored a revoked role:\n%s", got)
	}
	s.Audit()
}

// testAccess asks the form about the user pump-7.
func testAccess(s *site) {
	ask := func(want ...string) {
		s.T.Helper()
		s.Click("main button[type=submit]:not([aria-disabled])")
		s.Sees("main .verdict", want...)
	}
	s.press("Test pump-7")
	s.Fill("[name=topic]", "plant/valves/1")
	ask("No, this client may not publish to plant/valves/1", "role pumps", "deny write plant/valves/#")
	s.inspect("access-test")
	s.Fill("[name=topic]", "plant/pump-7/flow")
	ask("may publish to plant/pump-7/flow, if its login is accepted")
	s.Fill("[name=password]", "wrong")
	ask("No, this client may not connect")
	s.Fill("[name=password]", "first secret")
	s.Choose("[name=action]", "subscribe")
	ask("Yes, this client may subscribe", "allow read plant/%u/#")
	if log := s.admin(s.T, "audit", "show", "--search=explain"); strings.Contains(log, "pump-7") {
		s.T.Errorf("questions are listed as changes:\n%s", log)
	}
}

func changeUser(t *testing.T, s *site) {
	mayConnect := func(id, password string, want bool) {
		t.Helper()
		if _, code := s.loginCode(t, id, "pump-7", password); code.IsError() == want {
			t.Errorf("%s with %q: got %v", id, password, code)
		}
	}
	s.openTab("access")
	s.press("Password of pump-7")
	s.enter("password", "second secret")
	s.confirm("Changed the password")
	mayConnect("pump-a", "first secret", false)
	s.press("Edit pump-7")
	s.enter("roles", "", "groups", "hall", "client", "pump-b")
	s.confirm("Changed the user")
	s.Sees("main table", "hall", "pump-b")
	mayConnect("pump-a", "second secret", false)
	s.press("Disable pump-7")
	s.confirm("Disabled")
	mayConnect("pump-b", "second secret", false)
	s.press("Enable pump-7")
	s.confirm("Enabled")
	mayConnect("pump-b", "second secret", true)
}

// pageUsers: the broker searches and pages the users of a mountpoint.
func pageUsers(t *testing.T, s *site) {
	const users = 52
	var acl strings.Builder
	for i := range users {
		fmt.Fprintf(&acl, "user meter-%02d\ntopic meters/%02[1]d\n", i)
	}
	if out := s.admin(t, "user", "import", "source="+acl.String(), "type=acl", "mountpoint=meters"); !strings.Contains(out, "Imported") {
		t.Fatal(out)
	}
	s.Visit("access")
	s.Fill(`[aria-label="Mountpoint"]`, "meters")
	s.Counts("main tbody tr", 50)
	s.Button("Next page")
	s.Counts("main tbody tr", 2)
	s.Sees("main table", "meter-51")
	s.Button("Previous page")
	s.Sees("main table", "meter-00")
	s.Fill(`[aria-label="Search by user name"]`, "TER-5")
	s.Counts("main tbody tr", 2)
	s.Sees("main table", "meter-50")
}

func manageBans(t *testing.T, s *site) {
	c, _ := s.loginCode(t, "ban-me", "", "")
	s.Visit("access/bans")
	s.Button("Add ban")
	s.enter("value", "ban-me", "duration", "soon", "reason", "floods the broker")
	s.Submit()
	s.Sees("dialog .problem", "is not a duration")
	s.Audit()
	s.enter("duration", "12h")
	s.confirm("Banned ban-me")
	c.Ended()
	if _, code := s.loginCode(t, "ban-me", "", ""); code != mqtt.Banned {
		t.Errorf("the banned client got %v", code)
	}
	s.Fill("main input[type=search]", "floods")
	s.Counts("main tbody tr", 1)
	ends := s.Text(`td[data-head="Ends"]`)
	s.press("Edit ban-me")
	s.enter("reason", "floods the broker again")
	s.confirm("Changed the ban")
	s.Sees("main table", "again", ends)
	s.inspect("access-bans")
	s.press("Lift ban-me")
	s.confirm("Lifted")
	if _, code := s.loginCode(t, "ban-me", "", ""); code != mqtt.Success {
		t.Errorf("after the ban the client got %v", code)
	}
}

// manageKeys creates a key, lets it change something on the other node, and finds that in the audit log.
func manageKeys(t *testing.T, s *site) {
	s.Visit("access/keys")
	s.Button("Create key")
	s.enter("name", "ci")
	s.inspect("access-create-key")
	s.Submit()
	s.Sees("dialog", "cannot be shown again")
	s.Audit()
	key := s.Value("dialog input")
	s.Button("Close")
	post := func(want int) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), "POST", "http://"+s.other.Ready["http.default"]+"/api/v1/ban/delete?username=by-key", nil)
		r.Header.Set("X-Api-Key", key)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if _ = response.Body.Close(); response.StatusCode != want {
			t.Errorf("got status %d, want %d", response.StatusCode, want)
		}
	}
	post(http.StatusForbidden)
	s.press("Edit ci")
	s.enter("name", "deploy bot")
	s.Click("dialog [name=mgmt]")
	e2etest.Eval[string](s.Browser, `document.querySelector("dialog [name=expires]").value = "2099-01-31T12:00"`)
	s.confirm("Changed the key")
	s.Sees("main table", "deploy bot", "mgmt, view", "2099-01-31 12:00:00 UTC")
	s.inspect("access-keys")
	post(http.StatusOK)
	s.press("Changes by deploy bot")
	s.Sees("main table", "deploy bot (key ", "ban delete username=by-key", "there is no ban")
	s.openTab("access/keys")
	s.press("Delete deploy bot")
	s.confirm("Deleted the key")
	post(http.StatusUnauthorized)
	s.openTab("access/audit")
	s.Sees("main tbody", "api-key delete", "(deploy bot)")
	s.inspect("access-audit")
	if strings.Contains(s.Text("main"), key) {
		t.Error("the audit log shows the key")
	}
}
