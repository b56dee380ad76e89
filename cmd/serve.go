package cmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/cmd/internal/systemd"
	"github.com/lunemq/lunemq/conf"
)

// stopGrace is the time for writing files that a stop may take in addition to shutdown_timeout.
const stopGrace = 10 * time.Second

// serve runs the broker until ctx ends.
func serve(ctx context.Context, p process, o options) int {
	res, err := p.load(o)
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq:", err)
		return 1
	}
	if errs, _, err := conf.Report(p.stderr, res.Problems); errs > 0 || err != nil {
		fmt.Fprintf(p.stderr, "lunemq: not started: %d errors in the configuration\n", errs)
		return 1
	}
	manager, err := systemd.New()
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq:", err)
	}
	defer manager.Close()
	b, err := p.program.New(res, broker.Options{Stdout: p.stdout, Stderr: p.stderr, Sockets: manager, TuneGC: true, Exits: p.exit != nil,
		Reloading: func() func(string) {
			manager.Reloading()
			return manager.Ready
		}})
	if err != nil {
		fmt.Fprintln(p.stderr, "lunemq: not started:", err)
		return 1
	}
	ctx, cancel := context.WithCancel(ctx) // also ends when the broker stops by itself
	go func() {
		<-b.Done()
		cancel()
	}()
	timeout := func() time.Duration { return broker.Core(b.Config()).ShutdownTimeout }
	restarts := func() bool { return errors.Is(b.Err(), broker.ErrRestart) }
	defer p.watchShutdown(ctx, timeout, restarts)()
	switch err := b.Start(ctx); {
	case err == nil:
	case restarts():
		return StatusRestart
	case errors.Is(err, broker.ErrClosed) && b.Err() == nil:
		return 0
	default:
		for _, text := range broker.Explain(res, err) {
			fmt.Fprintln(p.stderr, "lunemq: not started:", text)
		}
		return 1
	}
	fmt.Fprintln(p.stdout, strings.Join(append([]string{"ready"}, b.Addresses()...), " "))
	notifyReady(manager, b)
	for ctx.Err() == nil {
		select {
		case <-p.reload:
			_, _ = b.Reload() // it logs an error and raises an alarm
		case <-ctx.Done():
		}
	}
	manager.Stopping(timeout() + stopGrace)
	switch err := b.Close(); {
	case restarts():
		return StatusRestart
	case err != nil || b.Err() != nil: // both are in the log
		return 1
	}
	return 0
}

// notifyReady tells the service manager that the broker is ready, and starts the heartbeat for its watchdog.
func notifyReady(manager *systemd.Manager, b *broker.Broker) {
	for _, address := range manager.Drop() {
		b.Log().Warn("closed an inherited socket: no listener uses its address", "address", address)
	}
	manager.Ready(b.Status())
	if every := manager.Watchdog() / 3; every > 0 {
		go heartbeat(manager, b, every)
	}
}

// heartbeat notifies the service manager's watchdog at intervals while the broker works.
func heartbeat(manager *systemd.Manager, b *broker.Broker, every time.Duration) {
	var h core.Heartbeat
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		if missing := h.Missing(b.Core()); missing == "" {
			manager.Alive()
		} else {
			b.Log().Error("the service manager will kill this process: "+missing, "watchdog", manager.Watchdog())
		}
		select {
		case <-tick.C:
		case <-b.Done(): // from now on the manager limits the time of the stop instead
			return
		}
	}
}
