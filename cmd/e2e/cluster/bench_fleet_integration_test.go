//go:build integration

package cluster

import (
	"flag"
	"fmt"
	"math"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	benchBefore   = flag.String("bench-before", "", "another lunemq, with which TestBenchClusterFleet compares this one")
	benchParts    = flag.String("bench-parts", "pairs,storm,after,nine,single,nats", "the optional parts of TestBenchClusterFleet")
	benchProfiles = flag.String("bench-profiles", "", "directory for a CPU profile of node 2 from each part of TestBenchClusterFleet")
)

// TestBenchClusterFleet prints what a fleet of devices costs three nodes with three replicas. `make bench-cluster` runs it.
func TestBenchClusterFleet(t *testing.T) {
	const this, before, nats = 0, 1, 2
	var rows []string
	results := [...]map[string][]float64{this: {}, before: {}, nats: {}}
	run := func(column int, work func(f *fleet)) {
		t.Run(fmt.Sprint("column", column), func(t *testing.T) {
			work(&fleet{Cluster: e2etest.NewCluster(t), profiled: column == this && *benchProfiles != "", report: func(row string, value float64) {
				results[column][row] = append(results[column][row], value)
				if !slices.Contains(rows, row) {
					rows = append(rows, row)
				}
			}})
		})
	}
	for range *benchRounds {
		for column, build := range []string{this: e2etest.Binary(t, "lunemq"), before: *benchBefore} {
			if build != "" {
				run(column, func(f *fleet) { f.run(build) })
			}
			if build != "" && hasPart("nine") {
				run(column, func(f *fleet) {
					f.start(build, 9)
					f.report("new clean client with nine nodes, CPU µs", f.cleanClients("nine", 10_000))
				})
			}
		}
		if hasPart("single") {
			run(this, (*fleet).single)
		}
		if hasPart("nats") {
			run(nats, func(f *fleet) {
				f.addresses, f.pids = startNATSCluster(f.T)
				f.version = mqtt.V311
				f.connects(newClients)
			})
		}
	}
	fmt.Println("| work | this build | before | ratio | NATS |\n|---|--:|--:|--:|--:|")
	for _, row := range rows {
		of := func(column int) float64 {
			if len(results[column][row]) == 0 {
				return math.NaN()
			}
			return median(results[column][row], func(v float64) float64 { return v })
		}
		line := fmt.Sprintf("| %s | %.1f | %.1f | %.2f | %.1f |", row, of(this), of(before), of(this)/of(before), of(nats))
		fmt.Println(strings.ReplaceAll(line, "NaN ", ""))
	}
}

func hasPart(name string) bool { return slices.Contains(strings.Split(*benchParts, ","), name) }

const devices, newClients, stormClients = 1000, 3000, 6000

// fleet is one round of TestBenchClusterFleet with one build.
type fleet struct {
	*e2etest.Cluster
	profiled bool
	report   func(row string, value float64)

	version mqtt.Version
	// Of the brokers that run:
	addresses []string
	pids      []int
}

func (f *fleet) start(build string, nodes int) {
	f.Replicas, f.Set, f.version = 3, []string{"log.console.level=warning"}, mqtt.V5
	f.Prepare = func(_ int, cmd *exec.Cmd) { cmd.Path = build }
	f.Start(1, 2, 3)
	for i := 4; i <= nodes; i++ {
		f.Start(i)
	}
	f.AwaitReplicated()
	for _, d := range f.Nodes[1 : nodes+1] {
		f.addresses, f.pids = append(f.addresses, d.Ready["tcp.default"]), append(f.pids, d.Cmd.Process.Pid)
	}
}

// address spreads clients over the brokers.
func (f *fleet) address(i int) string { return f.addresses[i%len(f.addresses)] }

func (f *fleet) run(build string) {
	f.start(build, 3)
	f.connects(10_000)
	f.messages()
	if hasPart("pairs") {
		f.pairs()
	}
	if hasPart("storm") {
		f.storm(newClients, stormClients)
	}
}

// single reports what new clients cost a standalone broker, which no cluster can undercut.
func (f *fleet) single() {
	d := e2etest.StartProcess(f.T, f.T.TempDir(), "log.console.level=warning")
	f.addresses, f.pids, f.version, f.profiled = []string{d.Ready["tcp.default"]}, []int{d.Cmd.Process.Pid}, mqtt.V5, false
	report := f.report
	f.report = func(row string, value float64) { report("standalone: "+row, value) }
	f.connects(10_000)
}

// connects reports the rows about new clients.
func (f *fleet) connects(cleanClients int) {
	f.report("new clean client, CPU µs", f.cleanClients("clean", cleanClients))
	cpu := f.measure("persistent", func() {
		f.each(newClients, 50, func(i int) error {
			c, err := f.subscribe(f.address(i), i)
			if err != nil {
				return err
			}
			return c.Close()
		})
	})
	f.report("new persistent client, CPU µs", cpu/newClients)
}

// messages reports the rows about devices that stay connected.
func (f *fleet) messages() {
	conns := make([]*client.Conn, devices)
	f.each(devices, 50, func(i int) (err error) {
		conns[i], err = f.subscribe(f.address(i), i)
		return err
	})
	cpu, p99 := f.telemetry("telemetry", conns)
	f.each(devices, 50, func(i int) error { return conns[i].Close() })
	f.report("message of a device, CPU µs", cpu)
	f.report("its PUBACK, p99 ms", p99.Seconds()*1000)
}

