package workqueue

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// rig is a broker with the queue q for jobs/+, in simulated time.
type rig struct {
	*brokertest.Broker
	t         *testing.T
	plugin    *plugin
	publisher *brokertest.Client
}

func start(t *testing.T, o brokertest.Options) *rig {
	r := &rig{t: t, plugin: Plugin().(*plugin)}
	if o.ACL == "" {
		o.ACL = "topic #\ntopic read $queue/#\n"
	}
	o.Network, o.Plugins, o.Set = brokertest.Pipes(), append(o.Plugins, r.plugin), append([]string{"queue.q.topic=jobs/+"}, o.Set...)
	r.Broker = brokertest.Start(t, o)
	r.publisher, _ = r.Connect(packet.Connect{ClientID: "publisher", CleanStart: true})
	return r
}

func simulate(t *testing.T, set string, f func(r *rig)) {
	synctest.Test(t, func(t *testing.T) { f(start(t, brokertest.Options{Set: strings.Fields(set)})) })
}

func (r *rig) publish(payloads string) {
	r.t.Helper()
	for payload := range strings.FieldsSeq(payloads) {
		if code := r.publisher.Publish(packet.Publish{Topic: "jobs/x", Payload: []byte(payload), QoS: 1, PacketID: 1}); code != mqtt.Success {
			r.t.Fatalf("PUBACK has %v", code)
		}
	}
}

func (r *rig) worker(c packet.Connect, qos mqtt.QoS) *brokertest.Client {
	r.t.Helper()
	w, _ := r.Connect(c)
	if codes := w.Subscribe(qos, "$queue/q"); codes[0] != mqtt.ReasonCode(min(qos, 1)) {
		r.t.Fatalf("SUBACK has %v", codes)
	}
	return w
}

func named(id string) packet.Connect { return packet.Connect{ClientID: id, CleanStart: true} }

// receive checks the next jobs of a worker, and that no other follows at once. It does not acknowledge them.
func (r *rig) receive(w *brokertest.Client, payloads string) (jobs []*packet.Publish) {
	r.t.Helper()
	for want := range strings.FieldsSeq(payloads) {
		m := brokertest.Next[*packet.Publish](w)
		if jobs = append(jobs, m); string(m.Payload) != want || m.Topic != "jobs/x" {
			r.t.Fatalf("got %s at %s, want %s of %s", m.Payload, m.Topic, want, payloads)
		}
	}
	synctest.Wait()
	w.Quiet()
	return jobs
}

func ack(w *brokertest.Client, code mqtt.ReasonCode, jobs ...*packet.Publish) {
	for _, m := range jobs {
		w.Send(&packet.Puback{PacketID: m.PacketID, Code: code})
	}
}

// counts are the metrics of the queue and of its spool.
type counts struct{ Subscribers, Waiting, InProgress, Completed, Expired, Failed, Rejected int64 }

