//go:build integration

package guides

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// commandLimit bounds one command. Some compile Go programs.
const commandLimit = 5 * time.Minute

// prelude makes kill wait until the processes are gone, as they are by the time a person has typed the next command.
const prelude = `set -m
kill() {
	local target pids=()
	for target; do
		case $target in
		%*) pids+=($(jobs -p "$target")) ;;
		[1-9]*) pids+=("$target") ;;
		-9 | -15 | -KILL | -TERM | -INT) ;;
		*) builtin kill "$@"; return ;;
		esac
	done
	builtin kill "$@" || return
	for target in "${pids[@]}"; do
		while [ -e "/proc/$target" ]; do sleep 0.05; done
	done
}
`

// shell is one bash process, so that variables, the working directory and jobs last from one command to the next.
type shell struct {
	t        *testing.T
	scratch  string // holds the text and the output of each command
	input    io.Writer
	results  *os.File // a line for each command: its exit status, and the process ID of the last background job
	commands int
}

// process is a command that the shell has started.
type process struct {
	command string
	status  int
	pid     int    // of a background job; also its process group
	log     string // the file with its standard output and standard error
}

func startShell(t *testing.T, dir string) *shell {
	t.Helper()
	s := &shell{t: t, scratch: tempDir(t)}
	results, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	cmd := exec.Command("bash", "--norc")
	cmd.Dir, cmd.Stdout, cmd.SysProcAttr = dir, w, &syscall.SysProcAttr{Setsid: true}
	// The lock for heavy jobs is in TMPDIR, and make integration holds the usual one. QUICK shortens make bench-peers.
	cmd.Env = append(os.Environ(), "TMPDIR="+s.scratch, "SNMP_PERSISTENT_DIR="+s.scratch, "QUICK=1",
		"PATH=/opt/conda-forge-rust/bin:"+os.Getenv("PATH")) // .ci/run installs Rust with its target for WebAssembly there
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = exec.Command("pkill", "-KILL", "--session", strconv.Itoa(cmd.Process.Pid)).Run()
		_ = cmd.Wait()
		_ = results.Close()
	})
	s.input, s.results = input, results
	s.run(prelude)
	return s
}

// run runs a command. It returns at once if the command ends in &.
func (s *shell) run(command string) *process {
	s.t.Helper()
	s.commands++
	file := filepath.Join(s.scratch, strconv.Itoa(s.commands))
	p := &process{command: command, log: file + ".log"}
	err := os.WriteFile(file, []byte(command+"\n"), 0o644)
	if err == nil {
		_, err = fmt.Fprintf(s.input, "source %s >>%s 2>&1 </dev/null; echo $? ${!:-0}\n", file, p.log)
	}
	if err == nil {
		err = s.results.SetReadDeadline(time.Now().Add(commandLimit))
	}
	if err == nil {
		_, err = fmt.Fscanln(bufio.NewReader(s.results), &p.status, &p.pid)
	}
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", command, err, p.output())
	}
	return p
}

func (p *process) output() string {
	out, _ := os.ReadFile(p.log) // the shell may not have created it yet
	return string(out)
}

func (p *process) running() bool { return syscall.Kill(p.pid, 0) == nil }

var (
	socketOwner      = regexp.MustCompile(`pid=(\d+)`)
	segmentsReceived = regexp.MustCompile(`data_segs_in:([2-9]|\d\d)`)
)

// sockets reports whether a background job listens on a port, and whether it has a connection on which it has
// received two answers. For an MQTT subscriber those are CONNACK and SUBACK.
func (p *process) sockets() (listens, subscribed bool) {
	group, _ := syscall.Getpgid(p.pid)
	out, _ := exec.Command("ss", "--tcp", "--udp", "--all", "--numeric", "--processes", "--info", "--oneline").Output()
	for line := range strings.Lines(string(out)) {
		m := socketOwner.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		pid, _ := strconv.Atoi(m[1])
		if g, err := syscall.Getpgid(pid); err == nil && g == group {
			listens = listens || strings.Contains(line, "LISTEN") || strings.Contains(line, "UNCONN")
			subscribed = subscribed || segmentsReceived.MatchString(line)
		}
	}
	return listens, subscribed
}

// splitCommands splits a script into commands. A command continues until bash accepts its syntax, so that it can
// have a here-document, a loop or a quoted line break.
func splitCommands(script string) (commands []string) {
	command := ""
	for line := range strings.Lines(script) {
		if trimmed := strings.TrimSpace(line); command == "" && (trimmed == "" || trimmed[0] == '#') {
			continue
		}
		if command += line; strings.HasSuffix(line, "\\\n") {
			continue
		}
		if out, _ := exec.Command("bash", "-n", "-c", command).CombinedOutput(); len(out) == 0 {
			commands, command = append(commands, strings.TrimSpace(command)), ""
		}
	}
	if command != "" {
		commands = append(commands, command) // running it reports the syntax error
	}
	return commands
}

// poll calls done until it reports true or the limit has passed, and returns its last result.
func poll(limit time.Duration, done func() bool) bool {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(limit); !done(); <-tick.C {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
