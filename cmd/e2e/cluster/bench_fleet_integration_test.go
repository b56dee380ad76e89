//go:build integration

package cluster

import (
	"flag"
	"fmt"
	"net"
	"os/exec"
	"slices"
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
	benchProfiles = flag.String("bench-profiles", "", "directory for a CPU profile of node 2 from each part of TestBenchClusterFleet")
)

// TestBenchClusterFleet prints what a fleet of devices costs three nodes with three replicas. `make bench-cluster` runs it.
func TestBenchClusterFleet(t *testing.T) {
	builds := []string{e2etest.Binary(t, "lunemq")}
	if *benchBefore != "" {
		builds = append(builds, *benchBefore)
	}
	var rows []string
	results := [2]map[string][]float64{{}, {}}
	for range *benchRounds {
		for i, build := range builds {
			t.Run(fmt.Sprint("build", i), func(t *testing.T) {
				f := &fleet{Cluster: e2etest.NewCluster(t), profiled: i == 0 && *benchProfiles != "", report: func(row string, value float64) {
					if results[i][row] = append(results[i][row], value); !slices.Contains(rows, row) {
						rows = append(rows, row)
					}
				}}
				f.run(build)
			})
		}
	}
	fmt.Println("| work | this build | before | ratio |\n|---|--:|--:|--:|")
	for _, row := range rows {
		of := func(build int) float64 { return median(results[build][row], func(v float64) float64 { return v }) }
		if len(results[1][row]) > 0 {
			fmt.Printf("| %s | %.1f | %.1f | %.2f |\n", row, of(0), of(1), of(0)/of(1))
		} else {
			fmt.Printf("| %s | %.1f | | |\n", row, of(0))
		}
	}
}

// fleet is one round of TestBenchClusterFleet with one build.
type fleet struct {
	*e2etest.Cluster
	profiled bool
	report   func(row string, value float64)
}

func (f *fleet) run(build string) {
	const devices, newClients, stormClients = 1000, 3000, 6000
	f.Replicas, f.Set = 3, []string{"log.console.level=warning"}
	f.Prepare = func(_ int, cmd *exec.Cmd) { cmd.Path = build }
	f.Start(1, 2, 3)
	f.AwaitReplicated()

	cpu := f.measure("clean", func() { f.each(10_000, 50, func(i int) error { return f.connectClean(1+i%3, i) }) })
	f.report("new clean client, CPU µs", cpu/10_000)
	cpu = f.measure("persistent", func() {
		f.each(newClients, 50, func(i int) error {
			c, err := f.subscribe(1+i%3, i)
			if err != nil {
				return err
			}
			return c.Close()
		})
	})
	f.report("new persistent client, CPU µs", cpu/newClients)
	f.telemetry(devices)
	f.storm(newClients, stormClients)
}

// measure returns the CPU time of all nodes during work, in µs.
func (f *fleet) measure(name string, work func()) float64 {
	used := func() (sum time.Duration) {
		for _, d := range f.Nodes {
			if d != nil {
				sum += processCPU(f.T, d.Cmd.Process.Pid)
			}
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

func (f *fleet) connectClean(node, i int) error {
	nc, err := net.Dial("tcp", f.Nodes[node].Ready["tcp.default"])
	if err != nil {
		return err
	}
	defer nc.Close()
	ack, err := client.New(nc, mqtt.V5).Connect(&packet.Connect{ClientID: fmt.Sprint("clean", i), CleanStart: true})
	if err == nil && ack.Code.IsError() {
		err = fmt.Errorf("refused: %v", ack.Code)
	}
	return err
}

// subscribe connects a persistent client, and subscribes it to a topic of its own.
func (f *fleet) subscribe(node, i int) (*client.Conn, error) {
	c, _, err := dialPersistent(f.T.Context(), f.Nodes[node].Ready["tcp.default"], i)
	if err == nil {
		err = c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: fmt.Sprint("commands/", i), QoS: 1}}})
	}
	if err == nil {
		_, err = c.Receive()
	}
	return c, err
}

// telemetry has devices on all nodes send two QoS 1 messages a second each to one persistent subscriber.
func (f *fleet) telemetry(devices int) {
	const messages, interval = 8, 500 * time.Millisecond
	conns := make([]*client.Conn, devices)
	f.each(devices, 50, func(i int) (err error) {
		conns[i], err = f.subscribe(1+i%3, i)
		return err
	})
	backend := dialBench(f.T, f.Nodes[2].Ready["tcp.default"], "backend", false).subscribe("telemetry/#")
	waits := make([]time.Duration, devices*messages)
	cpu := f.measure("telemetry", func() {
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
	f.each(devices, 50, func(i int) error { return conns[i].Close() })
	slices.Sort(waits)
	f.report("message of a device, CPU µs", cpu/float64(len(waits)))
	f.report("its PUBACK, p99 ms", waits[len(waits)*99/100].Seconds()*1000)
}

// storm kills a node, whose clients reconnect to the two others. They have the numbers from first on.
func (f *fleet) storm(first, clients int) {
	conns := make([]*client.Conn, clients)
	f.each(clients, 500, func(i int) (err error) {
		conns[i], err = f.subscribe(1, first+i)
		return err
	})
	f.AwaitReplicated()
	began := time.Now()
	f.Kill(1)
	f.measure("storm", func() {
		f.each(clients, 500, func(i int) error {
			_ = conns[i].Close()
			c, ack, err := dialPersistent(f.T.Context(), f.Nodes[2+i%2].Ready["tcp.default"], first+i)
			if conns[i] = c; err == nil && !ack.SessionPresent {
				return fmt.Errorf("got %+v", ack)
			}
			return err
		})
		f.report("reconnect storm, s", time.Since(began).Seconds())
	})
	f.each(clients, 50, func(i int) error { return conns[i].Close() })
}