func (r *rig) counts(want counts) {
	r.t.Helper()
	timetest.Sleep(100 * time.Millisecond)
	q, s := r.plugin.machineRows()[0], r.plugin.host.Nodes()[0].Spool("queue.q").Stats()
	if got := (counts{q.Subscribers, q.Waiting, q.InProgress, q.Completed, q.Expired, s.Failed, s.Rejected}); got != want {
		r.t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func (r *rig) says(command, want string) {
	r.t.Helper()
	timetest.Sleep(100 * time.Millisecond)
	if got := r.Admin(command); !strings.Contains(got, want) {
		r.t.Errorf("%s lacks %q:\n%s", command, want, got)
	}
}

func TestJobsWaitAndGoToOneSubscriberEach(t *testing.T) {
	simulate(t, "queue.q.prefetch=2", func(r *rig) {
		r.publish("1 2 3 4 5")
		r.counts(counts{Waiting: 5})
		a := r.worker(packet.Connect{Version: mqtt.V311, ClientID: "a"}, 2)
		first := r.receive(a, "1 2")
		b := r.worker(named("b"), 1)
		second := r.receive(b, "3 4")
		r.counts(counts{Subscribers: 2, Waiting: 1, InProgress: 4})
		ack(a, 0, first[1])
		r.receive(a, "5")
		a.Close()
		synctest.Wait() // its jobs return one at a time
		ack(b, 0, second...)
		again := r.receive(b, "1 5")
		if p, _ := packet.DecodeProperties(again[0].Properties); len(p.UserProperties) != 3 || p.UserProperties[2] != (mqtt.UserProperty{Key: "attempt", Value: "2"}) {
			t.Errorf("got %+v", p)
		}
		a, _ = r.Connect(packet.Connect{Version: mqtt.V311, ClientID: "a"}) // its session has the subscription, and no job
		r.publish("6")
		ack(a, 0, r.receive(a, "6")...)
		ack(b, 0, again...)
		r.counts(counts{Subscribers: 2, Completed: 6, Failed: 2})
		r.publish("7 8")
		r.receive(b, "7")
		r.receive(a, "8")
		r.says("queue show", "jobs/+")
		r.says("queue show client-id=nobody", "not found")
		r.says("queue list name=other", "no work queue")
	})
}

func TestQoS0AndExpiry(t *testing.T) {
	simulate(t, "queue.q.prefetch=1", func(r *rig) {
		r.publisher.Publish(packet.Publish{Topic: "jobs/x", Payload: []byte("old"), HasMessageExpiry: true, MessageExpiry: 5})
		r.publish("1 2 3")
		timetest.Sleep(time.Minute)
		r.receive(r.worker(named("w"), 0), "1 2 3")
		r.counts(counts{Subscribers: 1, Completed: 3, Expired: 1})
	})
}

func TestAJobThatKillsWorkersBecomesTheOnlyDeadLetter(t *testing.T) {
	simulate(t, "queue.q.max_attempts=3", func(r *rig) {
		r.publish("poison 1 2")
		for _, want := range []string{"poison 1 2", "poison 1 2", "poison"} {
			w := r.worker(named("w"), 1)
			r.receive(w, want)
			w.Close()
			synctest.Wait()
		}
		w := r.worker(named("w"), 1)
		ack(w, 0, r.receive(w, "1")...)
		ack(w, 0, r.receive(w, "2")...)
		r.counts(counts{Subscribers: 1, Completed: 2, Failed: 7, Rejected: 1})
		r.says("spool list name=queue.q.rejected", `attempt 3 of 3 failed: client "w" disconnected`)
		r.says("spool retry name=queue.q", "1")
		r.receive(w, "poison")
		r.says("spool purge name=queue.q", "1")
		w.Close()
		r.receive(r.worker(named("next"), 1), "")
		r.counts(counts{Subscribers: 1, Completed: 2, Failed: 7, Rejected: 1})
	})
}

func TestRefusedJobsWaitWithoutBlockingOthers(t *testing.T) {
	simulate(t, "queue.q.max_attempts=2 queue.q.prefetch=1", func(r *rig) {
		r.publish("bad good")
		w := r.worker(named("w"), 1)
		ack(w, mqtt.UnspecifiedError, r.receive(w, "bad")...)
		began := time.Now()
		ack(w, 0, r.receive(w, "good")...)
		if ack(w, mqtt.UnspecifiedError, r.receive(w, "bad")...); time.Since(began) != time.Second {
			t.Errorf("offered again after %v", time.Since(began))
		}
		r.says("spool list name=queue.q.rejected", "reason code 0x80")
		r.says("spool purge name=queue.q.rejected", "1")
	})
}

func TestJobsThatASubscriberCannotReceive(t *testing.T) {
	simulate(t, "", func(r *rig) {
		large := strings.Repeat("x", 300)
		small := r.worker(packet.Connect{ClientID: "small", MaximumPacketSize: 200}, 1)
		r.publish(large + " 1")
		ack(small, 0, r.receive(small, "1")...)
		other := r.worker(named("other"), 1)
		ack(other, 0, r.receive(other, large)...)
		other.Close()
		r.counts(counts{Subscribers: 1, Completed: 2})
		r.publish(large)
		timetest.Sleep(10 * time.Second)
		r.says("spool list name=queue.q.rejected", `client "small" cannot receive it`)
	})
}

func TestAStuckJobKeepsNoOtherInTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		open := func() *rig {
			st, err := pebblestore.Open("store", pebblestore.Options{FS: disk})
			if err != nil {
				t.Fatal(err)
			}
			return start(t, brokertest.Options{Store: st, Set: []string{"queue.q.ack_timeout=60", "queue.q.max_bytes=2kB"}})
		}
		r := open()
		r.publish("stuck")
		w := r.worker(named("w"), 1)
		r.receive(w, "stuck")
		for i := range 50 { // more than max_bytes
			r.publish(fmt.Sprint(i))
			ack(w, 0, r.receive(w, fmt.Sprint(i))...)
		}
		r.counts(counts{Subscribers: 1, InProgress: 1, Completed: 50})
		r.Stop()
		r = open()
		w = r.worker(named("w"), 1)
		late := r.receive(w, "stuck")
		<-time.After(70 * time.Second)
		r.receive(w, "")
		r.receive(r.worker(named("other"), 1), "stuck")
		ack(w, 0, late...)
		r.counts(counts{Subscribers: 2, Completed: 1, Failed: 1})
	})
}

