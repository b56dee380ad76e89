package explorer

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// rig is a broker with the plugin.
type rig struct {
	*brokertest.Broker
	t        testing.TB
	plugin   *plugin
	commands *admin.Registry
}

func start(t testing.TB) *rig {
	r := &rig{t: t, plugin: new(plugin), commands: admin.NewRegistry()}
	r.Broker = brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, 1<<30), Plugins: []broker.Plugin{r.plugin}})
	if err := r.commands.Add(r.Commands()...); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rig) table(line string) admin.Table {
	r.t.Helper()
	call, err := r.commands.Parse(strings.Fields(line))
	if err != nil {
		r.t.Fatal(err)
	}
	result, err := r.commands.Execute(context.Background(), call)
	if err != nil {
		r.t.Fatal(err)
	}
	return result.(admin.Table)
}

// check compares some columns of a command's rows, which are separated by "; ", and returns the note.
func (r *rig) check(line, columns, want string) (note string) {
	r.t.Helper()
	t := r.table(line)
	var rows []string
	for _, row := range t.Rows {
		var cells []string
		for name := range strings.FieldsSeq(columns) {
			cells = append(cells, fmt.Sprint(row[slices.Index(t.Columns, name)]))
		}
		rows = append(rows, strings.Join(cells, " "))
	}
	if got := strings.Join(rows, "; "); got != want {
		r.t.Errorf("%s: %s\n got %s\nwant %s", line, columns, got, want)
	}
	return t.Note
}

func (r *rig) publish(topic, payload string) {
	r.Inject(&mqtt.Message{Topic: topic, Payload: []byte(payload)})
}

func (r *rig) retain(topic, payload string) {
	r.Router.Retained().Put(&mqtt.Message{Topic: topic, Payload: []byte(payload), Retain: true})
}

func (r *rig) sampler() *sampler {
	r.plugin.mu.Lock()
	defer r.plugin.mu.Unlock()
	return r.plugin.samplers[""]
}

func TestTree_RetainedAndLiveTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t)
		r.retain("a/kept", "1")
		r.retain("a/raw", "\xff\x00")
		r.retain("b", strings.Repeat("€", 39)+"x€")
		r.check("topic tree", "topic children retained rate bytes", "a true 2 <nil> <nil>; b false 1 <nil> 121")
		r.check("topic tree prefix=b", "payload encoding", strings.Repeat("€", 39)+"x text")
		for range 4 {
			r.publish("a/live/x", "secret")
			r.publish("a/live/x", "secret")
			r.publish("a/kept", "2")
			r.publish("/lead", "3")
			r.Inject(&mqtt.Message{Mountpoint: "tenant", Topic: "a/foreign", Payload: []byte("4")})
			<-time.After(time.Second)
		}
		r.check("topic tree", "topic rate messages estimated", " 1 4 false; a 3 12 false; b 0 0 false")
		r.check("topic tree prefix=a/", "topic children rate byte_rate payload encoding",
			"a/kept false 1 1 1 text; a/live true 2 12 <nil> <nil>; a/raw false 0 0 ff00 hex")
		r.check("topic tree prefix=a/live/", "topic payload", "a/live/x <nil>")
		r.check("topic values prefix=a/live/", "topic payload live", "a/live/x secret true")
		r.check("topic tree prefix=/", "topic", "/lead")
		if note := r.check("topic tree prefix=a/ --limit=1 --after=a/kept", "topic", "a/live"); !strings.Contains(note, "--after=a/live ") {
			t.Error(note)
		}
		<-time.After(11 * time.Second)
		r.check("topic tree prefix=a/l", "topic rate messages", "a/live 0 8")

		for line, want := range map[string]string{"topic tree prefix=a/#": "leave out wildcards", "topic tree --limit=1001": "maximum of 1000",
			"topic tree prefix=a/ --after=b": "not a topic of this level", "topic show topic=a/+": "wildcard"} {
			if got := r.Admin(line); !strings.Contains(got, want) {
				t.Errorf("%s: %s", line, got)
			}
		}
	})
}

func TestCommands_LivePayloadsNeedMgmt(t *testing.T) {
	for _, c := range start(t).Commands() {
		if live := c.Path == "topic values" || c.Path == "topic messages"; strings.HasPrefix(c.Path, "topic ") && c.Secret != live {
			t.Errorf("%s: Secret is %v", c.Path, c.Secret)
		}
	}
}

func TestSampling_OnlyWhileAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t)
		if r.sampler() != nil {
			t.Fatal("it samples from the start")
		}
		for range 5 {
			r.table("topic tree")
			<-time.After(lease - time.Second)
		}
		s := r.sampler()
		<-time.After(2 * time.Second)
		r.publish("a", "1")
		if s == nil || r.sampler() != nil || len(s.buffer) > 0 {
			t.Fatalf("before the end of the lease: %p, after it: %p", s, r.sampler())
		}
		pool := r.Node.MemoryPool("explorer", 16)
		if pool.Used() != 0 {
			t.Errorf("%d bytes are still charged", pool.Used())
		}
		pool.Charge(mqtt.Principal{}, pool.Capacity())
		r.retain("kept", "1")
		if note := r.check("topic tree", "topic rate", "kept <nil>"); !strings.Contains(note, "Traffic is not measured") {
			t.Error(note)
		}
	})
}

