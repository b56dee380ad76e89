package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// server is a broker that was started for one run of a row.
type server struct {
	cmd *exec.Cmd
	log string // file with the broker's standard error
}

// startStopTimeout limits how long a broker may take to start or to stop.
const startStopTimeout = 15 * time.Second

// launch starts a broker in a process group of its own, with as many open files as the system
// allows, and returns when it accepts connections at addr.
func launch(ctx context.Context, dir, addr string, words ...string) (*server, error) {
	if _, err := exec.LookPath(words[0]); err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	s := &server{log: filepath.Join(dir, "log")}
	f, err := os.Create(s.log)
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	defer f.Close()
	s.cmd = exec.Command("sh", append([]string{"-c", `ulimit -n "$(ulimit -Hn)"; exec "$@"`, "sh"}, words...)...)
	s.cmd.Stderr = f
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := s.cmd.Start(); err != nil {
		return nil, fmt.Errorf("bench: %s: %w", words[0], err)
	}
	for end := time.Now().Add(startStopTimeout); ; time.Sleep(5 * time.Millisecond) {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			return s, c.Close()
		}
		if ctx.Err() != nil || time.Now().After(end) {
			_ = s.cmd.Process.Kill()
			_ = s.cmd.Wait()
			return nil, s.failed(err)
		}
	}
}

// stop stops the broker, and kills it after startStopTimeout.
func (s *server) stop() error {
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	late := time.AfterFunc(startStopTimeout, func() { _ = s.cmd.Process.Kill() })
	err := s.cmd.Wait()
	if !late.Stop() {
		return s.failed(fmt.Errorf("no end within %v", startStopTimeout))
	}
	if s.cmd.ProcessState.ExitCode() > 0 {
		return s.failed(err)
	}
	return nil
}

// failed returns an error with the end of the broker's log.
func (s *server) failed(err error) error {
	text, _ := os.ReadFile(s.log)
	return fmt.Errorf("bench: %s: %w\n%s", s.cmd.Args[4], err, text[max(0, len(text)-1000):])
}

// freePorts finds n addresses with free ports, below those that the system assigns by itself.
func freePorts(n int) (addrs []string, err error) {
	for port := 20_000 + os.Getpid()%10_000; port < 32_768; port++ {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		_ = ln.Close()
		addrs = append(addrs, addr)
		if len(addrs) == n {
			return addrs, nil
		}
	}
	return nil, errors.New("bench: no free port below 32768")
}