// failingHook is an on_deliver hook that fails for the payload "bad" until its retries end, and takes 10 seconds for others.
type failingHook struct{}

func (failingHook) OnDeliver(_ context.Context, d *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	if string(d.Message.Payload) == "bad" {
		<-d.Retry.Done()
		timetest.Sleep(15 * time.Second) // its last request is still in progress
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
	}
	timetest.Sleep(10 * time.Second)
	return hook.Verdict{}, nil
}

// The wait for on_deliver is no attempt of the jobs that are behind a failing one, and ack_timeout runs from the delivery.
func TestJobsSurviveAFailingOnDeliver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Hooks("failing", failingHook{})},
			Set: []string{"plugins.failing=on", "queue.q.ack_timeout=25", "queue.q.max_attempts=1"}})
		r.publish("1 bad 2 3 4 5")
		w, got := r.worker(named("w"), 1), map[string]bool{}
		for began := time.Now(); len(got) < 5 && time.Since(began) < time.Hour; {
			p, _ := w.Receive() // it may time out
			job, ok := p.(*packet.Publish)
			if !ok {
				<-time.After(time.Second)
				continue
			}
			if got[string(job.Payload)] = true; len(got) == 1 {
				<-time.After(20 * time.Second)
			}
			ack(w, 0, job)
		}
		<-time.After(10 * time.Minute)
		if stats := r.plugin.host.Nodes()[0].Spool("queue.q").Stats(); got["bad"] || stats.Rejected != 1 {
			t.Errorf("got %v, and %d dead letters", got, stats.Rejected)
		}
	})
}

func TestJobIsSentOnceAfterASlowOnDeliver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Hooks("failing", failingHook{})},
			Set: []string{"plugins.failing=on", "queue.q.ack_timeout=2", "queue.q.max_attempts=1"}})
		r.publish("1 2 3")
		w, got := r.worker(named("w"), 1), ""
		for began := time.Now(); time.Since(began) < 5*time.Minute; {
			p, _ := w.Receive() // it may time out
			if job, ok := p.(*packet.Publish); ok {
				got += string(job.Payload)
				ack(w, 0, job)
			} else {
				<-time.After(time.Second)
			}
		}
		if got != "123" {
			t.Errorf("got the jobs %q", got)
		}
	})
}

func TestSubscribeErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{ACL: "topic jobs/#\ntopic read $queue/q\ntopic read $queue/secret\n",
			Set: []string{"queue.secret.topic=secret/+", "queue.unlisted.topic=jobs/a", "queue.foreign.topic=jobs/+", "queue.foreign.mountpoint=m"}})
		w, _ := r.Connect(named("w"))
		got := w.Subscribe(1, "$queue/q/jobs/+", "$queue/q/jobs/a", "$queue/none", "$queue/foreign", "$share/g/$queue/q", "$queue/secret", "$queue/unlisted")
		if !slices.Equal(got, []mqtt.ReasonCode{1, 0x8F, 0x8F, 0x8F, 0x8F, 0x87, 0x87}) {
			t.Errorf("got %v", got)
		}
		r.says("explain subscribe client-id=w topic=$queue/none", `no work queue named "none"`)
		r.says("explain subscribe client-id=w topic=$queue/secret", "secret/+")
	})
}

