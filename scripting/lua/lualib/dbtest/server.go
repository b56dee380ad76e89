//go:build integration

package dbtest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Server is a database server of one test. Owned by the test's goroutine.
type Server struct {
	Port     int
	User     string
	Password string
	Database string
	Certs    *Certs // of servers with TLS

	t       *testing.T
	dir     string
	program string
	args    []string
	env     []string
	cmd     *exec.Cmd
	waited  chan error // gets the result of cmd.Wait
	ready   []string   // program that checks whether the server is ready; nil = it is ready when it listens
}

// password is the password of all servers.
const password = "s3cret"

// startTimeout is the time limit for the start of a server.
const startTimeout = 60 * time.Second

// Port returns a free port below the range of ephemeral ports.
func Port(t *testing.T) int {
	t.Helper()
	syscall.ForkLock.RLock() // a new process would keep the listener until its exec, and Start would take that for the server
	defer syscall.ForkLock.RUnlock()
	for range 100 {
		port := 20000 + rand.IntN(12000)
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err == nil {
			_ = l.Close()
			return port
		}
	}
	t.Fatal("dbtest: no port is free")
	return 0
}

// find returns the path of a program, which may be outside of PATH.
func find(t *testing.T, name string, globs ...string) string {
	t.Helper()
	for _, g := range globs {
		if found, _ := filepath.Glob(g); len(found) > 0 {
			return found[len(found)-1]
		}
	}
	p, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("dbtest: %v; install the programs that .ci/packages and .ci/run name", err)
	}
	return p
}

// runAsNobody makes a command run as the user nobody, because some servers refuse to run as root.
func runAsNobody(t *testing.T, cmd *exec.Cmd, dir string) {
	t.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if os.Getuid() != 0 {
		return
	}
	u, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	err = filepath.WalkDir(dir, func(p string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(p, uid, gid))
	})
	if err != nil {
		t.Fatal(err)
	}
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

// setup runs a program that creates the server's files.
func (s *Server) setup(program string, args ...string) {
	s.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = s.dir, s.env
	runAsNobody(s.t, cmd, s.dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("dbtest: %s: %v\n%s", program, err, out)
	}
}

func (s *Server) file(name, text string) string {
	s.t.Helper()
	p := filepath.Join(s.dir, name)
	if err := os.WriteFile(p, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return p
}

// Start starts the server and waits until it is ready. It can be called again after Stop.
func (s *Server) Start() {
	s.t.Helper()
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	s.cmd = exec.Command(s.program, s.args...)
	s.cmd.Dir, s.cmd.Stdout, s.cmd.Stderr = s.dir, log, log
	s.cmd.Env = s.env
	runAsNobody(s.t, s.cmd, s.dir)
	if err := s.cmd.Start(); err != nil {
		s.cmd = nil
		s.t.Fatal(err)
	}
	cmd, waited := s.cmd, make(chan error, 1)
	s.waited = waited
	go func() { waited <- cmd.Wait() }()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for {
		c, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.Port)))
		if err == nil {
			_ = c.Close()
			if s.ready == nil {
				return
			}
			probe := exec.CommandContext(ctx, s.ready[0], s.ready[1:]...)
			probe.Env = s.env
			if err = probe.Run(); err == nil {
				return
			}
		}
		select {
		case err := <-waited:
			waited <- err
			s.fail(fmt.Sprintf("it ended: %v", err))
		case <-time.After(20 * time.Millisecond):
		}
		if ctx.Err() != nil {
			s.fail(err.Error())
		}
	}
}

func (s *Server) fail(why string) {
	s.t.Helper()
	text, _ := os.ReadFile(filepath.Join(s.dir, "log"))
	s.t.Fatalf("dbtest: %s: %s\n%s", s.program, why, text)
}

// Stop kills the server. It may be called repeatedly.
func (s *Server) Stop() {
	if s.cmd == nil {
		return
	}
	s.signal(syscall.SIGKILL)
	<-s.waited
	s.cmd = nil
}

