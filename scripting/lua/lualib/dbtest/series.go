//go:build integration

package dbtest

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// Address returns HOST:PORT.
func (s *Server) Address() string { return fmt.Sprint("127.0.0.1:", s.Port) }

// Dir returns the folder with the server's files.
func (s *Server) Dir() string { return s.dir }

// Restart kills the server, and starts it with further arguments.
func (s *Server) Restart(args ...string) {
	s.Stop()
	s.args = append(s.args, args...)
	s.Start()
}

// Shutdown is like Stop, but sends a signal that lets the server save its data.
func (s *Server) Shutdown(sig syscall.Signal) {
	if err := s.cmd.Process.Signal(sig); err != nil {
		s.t.Fatal(err)
	}
	defer timetest.KillLater(s.cmd.Process)()
	<-s.waited
	s.cmd = nil
}

// InfluxDB starts InfluxDB 1 without databases. It requires a login, and its first request must create the user.
func InfluxDB(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.program = find(t, "influxd")
	s.args = []string{"-config", s.file("influxdb.conf", fmt.Sprintf(`bind-address = "127.0.0.1:%d"
[meta]
dir = "%[2]s/meta"
[data]
dir = "%[2]s/data"
wal-dir = "%[2]s/wal"
[monitor]
store-enabled = false
[http]
bind-address = %q
auth-enabled = true
`, Port(t), s.dir, s.Address()))}
	s.Start()
	return s
}

// VictoriaMetrics starts VictoriaMetrics with a retention of ten days and without a login.
func VictoriaMetrics(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.program = find(t, "victoria-metrics")
	s.args = []string{"-storageDataPath", filepath.Join(s.dir, "data"), "-httpListenAddr", s.Address(), "-retentionPeriod", "10d", "-memory.allowedBytes", "64MB"}
	s.Start()
	return s
}

// Carbon starts carbon-cache. It keeps a point per second for an hour, in the folder whisper below Dir.
func Carbon(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.file("storage-schemas.conf", "[all]\npattern = .*\nretentions = 1s:1h\n")
	s.program = find(t, "carbon-cache")
	s.args = []string{"--config", s.file("carbon.conf", fmt.Sprintf(`[cache]
STORAGE_DIR = %[1]s
LOCAL_DATA_DIR = %[1]s/whisper
CONF_DIR = %[1]s
LOG_DIR = %[1]s
PID_DIR = %[1]s
USER =
ENABLE_TAGS = False
TAG_HASH_FILENAMES = False
MAX_CREATES_PER_MINUTE = inf
MAX_UPDATES_PER_SECOND = inf
CARBON_METRIC_INTERVAL = 0
LINE_RECEIVER_INTERFACE = 127.0.0.1
LINE_RECEIVER_PORT = %d
PICKLE_RECEIVER_PORT = 0
CACHE_QUERY_INTERFACE = 127.0.0.1
CACHE_QUERY_PORT = %d
`, s.dir, s.Port, Port(t))), "--nodaemon", "start"}
	s.Start()
	return s
}