func TestAnACLThatGrantsAllSubscriptionsStillProtectsJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const others = "topic write jobs/#\npattern read $queue/%c\n"
		r := start(t, brokertest.Options{ACL: others + "topic read jobs/#\ntopic read $queue/secret\n",
			Set: []string{"acl.format=mosquitto", "queue.q.max_attempts=1", "queue.secret.topic=secret/+"}})
		w, _ := r.Connect(named("w"))
		if got := w.Subscribe(1, "$queue/q", "$queue/secret"); !slices.Equal(got, []mqtt.ReasonCode{0x87, 0x87}) {
			t.Errorf("got %v", got)
		}
		r.says("explain subscribe client-id=w topic=$queue/secret", "secret/+")
		w = r.worker(named("q"), 1)
		r.publish("1")
		ack(w, 0, r.receive(w, "1")...)

		revoked := filepath.Join(t.TempDir(), "acl")
		if err := os.WriteFile(revoked, []byte(others), 0o600); err != nil {
			t.Fatal(err)
		}
		r.Set("acl.acl_file=" + revoked)
		r.publish("2")
		w.Silent(10 * time.Second)
		r.counts(counts{Waiting: 1, Completed: 1})
		if sessions := r.Admin("session show --topic"); strings.Contains(sessions, "$queue/q") {
			t.Errorf("the subscription stays: %s", sessions)
		}
	})
}

func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{ACL: "topic jobs/#\ntopic write secret/#\ntopic read $queue/q\n", Set: []string{"queue.q.prefetch=1"}})
		r.publish("1 2 3")
		w := r.worker(named("w"), 1)
		held := r.receive(w, "1")
		r.Set("queue.q.prefetch=2")
		ack(w, 0, append(held, r.receive(w, "2")...)...)
		ack(w, 0, r.receive(w, "3")...)
		r.counts(counts{Subscribers: 1, Completed: 3})

		r.Set("queue.q.topic=secret/+")
		r.publisher.Publish(packet.Publish{Topic: "secret/x", QoS: 1, PacketID: 1})
		w.Silent(5 * time.Second)
		r.Set("queue.q.topic=jobs/+")
		r.publish("4")
		r.receive(r.worker(named("next"), 1), "4")
		r.says("spool list name=queue.q.rejected", "does not match")
	})
}

// TestReload_DeadLettersAreFull: jobs that no longer match wait rather than displace each other.
func TestReload_DeadLettersAreFull(t *testing.T) {
	simulate(t, "queue.q.max_bytes=10kB", func(r *rig) {
		jobs := int64(0)
		for ; r.publisher.Publish(packet.Publish{Topic: "jobs/x", QoS: 1, PacketID: 1}) == mqtt.Success; jobs++ {
		}
		r.Set("queue.q.topic=other")
		r.worker(named("w"), 1).Silent(5 * time.Second)
		r.says("spool show", "too full")
		r.Set("queue.q.max_bytes=1MB")
		timetest.Sleep(5 * time.Second)
		if dead := r.Node.Spool("queue.q").DeadLetters().Stats(); dead.Entries != jobs {
			t.Errorf("%d jobs have become %+v", jobs, dead)
		}
	})
}

// TestHungLastAttempt: a worker that never answers one job still gets the repetitions of others.
func TestHungLastAttempt(t *testing.T) {
	simulate(t, "queue.q.max_attempts=2 queue.q.ack_timeout=10s queue.q.retry_delay=1s", func(r *rig) {
		w := r.worker(named("w"), 1)
		for _, job := range []string{"hangs", "next"} {
			r.publish(job)
			ack(w, mqtt.UnspecifiedError, r.receive(w, job)...)
			r.receive(w, job)
			timetest.Sleep(20 * time.Second)
		}
	})
}

// TestExpiryByAnotherClock plays a pool whose clock is ahead.
func TestExpiryByAnotherClock(t *testing.T) {
	simulate(t, "", func(r *rig) {
		r.publisher.Publish(packet.Publish{Topic: "jobs/x", Payload: []byte("1"), QoS: 1, PacketID: 1, HasMessageExpiry: true, MessageExpiry: 60})
		synctest.Wait()
		q := r.plugin.find("q")
		d := q.part(r.Node).dispatcher
		a, err := d.serve(t.Context(), &request{Pool: 7, Definition: q.settings.Load().definition, Take: &take{1, []want{{Subscriber: 99, Room: 1}}}})
		if err == nil {
			_, err = d.serve(t.Context(), &request{Pool: 7, Report: &report{Results: []result{{Number: a.entries[0].Number, Serial: 1, Outcome: expired}}}})
		}
		if err != nil {
			t.Fatal(err)
		}
		r.receive(r.worker(named("w"), 1), "1")
	})
}