// Freeze suspends the server until Thaw. Its connections stay open.
func (s *Server) Freeze() {
	for _, pid := range s.signal(syscall.SIGSTOP) {
		for !stopped(pid) { // a thread on another processor stops a little later
			runtime.Gosched()
		}
	}
}

// stopped reports whether all threads of a process are suspended or have ended.
func stopped(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, name := range threads {
		text, _ := os.ReadFile(name)
		_, rest, _ := strings.Cut(string(text), ") ")
		if rest != "" && !strings.ContainsAny(rest[:1], "TtZX") {
			return false
		}
	}
	return true
}

// Thaw ends Freeze.
func (s *Server) Thaw() { s.signal(syscall.SIGCONT) }

// signal sends a signal to the server and its descendants, which may be in other process groups. It
// returns their process identifiers.
func (s *Server) signal(sig syscall.Signal) (all []int) {
	all = []int{s.cmd.Process.Pid}
	for i := 0; i < len(all); i++ {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", all[i]))
		for _, l := range lists {
			text, _ := os.ReadFile(l)
			for f := range strings.FieldsSeq(string(text)) {
				if pid, err := strconv.Atoi(f); err == nil {
					all = append(all, pid)
				}
			}
		}
	}
	for _, pid := range all {
		_ = syscall.Kill(pid, sig)
	}
	return all
}

// begin returns a Server that is stopped at the end of the test.
func begin(t *testing.T) *Server {
	t.Helper()
	dir, err := os.MkdirTemp("", "dbtest") // other users cannot access t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := &Server{Port: Port(t), t: t, dir: dir, User: "lunemq", Password: password, Database: "postgres"}
	// At its start, MariaDB deletes all temporary tables in TMPDIR, also those of other servers.
	s.env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "HOME=" + dir, "TMPDIR=" + dir}
	t.Cleanup(s.Stop)
	return s
}

// Postgres starts PostgreSQL.
func Postgres(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.Certs = NewCerts(t, s.dir)
	data := filepath.Join(s.dir, "data")
	s.setup(find(t, "initdb", "/usr/lib/postgresql/*/bin/initdb"), "-D", data, "-U", s.User, "--auth=scram-sha-256", "--pwfile="+s.file("password", s.Password), "--no-sync", "-E", "UTF8")
	s.program = find(t, "postgres", "/usr/lib/postgresql/*/bin/postgres")
	s.args = []string{"-D", data, "-p", strconv.Itoa(s.Port), "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories=", "-c", "fsync=off", "-c", "max_connections=40",
		"-c", "ssl=on", "-c", "ssl_cert_file=" + s.Certs.Cert, "-c", "ssl_key_file=" + s.Certs.Key, "-c", "ssl_ca_file=" + s.Certs.CA}
	s.ready = []string{find(t, "pg_isready", "/usr/lib/postgresql/*/bin/pg_isready"), "-q", "-h", "127.0.0.1", "-p", strconv.Itoa(s.Port)}
	s.Start()
	return s
}

