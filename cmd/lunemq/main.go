// Command lunemq runs the MQTT broker. Further commands check the configuration, edit password files and restore
// backups; "lunemq help" lists them.
package main

import (
	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/broker/plugins/ban"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/plugins/dashboard"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/plugins/doctor"
	"github.com/lunemq/lunemq/broker/plugins/events"
	"github.com/lunemq/lunemq/broker/plugins/explain"
	"github.com/lunemq/lunemq/broker/plugins/explorer"
	"github.com/lunemq/lunemq/broker/plugins/httpapi"
	"github.com/lunemq/lunemq/broker/plugins/httppub"
	"github.com/lunemq/lunemq/broker/plugins/jwt"
	"github.com/lunemq/lunemq/broker/plugins/ldap"
	"github.com/lunemq/lunemq/broker/plugins/oidc"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/plugins/presence"
	"github.com/lunemq/lunemq/broker/plugins/probe"
	"github.com/lunemq/lunemq/broker/plugins/pubsub"
	"github.com/lunemq/lunemq/broker/plugins/rewrite"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/sink/targets"
	"github.com/lunemq/lunemq/broker/plugins/source"
	"github.com/lunemq/lunemq/broker/plugins/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/plugins/timestamp"
	"github.com/lunemq/lunemq/broker/plugins/topicmetric"
	"github.com/lunemq/lunemq/broker/plugins/tracing"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/broker/plugins/webhook"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/scripting"
	"github.com/lunemq/lunemq/scripting/databases"
	"github.com/lunemq/lunemq/telemetry/graphite"
	"github.com/lunemq/lunemq/telemetry/prometheus"
	"github.com/lunemq/lunemq/telemetry/snmp"
	"github.com/lunemq/lunemq/telemetry/systree"
)

// plugins returns the features of this program. docs/guides/plugins.md shows how to add one.
func plugins() []broker.Plugin {
	return []broker.Plugin{
		acl.Plugin(),
		passwd.Plugin(),
		topicmetric.Plugin(),
		rewrite.Plugin(),
		timestamp.Plugin(),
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
		delayed.Plugin(),
		workqueue.Plugin(),
		sparkplug.Plugin(),
		stream.Plugin(),
		events.Plugin(),
		presence.Plugin(),
		probe.Plugin(),
		httppub.Plugin(),
		httpapi.Plugin(),
		dashboard.Plugin(),
		oidc.Plugin(),
		pubsub.Plugin(),
		explain.Plugin(),
		explorer.Plugin(),
		doctor.Plugin(),
		systree.Plugin(),
		graphite.Plugin(),
		prometheus.Plugin(),
		snmp.Plugin(),
		tracing.Plugin(),
	}
}

func main() { cmd.Main(plugins()...) }