// TestLeasesOfOtherNodes plays a pool whose answers are lost, and that then falls silent.
func TestLeasesOfOtherNodes(t *testing.T) {
	simulate(t, "queue.q.max_attempts=1", func(r *rig) {
		r.publish("1 2 3")
		q := r.plugin.find("q")
		d := q.part(r.Node).dispatcher
		call := func(x request) *answer {
			x.Pool, x.Definition = 7, q.settings.Load().definition
			a, err := d.serve(r.t.Context(), &x)
			if err != nil {
				r.t.Fatal(err)
			}
			return a
		}
		synctest.Wait()
		if _, err := d.serve(r.t.Context(), &request{Pool: 7, Definition: "other", Take: &take{1, []want{{Room: 1}}}}); err != errDiffers {
			t.Errorf("got %v", err)
		}
		held := call(request{Take: &take{1, []want{{Room: 1}}}}).entries[0].Number
		call(request{Take: &take{2, []want{{Room: 1}}}}) // lost
		call(request{Take: &take{3, []want{{Room: 1}}}}) // under way
		w := r.worker(named("w"), 1)
		r.receive(w, "")
		call(request{Report: &report{Settled: 2, Held: []uint64{held}}})
		began := time.Now()
		r.receive(w, "2")
		w.Silent(leaseTime - time.Second)
		if r.receive(w, "1 3"); time.Since(began) != leaseTime {
			t.Errorf("the leases ended after %v", time.Since(began))
		}
		call(request{Report: &report{Results: []result{{Number: held, Serial: 1, Outcome: abandoned}}}})
		<-time.After(time.Minute)
		r.counts(counts{Subscribers: 1, InProgress: 3})
	})
}

func TestWorkerGetsOnlyItsShareOfMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{Set: append(brokertest.Passwords(t, "greedy:pw"), "queue.q.prefetch=1000"), Pressure: pressure.NewFixed(0, 16<<20)})
		job := strings.Repeat("x", 100_000) + " "
		r.publish(strings.Repeat(job, 30))
		greedy := r.worker(packet.Connect{ClientID: "greedy", CleanStart: true, HasUsername: true, Username: "greedy", HasPassword: true, Password: []byte("pw")}, 1)
		r.receive(greedy, strings.Repeat(job, 18))
		other := r.worker(named("other"), 1)
		for i := range 30 {
			if other.Take(); i == 11 {
				greedy.Close()
			}
		}
		r.counts(counts{Subscribers: 1, Completed: 30, Failed: 18})
		for _, p := range r.Ledger.Pools() {
			if name := p.Budget().Name; p.Used() != 0 && (name == "feed_messages" || name == "workqueue_leases" || name == "queue.q") {
				t.Errorf("%s: %v", name, p.Charges())
			}
		}
	})
}

func login(user string) packet.Connect {
	return packet.Connect{ClientID: user, CleanStart: true, HasUsername: true, Username: user, HasPassword: true, Password: []byte("pw")}
}

func TestReturnedJobsAreChargedToTheirNextWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{Set: brokertest.Passwords(t, "a:pw", "b:pw")})
		r.publish("1 2")
		for _, user := range []string{"a", "b"} {
			w := r.worker(login(user), 1)
			r.receive(w, "1 2")
			for who := range r.Node.MemoryPool("workqueue_leases", 8).Charges() {
				if who.Identity().Name != user {
					t.Errorf("%v is charged for jobs of %s", who, user)
				}
			}
			w.Close()
			synctest.Wait()
		}
	})
}

func TestLeasesOfOtherQueuesDoNotStopAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 16<<20)})
		leases := r.Node.MemoryPool("workqueue_leases", 8)
		leases.Charge(mqtt.Principal{}, leases.Capacity())
		r.publish("1 2")
		w := r.worker(named("w"), 1)
		ack(w, 0, r.receive(w, "1")...)
		r.receive(w, "2")
	})
}

