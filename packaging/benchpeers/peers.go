package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/cmd/lunemq-bench/load"
)

// comparison is one run of benchpeers.
type comparison struct {
	runs      int
	quick     bool
	duration  time.Duration
	only      *regexp.Regexp // regular expression for the names of the rows to measure; nil = all
	lunemq    string         // binary
	before    string         // binary of another build of LuneMQ; "" = none
	conf      string
	mosquitto string
	peers     []peer
	bench     string // binary of lunemq-bench
	progress  io.Writer
	folder    string   // of this run, for binaries and data
	faults    []string // rows with lost or duplicate messages, and rows that a peer cannot do
}

// comparePeers runs every row against every peer in turns and prints the table.
func comparePeers(args []string, stdout, stderr io.Writer) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	c := &comparison{progress: stderr}
	f := flag.NewFlagSet("benchpeers", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.IntVar(&c.runs, "runs", 5, "runs of each scenario against each peer; the median is printed")
	f.BoolVar(&c.quick, "quick", false, "one short run with fewer connections, filters and messages")
	f.DurationVar(&c.duration, "duration", time.Second, "how long each run is measured")
	rows := f.String("rows", "", "only scenarios whose name matches this regular `expression`")
	f.StringVar(&c.lunemq, "lunemq", "dist/lunemq", "the broker's `binary`")
	f.StringVar(&c.bench, "bench", "dist/lunemq-bench", "the load generator's `binary`")
	f.StringVar(&c.before, "before", "", "`binary` of another build of LuneMQ, measured beside the first")
	f.StringVar(&c.conf, "conf", "conf/quickstart.conf", "configuration `file` of both")
	f.StringVar(&c.mosquitto, "mosquitto", "mosquitto", "Mosquitto's `binary`")
	names := f.String("peers", "lunemq,mosquitto,mochi,nats,relay", "brokers, separated by commas; lunemq-memory keeps nothing on disk")
	err := f.Parse(args)
	if err != nil {
		return err
	}
	if c.only, err = regexp.Compile(*rows); err != nil {
		return fmt.Errorf("bench: --rows: %w", err)
	}
	if err := c.choose(strings.Split(*names, ",")); err != nil {
		return err
	}
	if c.quick {
		c.runs, c.duration = 1, min(c.duration, 400*time.Millisecond)
	}
	if c.folder, err = os.MkdirTemp("", "lunemq-bench-"); err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	defer os.RemoveAll(c.folder)
	if err := c.build(ctx); err != nil {
		return err
	}
	return c.table(ctx, stdout)
}

// choose sets the peers to compare. The build named by before, if any, becomes the second.
func (c *comparison) choose(names []string) error {
	if c.before != "" {
		names = slices.Insert(names, 1, "before")
	}
	for _, name := range names {
		i := slices.IndexFunc(allPeers(), func(p peer) bool { return p.name == name })
		if i < 0 {
			return fmt.Errorf("bench: unknown peer %q", name)
		}
		c.peers = append(c.peers, allPeers()[i])
	}
	return nil
}

// rowTime limits one run of a row.
const rowTime = 90 * time.Second

// results are the reports of one row by peer.
type results map[string][]load.Report

// row runs a row on all peers and returns their reports.
func (c *comparison) row(ctx context.Context, r row) (results, error) {
	out, cannot := results{}, map[string]bool{}
	for i := range c.runs {
		for _, p := range c.peers {
			if cannot[p.name] || !r.suits(p) {
				continue
			}
			rep, err := c.measure(ctx, p, r)
			if err == nil && rep["sent"] > 0 && rep["delivered"] == 0 {
				err = errors.New("bench: no message was delivered")
			}
			if err != nil && p.foreign && ctx.Err() == nil {
				c.unable(r, p, err)
				delete(out, p.name)
				cannot[p.name] = true
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", r.name, p.column, err)
			}
			if rep.Faults() > 0 {
				c.faults = append(c.faults, fmt.Sprintf("%s, %s, run %d: of %.0f messages %.0f lost, %.0f duplicates, %.0f out of order, %.0f refused",
					r.name, p.column, i+1, rep["sent"], rep["lost"], rep["duplicates"], rep["reordered"], rep["refused"]))
			}
			out[p.name] = append(out[p.name], rep)
		}
	}
	return out, nil
}

// unable records, in one line, that a peer cannot do a row.
func (c *comparison) unable(r row, p peer, err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("not within %v", rowTime)
	}
	text := strings.Join(strings.Fields(err.Error()), " ")
	if i := strings.LastIndex(text, "lunemq-bench: "); i >= 0 { // the message of the lunemq-bench process
		text = text[i+len("lunemq-bench: "):]
	}
	c.faults = append(c.faults, fmt.Sprintf("%s, %s: %.200s", r.name, p.column, text))
}

// command returns the arguments of lunemq-bench for a row, without the broker's address.
func (c *comparison) command(r row) []string {
	words := strings.Fields(r.command)
	if c.quick {
		words = append(words, strings.Fields(r.quick)...)
	}
	if r.tls != "" {
		words = append(words, "--tls", r.tls)
	}
	return append(words, "--duration", c.duration.String())
}

// measure starts the peer, runs the row in a separate process, and stops the peer.
func (c *comparison) measure(ctx context.Context, p peer, r row) (rep load.Report, err error) {
	dir, err := os.MkdirTemp(c.folder, "run-")
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	defer os.RemoveAll(dir)
	addr, servers, err := c.start(ctx, p, r, dir)
	defer func() {
		if stop := stopAll(servers); err == nil {
			err = stop
		}
	}()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, rowTime)
	defer cancel()
	words := append(c.command(r), "--url", addr, "--prefix", "bench", "--json")
	for _, s := range servers {
		words = append(words, "--pid", fmt.Sprint(s.cmd.Process.Pid))
	}
	cmd := exec.CommandContext(ctx, c.bench, words...)
	var output bytes.Buffer
	cmd.Stderr = &output
	text, err := cmd.Output()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(words, " "), err, output.Bytes())
	}
	return rep, json.Unmarshal(text, &rep)
}
