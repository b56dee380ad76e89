package targets

import (
	"github.com/lunemq/lunemq/broker/plugins/sink/graphite"
	"github.com/lunemq/lunemq/broker/plugins/sink/httpjson"
	"github.com/lunemq/lunemq/broker/plugins/sink/influx"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka"
	"github.com/lunemq/lunemq/broker/plugins/sink/mysql"
	"github.com/lunemq/lunemq/broker/plugins/sink/postgres"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// All returns the drivers for PostgreSQL, MySQL, Kafka, the line protocol, Graphite and JSON over HTTP.
func All() []target.Driver {
	return []target.Driver{postgres.Driver(), mysql.Driver(), kafka.Driver(), influx.Driver(), graphite.Driver(), httpjson.Driver()}
}