// Two topics take turns, which would hide one of them from a sampler that takes every second message.
func TestSampling_EstimatesHighRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t)
		r.table("topic show topic=odd")
		s := r.sampler()
		<-time.After(period / 2)
		for range 8 {
			for range 25_000 {
				s.observe(time.Now(), "odd", nil)
				s.observe(time.Now(), "even", nil)
			}
			s.bufferMu.Lock()
			if n := len(s.buffer); n > 2*budget {
				t.Errorf("%d samples in one period", n)
			}
			s.bufferMu.Unlock()
			<-time.After(period)
		}
		got := r.table("topic tree")
		for _, row := range got.Rows {
			if rate := row[4].(float64); math.Abs(rate-50_000) > 5000 || row[6] != true {
				t.Errorf("%v", row)
			}
		}
		if len(got.Rows) != 2 || !strings.Contains(got.Note, "1 in 16 messages") {
			t.Errorf("%v", got)
		}
		r.check("topic show topic=odd", "rate messages", "50000 200000")
		<-time.After(12 * time.Second)
		if note := r.check("topic tree", "estimated", "false; false"); note != "" {
			t.Error(note)
		}
	})
}

// With more topics than the tree holds, the rates of the level above and of the rows that are listed stay exact.
func TestSampling_FullTree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t)
		r.retain("flat/kept", "1")
		r.table("topic tree")
		s, n := r.sampler(), 0
		<-time.After(period / 2)
		second := func() {
			for range 4000 {
				n++
				s.observe(time.Now(), fmt.Sprint("flat/", n), nil)
			}
			r.publish("flat/kept", "2")
			r.publish("flat/wanted", "3")
			<-time.After(time.Second)
		}
		for range 3 {
			for range 4000 {
				n++
				s.observe(time.Now(), fmt.Sprint("flat/", n), nil)
			}
			<-time.After(time.Second)
		}
		second()
		r.check("topic tree prefix=flat/k", "topic rate", "flat/kept <nil>")
		if note := r.check("topic tree prefix=flat/w", "topic", ""); !strings.Contains(note, "are not listed") {
			t.Error(note)
		}
		for range 11 {
			second()
		}
		r.check("topic tree prefix=flat/w", "topic rate", "flat/wanted 1")
		r.check("topic tree prefix=flat/k", "topic rate", "flat/kept 1")
		r.check("topic tree", "topic rate", "flat 4002")
		for range 20 {
			r.table("topic tree prefix=flat/ --limit=1000")
			second()
			s.mu.Lock()
			if s.tree.size > maxNodes+reserve {
				t.Errorf("%d nodes", s.tree.size)
			}
			s.mu.Unlock()
		}
		deep := strings.Repeat("d/", maxDepth)
		r.retain(deep+"x", "1")
		r.publish(deep+"x", "1")
		r.check("topic tree prefix="+deep, "retained rate", "1 <nil>")
	})
}

func TestMessages_KeepsTheLastOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t)
		r.table("topic tree")
		r.publish("t", "before")
		r.check("topic messages topic=t", "number payload", "0 before")
		for i := range 100 {
			r.publish("t", fmt.Sprint(i+1))
		}
		r.check("topic messages topic=t --limit=2", "number payload", "9 9; 100 100")
		r.retain("t", `{"a":1}`)
		r.check("topic show topic=t", "messages payload encoding bytes qos", `100 {"a":1} text 7 0`)
		for i := range 2 * maxFollowed {
			r.table(fmt.Sprint("topic show topic=", i))
		}
		if n := len(*r.sampler().followed.Load()); n != maxFollowed {
			t.Errorf("%d topics are followed", n)
		}
	})
}

// BenchmarkTree lists levels of a million retained topics.
func BenchmarkTree(b *testing.B) {
	for shape, x := range map[string]struct {
		name     func(i int) string
		prefixes []string
	}{
		"flat": {func(i int) string { return fmt.Sprintf("t/%06d", i) }, []string{"", "t/", "t/9999"}},
		"wide": {func(i int) string { return fmt.Sprintf("t/%03d/%03d", i/1000, i%1000) }, []string{"t/"}},
		"deep": {func(i int) string { return strings.Join(strings.Split(fmt.Sprintf("t%06d", i), ""), "/") }, []string{"t/", "t/1/2/3/4/"}},
	} {
		b.Run(shape, func(b *testing.B) {
			r := start(b)
			for i := range 1_000_000 {
				r.retain(x.name(i), "1")
			}
			for _, prefix := range x.prefixes {
				b.Run("prefix="+prefix, func(b *testing.B) {
					for b.Loop() {
						r.table("topic tree prefix=" + prefix)
					}
				})
			}
		})
	}
}

// BenchmarkObserve measures what a publisher pays for each message while the explorer is open.
func BenchmarkObserve(b *testing.B) {
	r := start(b)
	r.table("topic tree")
	s, payload, now := r.sampler(), make([]byte, 100), time.Now()
	for b.Loop() {
		s.observe(now, "plant/line-1/sensor-7", payload)
	}
}