// cleanClients returns the CPU time for each, in µs.
func (f *fleet) cleanClients(name string, count int) float64 {
	return f.measure(name, func() { f.each(count, 50, f.connectClean) }) / float64(count)
}

// pairs has ten publishers at one node saturate persistent subscribers at another.
func (f *fleet) pairs() {
	r := runBench(f.Cluster, fmt.Sprint("--qos 1 --durable --duration 3s --pid ", f.pids[0]), 3, 2)
	f.report("message of a saturated pair, CPU µs", r.CPU)
}

// measure returns the CPU time of all nodes during work, in µs.
func (f *fleet) measure(name string, work func()) float64 {
	used := func() (sum time.Duration) {
		for _, pid := range f.pids {
			sum += processCPU(f.T, pid)
		}
		return sum
	}
	var profile sync.WaitGroup
	defer profile.Wait()
	if f.profiled {
		profile.Go(func() {
			if out, err := f.Admin(2, "debug", "profile", "cpu", "--seconds=4", "--file="+*benchProfiles+"/"+name+".pprof"); err != nil {
				f.T.Log(out)
			}
		})
	}
	before := used()
	work()
	return float64((used() - before).Microseconds())
}

// each calls do with the numbers below count, so many at a time.
func (f *fleet) each(count, parallel int, do func(i int) error) {
	var all sync.WaitGroup
	var next atomic.Int64
	for range parallel {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < count && !f.T.Failed(); i = int(next.Add(1)) - 1 {
				if err := do(i); err != nil {
					f.T.Errorf("client %d: %v", i, err)
				}
			}
		})
	}
	if all.Wait(); f.T.Failed() {
		f.T.FailNow()
	}
}

func (f *fleet) connectClean(i int) error {
	nc, err := net.Dial("tcp", f.address(i))
	if err != nil {
		return err
	}
	defer nc.Close()
	ack, err := client.New(nc, f.version).Connect(&packet.Connect{ClientID: fmt.Sprint("clean", i), CleanStart: true})
	if err == nil && ack.Code.IsError() {
		err = fmt.Errorf("refused: %v", ack.Code)
	}
	return err
}

// subscribe connects a persistent client, and subscribes it to a topic of its own.
func (f *fleet) subscribe(address string, i int) (*client.Conn, error) {
	c, _, err := dialVersion(f.T.Context(), address, f.version, i)
	if err == nil {
		err = c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: fmt.Sprint("commands/", i), QoS: 1}}})
	}
	if err == nil {
		_, err = c.Receive()
	}
	return c, err
}

// telemetry has devices on all nodes send two QoS 1 messages a second each to one persistent subscriber.
// It returns the CPU time for a message in µs, and the 99th percentile of the time until PUBACK.
func (f *fleet) telemetry(name string, conns []*client.Conn) (float64, time.Duration) {
	const messages, interval = 20, 500 * time.Millisecond
	backend := dialBench(f.T, f.addresses[len(f.addresses)-2], "backend", false).subscribe("telemetry/#")
	waits := make([]time.Duration, devices*messages)
	cpu := f.measure(name, func() {
		var reading sync.WaitGroup
		reading.Go(func() { backend.take(len(waits)).flush() })
		defer reading.Wait()
		began := time.Now()
		f.each(devices, devices, func(i int) (err error) {
			for k := 0; k < messages && err == nil; k++ {
				<-time.After(time.Until(began.Add(interval * time.Duration(k*devices+i) / time.Duration(devices))))
				sent := time.Now()
				if err = conns[i].Send(&packet.Publish{Topic: fmt.Sprint("telemetry/", i), QoS: 1, PacketID: 1, Payload: make([]byte, 128)}); err == nil {
					_, err = conns[i].Receive()
				}
				waits[k*devices+i] = time.Since(sent)
			}
			return err
		})
	})
	slices.Sort(waits)
	return cpu / float64(len(waits)), waits[len(waits)*99/100]
}

// storm kills a node, whose clients reconnect to the two others. They have the numbers from first on.
func (f *fleet) storm(first, clients int) {
	conns := make([]*client.Conn, clients)
	f.each(clients, 500, func(i int) (err error) {
		conns[i], err = f.subscribe(f.address(0), first+i)
		return err
	})
	f.AwaitReplicated()
	began := time.Now()
	f.Kill(1)
	f.addresses, f.pids = f.addresses[1:], f.pids[1:]
	var served sync.Once
	cpu := f.measure("storm", func() {
		f.each(clients, 500, func(i int) error {
			_ = conns[i].Close()
			c, ack, err := dialPersistent(f.T.Context(), f.address(i), first+i)
			served.Do(func() { f.report("first CONNACK of a storm, s", time.Since(began).Seconds()) })
			if conns[i] = c; err == nil && !ack.SessionPresent {
				return fmt.Errorf("got %+v", ack)
			}
			return err
		})
		f.report("reconnect storm, s", time.Since(began).Seconds())
	})
	f.report("client in that storm, CPU µs", cpu/float64(clients))
	if hasPart("after") {
		<-time.After(time.Minute)
		cpu, _ := f.telemetry("after", conns[:devices])
		f.report("message of a device a minute later, CPU µs", cpu)
	}
	f.each(clients, 50, func(i int) error { return conns[i].Close() })
}