func TestDropOldestKeepsTheJobsOfAModestUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{Set: append(brokertest.Passwords(t, "greedy:pw"), "queue.q.when_full=drop_oldest", "queue.q.max_bytes=10kB", "queue.q.prefetch=3")})
		r.publish("modest")
		r.publisher, _ = r.Connect(login("greedy"))
		r.publish("finished returned read")
		w := r.worker(named("w"), 1)
		jobs := r.receive(w, "modest finished returned")
		large := strings.Repeat("x", 4000) + " "
		r.publish(strings.Repeat(large, 5))
		synctest.Wait()
		ack(w, 0, jobs[1])
		r.receive(w, large)
		w.Close()
		synctest.Wait()
		w = r.worker(named("w"), 1)
		ack(w, 0, r.receive(w, "modest "+large+large)...)
		r.counts(counts{Subscribers: 1, Completed: 4, Failed: 3})
		if n := r.Node.MemoryPool("workqueue_leases", 8).Used(); n != 0 {
			t.Errorf("%d bytes are still charged", n)
		}
	})
}

func TestPrefixedTopicsMatchTheFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{ACL: "topic jobs/+\ntopic read $queue/q\n"})
		session := packet.Connect{Version: mqtt.V311, ClientID: "w"}
		w, _ := r.Connect(session)
		w.Subscribe(1, "$queue/q/$topic/#")
		for range 2 {
			r.publish("1")
			if got := w.Take().Topic; got != "$queue/q/$topic/jobs/x" {
				t.Errorf("got %s", got)
			}
			w.Quiet()
			w.Close()
			w, _ = r.Connect(session)
		}
		r.counts(counts{Subscribers: 1, Completed: 2})
	})
}

var narrowLogin = packet.Connect{ClientID: "narrow", HasUsername: true, Username: "narrow"}

// withNarrowWorker runs a test in which only the worker "wide" may receive jobs/x. The worker "narrow" is subscribed.
func withNarrowWorker(t *testing.T, f func(r *rig, narrow *brokertest.Client)) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, brokertest.Options{Set: []string{"acl.format=mosquitto", "check_usernames=off"},
			ACL: "pattern #\npattern read $queue/#\nuser narrow\ntopic deny jobs/x\n"})
		f(r, r.worker(narrowLogin, 1))
	})
}

func TestDeniedJobsWaitForAnotherWorker(t *testing.T) {
	withNarrowWorker(t, func(r *rig, narrow *brokertest.Client) {
		r.publish("1 2")
		timetest.Sleep(20 * time.Minute)
		r.receive(narrow, "")
		r.receive(r.worker(named("wide"), 1), "1 2")
	})
}

func TestDeniedJobsDoNotBlockTheQueue(t *testing.T) {
	withNarrowWorker(t, func(r *rig, narrow *brokertest.Client) {
		r.publish(strings.Repeat("x ", maxReturned+500))
		r.publisher.Publish(packet.Publish{Topic: "jobs/y", QoS: 1})
		synctest.Wait()
		narrow.Close() // as a worker that runs now and then
		timetest.Sleep(denyDelay + time.Second)
		narrow = r.worker(narrowLogin, 1)
		if m := brokertest.Next[*packet.Publish](narrow); m.Topic != "jobs/y" {
			t.Errorf("got %s", m.Topic)
		}
		r.says("spool list name=queue.q.rejected", "no permission")
	})
}

// TestSkippedJobReturnsAfterAnotherDeadline: the retry of a job is not forgotten while another worker has that job.
func TestSkippedJobReturnsAfterAnotherDeadline(t *testing.T) {
	simulate(t, "queue.q.max_attempts=2 queue.q.retry_delay=10s", func(r *rig) {
		small := r.worker(packet.Connect{ClientID: "small", MaximumPacketSize: 200}, 1)
		r.publish("first")
		ack(small, mqtt.UnspecifiedError, r.receive(small, "first")...)
		timetest.Sleep(8 * time.Second)
		large := strings.Repeat("x", 300)
		r.publish(large)
		timetest.Sleep(time.Second)
		other := r.worker(packet.Connect{ClientID: "other", ReceiveMaximum: 1}, 1)
		r.receive(other, large)
		ack(small, 0, r.receive(small, "first")...)
		timetest.Sleep(time.Second)
		other.Close()
		timetest.Sleep(time.Minute)
		r.says("spool list name=queue.q.rejected", `client "small" cannot receive it`)
	})
}
