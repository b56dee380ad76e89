package e2etest

import (
	"os"
	"path/filepath"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/broker/plugins/ban"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/plugins/dashboard"
	"github.com/lunemq/lunemq/broker/plugins/doctor"
	"github.com/lunemq/lunemq/broker/plugins/explain"
	"github.com/lunemq/lunemq/broker/plugins/explorer"
	"github.com/lunemq/lunemq/broker/plugins/httpapi"
	"github.com/lunemq/lunemq/broker/plugins/httppub"
	"github.com/lunemq/lunemq/broker/plugins/jwt"
	"github.com/lunemq/lunemq/broker/plugins/ldap"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/plugins/pubsub"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/sink/targets"
	"github.com/lunemq/lunemq/broker/plugins/source"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/broker/plugins/webhook"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/scripting"
	"github.com/lunemq/lunemq/scripting/databases"
	"github.com/lunemq/lunemq/telemetry/graphite"
	"github.com/lunemq/lunemq/telemetry/prometheus"
	"github.com/lunemq/lunemq/telemetry/snmp"
	"github.com/lunemq/lunemq/telemetry/systree"
)

// Program returns lunemq with new instances of the standard plugins. A new plugin needs a line here only if an
// end-to-end test runs it in the test's process; the tests in cmd/lunemq use the list of main.go.
func Program() *broker.Program {
	return cmd.NewProgram(
		acl.Plugin(),
		passwd.Plugin(),
		users.Plugin(),
		scripting.Plugin(databases.All()...),
		webhook.Plugin(),
		jwt.Plugin(),
		ldap.Plugin(),
		ban.Plugin(),
		bridge.Plugin(),
		sink.Plugin(targets.All()...),
		source.Plugin(),
		tenant.Plugin(),
		httppub.Plugin(),
		httpapi.Plugin(),
		dashboard.Plugin(),
		pubsub.Plugin(),
		explain.Plugin(),
		explorer.Plugin(),
		doctor.Plugin(),
		systree.Plugin(),
		graphite.Plugin(),
		prometheus.Plugin(),
		snmp.Plugin(),
	)
}

// root is the module's root, relative to the directory of the package under test.
var root = findRoot()

func findRoot() string {
	dir, err := os.Getwd()
	if err != nil {
		panic(err)
	}
	for up := "."; ; up, dir = filepath.Join(up, ".."), filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return up
		}
		if dir == filepath.Dir(dir) {
			panic("e2etest: no go.mod above the working directory; run the tests inside the source tree")
		}
	}
}

// Path joins elements to the module's root. The result is relative to the directory of the package under test, so it
// is not valid after t.Chdir.
func Path(elem ...string) string { return filepath.Join(root, filepath.Join(elem...)) }