// CockroachDB starts a single node that requires TLS. Its user logs in with the password or with Certs.Cert.
func CockroachDB(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.User, s.Database = "leaf", "vernemq_db" // a client certificate must have the user's name
	s.Certs = NewCerts(t, s.dir)
	for name, path := range map[string]string{"ca.crt": s.Certs.CA, "node.crt": s.Certs.Cert, "node.key": s.Certs.Key} {
		if err := os.Link(path, filepath.Join(s.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"node", "root"} {
		client, cert := issue(t, s.Certs.root, name, false)
		s.file("client."+name+".crt", string(cert))
		s.file("client."+name+".key", string(client.keyPEM(t)))
	}
	// By default it sends usage data and crash reports to its makers, and asks them for updates.
	s.env = append(s.env, "COCKROACH_SKIP_ENABLING_DIAGNOSTIC_REPORTING=true", "COCKROACH_CRASH_REPORTS=")
	s.program = find(t, "cockroach", "/opt/conda-forge-cockroach/bin/cockroach")
	s.args = []string{"start-single-node", "--certs-dir=" + s.dir, "--listen-addr=" + s.Address(), "--http-addr=127.0.0.1:0"}
	s.ready = []string{s.program, "sql", "--certs-dir=" + s.dir, "--host=" + s.Address(), "-e", fmt.Sprintf(
		"CREATE DATABASE IF NOT EXISTS %s; CREATE USER IF NOT EXISTS %s WITH PASSWORD '%s'; GRANT ALL ON DATABASE %[1]s TO %[2]s", s.Database, s.User, s.Password)}
	s.Start()
	return s
}

// MariaDB starts MariaDB.
func MariaDB(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.program = find(t, "mariadbd", "/usr/sbin/mariadbd")
	s.setup(find(t, "mariadb-install-db"), "--no-defaults", "--datadir="+filepath.Join(s.dir, "data"), "--auth-root-authentication-method=normal", "--skip-test-db")
	s.startMySQL()
	return s
}

// MySQL starts Oracle's MySQL.
func MySQL(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.program = find(t, "/opt/conda-forge-mysql/bin/mysqld") // the mysqld in PATH is MariaDB
	small := []string{"--innodb-redo-log-capacity=8M", "--innodb-flush-method=nosync", "--innodb-doublewrite=off", "--skip-log-bin",
		"--performance-schema=off", "--auto-generate-certs=off"}
	s.setup(s.program, append([]string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"), "--initialize-insecure"}, small...)...)
	s.startMySQL(append(small, "--mysqlx=off")...) // the X Protocol would listen on all addresses
	return s
}

// startMySQL starts MySQL or MariaDB with further arguments. The user root has no password at the Unix socket in Dir.
func (s *Server) startMySQL(args ...string) {
	s.t.Helper()
	s.Database = "vernemq_db"
	s.Certs = NewCerts(s.t, s.dir)
	data, socket := filepath.Join(s.dir, "data"), "--socket="+filepath.Join(s.dir, "socket")
	first := s.file("init.sql", fmt.Sprintf("CREATE DATABASE IF NOT EXISTS %s;\nCREATE USER IF NOT EXISTS '%s'@'127.0.0.1' IDENTIFIED BY '%s';\nGRANT ALL ON *.* TO '%s'@'127.0.0.1';\n",
		s.Database, s.User, s.Password, s.User))
	s.args = []string{"--no-defaults", "--datadir=" + data, "--port=" + strconv.Itoa(s.Port), "--bind-address=127.0.0.1", socket,
		"--pid-file=" + filepath.Join(s.dir, "pid"), "--skip-name-resolve", "--init-file=" + first, "--innodb-flush-log-at-trx-commit=2", "--innodb-buffer-pool-size=16M",
		"--ssl-cert=" + s.Certs.Cert, "--ssl-key=" + s.Certs.Key, "--ssl-ca=" + s.Certs.CA}
	s.args = append(s.args, args...)
	s.ready = []string{find(s.t, "mariadb"), "--no-defaults", "-uroot", socket, "-e", "SELECT 1"}
	s.Start()
}

// Redis starts Redis.
func Redis(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.User = ""
	s.program = find(t, "redis-server")
	s.args = []string{"--port", strconv.Itoa(s.Port), "--bind", "127.0.0.1", "--requirepass", s.Password, "--save", "", "--dir", s.dir}
	s.Start()
	return s
}

// Memcached starts memcached.
func Memcached(t *testing.T) *Server {
	t.Helper()
	s := begin(t)
	s.program = find(t, "memcached")
	s.args = []string{"-l", "127.0.0.1", "-p", strconv.Itoa(s.Port), "-U", "0", "-m", "16"}
	s.Start()
	return s
}
