package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/health"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
)

const (
	// batchSize is the most records between two commits of offsets, and so the most that a crash repeats.
	batchSize = 1000
	// sessionTimeout is how long Kafka keeps the partitions of a member that has crashed.
	sessionTimeout = 10 * time.Second
	// checkInterval is how often a member checks its topics.
	checkInterval = 5 * time.Second
	// patience is how long a member keeps its partitions while the broker refuses messages. Other nodes may take them then.
	patience = 30 * time.Second
	// stopGrace is how long a member may take to commit and to leave after it was told to stop.
	stopGrace = 2 * time.Second
)

// member is the part of a source that runs for one node. Safe for concurrent use.
type member struct {
	source  *source
	host    *broker.Host
	node    *broker.Node
	status  *health.Status
	turns   *fair.Slots     // see fetchMemory
	retried *spool.Consumer // dead letters after spool retry
}

// run works until ctx ends.
func (m *member) run(ctx context.Context) {
	m.retried = m.node.Spool(m.source.spoolName()).NewConsumer(spool.ConsumerConfig{Mountpoint: m.source.settings.Mountpoint})
	m.status.Set(m.node.Name(), "starting", "")
	defer m.status.Set(m.node.Name(), "", "")
	var retrying sync.WaitGroup
	defer retrying.Wait()
	retrying.Go(func() {
		for m.retried.Wait(ctx) == nil {
			m.retried.Drain(ctx, m.republish)
		}
	})
	m.retried.Retry(ctx, func() error {
		err := m.consume(ctx)
		if ctx.Err() != nil {
			return nil
		}
		return m.down(err)
	})
}

// down records a failure, and returns it without secrets.
func (m *member) down(err error) error {
	text := m.source.server.Redact(err.Error())
	m.status.Set(m.node.Name(), "down", text)
	return errors.New(text)
}

func (s *source) explain(err error) error {
	return kafka.Explain(s.server, strings.Join(s.topics, ","), err)
}

// findTopics checks the connection, the login and the topics. A poll would wait for them without an error.
func (s *source) findTopics(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	for _, name := range s.topics {
		if err := kafka.FindTopic(ctx, client, name); err != nil {
			return kafka.Explain(s.server, name, err)
		}
	}
	return nil
}

// consume is one membership in the group. It returns only with an error; the next one begins at the committed offsets.
func (m *member) consume(ctx context.Context) error {
	s := m.source
	lasting, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { retry.Sleep(lasting, stopGrace); end() })()
	joined := make(chan struct{})
	join := sync.OnceFunc(func() { close(joined) })
	memory := &fetchMemory{pool: m.pool(), mountpoint: s.settings.Mountpoint, limit: int64(m.maxBatchBytes()), turns: m.turns,
		isTenant: func() bool { return m.host.Tenants().Of(s.settings.Mountpoint) != nil }}
	defer memory.close()
	limiter, err := newFetchLimiter(ctx, memory)
	if err != nil {
		return err
	}
	client, err := kafka.NewWrappedClient(s.server, limiter.wrap, limiter.options(kgo.WithContext(lasting), kgo.ConsumerGroup(s.group), kgo.ConsumeTopics(s.topics...),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.SessionTimeout(sessionTimeout), kgo.RequestRetries(3),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxBytes(1<<20),
		kgo.DisableFetchSessions(), // so that each partition is the first of a fetch in turn
		kgo.FetchMaxWait(time.Second), kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { join() }))...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	var checked time.Time
	for ctx.Err() == nil {
		if time.Since(checked) >= checkInterval {
			if err := s.findTopics(ctx, client); err != nil {
				return err
			}
			checked = time.Now()
		}
		poll, cancel := context.WithTimeout(ctx, time.Second)
		fetches := client.PollRecords(poll, m.batchSize())
		cancel()
		memory.polled()
		if err := m.deliver(ctx, lasting, client, fetches.Records()); err != nil {
			return err
		}
		memory.finish(fetches.NumRecords())
		for _, e := range fetchErrors(fetches) {
			if large, is := errors.AsType[*kgo.ErrDecompressTooLarge](e.Err); is {
				return fmt.Errorf("a batch in partition %d of %s needs more than %d bytes after decompression; raise memory_limit, or skip it by setting the group's offset to %d",
					large.Partition, large.Topic, m.maxBatchBytes(), large.NextOffset)
			}
			if !errors.Is(e.Err, context.DeadlineExceeded) {
				return s.explain(e.Err)
			}
		}
		client.AllowRebalance()
		if memory.starved.Load() && fetches.NumRecords() == 0 && memory.full() {
			m.status.Set(m.node.Name(), "down", "other sources of the tenant hold its memory for records; see their errors, or raise memory_limit")
			continue
		}
		select {
		case <-joined:
			m.status.Set(m.node.Name(), "up", "")
		default:
		}
	}
	return ctx.Err()
}

func (m *member) pool() *ledger.Pool { return m.node.MemoryPool("source_records", 16) }

// maxBatchBytes returns the size that one of Kafka's record batches may have after decompression.
func (m *member) maxBatchBytes() int {
	const least, most = 16 << 20, 1 << 30
	return int(min(max(cmp.Or(m.pool().Capacity(), most), least), most))
}

// batchSize keeps a batch so short that the rate limit of a tenant does not hold up a rebalance.
func (m *member) batchSize() int {
	if rate := int(m.host.Tenants().Of(m.source.settings.Mountpoint).Limits().MessageRate); rate > 0 {
		return min(rate, batchSize)
	}
	return batchSize
}

// deliver publishes records or stores them as dead letters, and then commits their offsets. lasting outlives ctx.
func (m *member) deliver(ctx, lasting context.Context, client *kgo.Client, records []*kgo.Record) error {
	hold := m.pool().Hold(ledger.Mountpoint(m.source.settings.Mountpoint))
	defer hold.Close()
	entries, size := make([]spool.Entry, len(records)), int64(0)
	for i, r := range records {
		entries[i] = m.source.convert(r)
		size += int64(entries[i].Message.Size())
	}
	hold.Charge(size)
	var backoff retry.Backoff
	for began := time.Now(); len(records) > 0; {
		n, refusal := m.publish(ctx, entries)
		if err := m.reject(ctx, entries[:n]); err != nil {
			return err
		}
		if n > 0 {
			if err := client.CommitRecords(lasting, records[:n]...); err != nil {
				return m.source.explain(err)
			}
			records, entries = records[n:], entries[n:]
			backoff.Reset()
		}
		if refusal == nil {
			break
		}
		refusal = fmt.Errorf("the broker does not accept the next message, which stays in Kafka: %w", refusal)
		if time.Since(began) > patience || !retry.Sleep(ctx, backoff.Next(50*time.Millisecond, time.Second)) {
			return refusal
		}
		if n == 0 {
			m.retried.Fail(m.down(refusal).Error())
		}
	}
	return nil
}

// reject stores the entries that have a Reason as dead letters, a megabyte at a time.
func (m *member) reject(ctx context.Context, entries []spool.Entry) error {
	dead := slices.DeleteFunc(slices.Clone(entries), func(e spool.Entry) bool { return e.Reason == "" })
	for len(dead) > 0 {
		n := 1
		for room := 1 << 20; n < len(dead) && dead[n].Message.Size() <= room; n++ {
			room -= dead[n].Message.Size()
		}
		if err := m.insist(ctx, func() error { return m.retried.Spool().Reject(dead[:n]) }); err != nil {
			return err
		}
		dead = dead[n:]
	}
	return nil
}

// insist stores dead letters. It does not give up, because starting over would repeat the messages around them each time.
func (m *member) insist(ctx context.Context, store func() error) (err error) {
	m.retried.Retry(ctx, func() error {
		if err = store(); err != nil {
			err = m.down(fmt.Errorf("dead letters cannot be stored: %w", err))
		}
		return err
	})
	return err
}

// republish is the spool.Handler for dead letters that are retried.
func (m *member) republish(ctx context.Context, batch []spool.Entry, reject func(spool.Entry, string)) error {
	entries := slices.Clone(batch)
	for i := range entries {
		entries[i].Reason = ""
	}
	n, err := m.publish(ctx, entries)
	for i, e := range entries[:n] {
		if e.Reason != "" {
			reject(batch[i], e.Reason)
		} else {
			m.retried.Ack(batch[i]) // also if a later one fails
		}
	}
	return err
}

// publish publishes entries in order, and waits for the broker's commit. It sets Reason in those that can never be
// published. It returns the number of entries at the beginning that are finished, and the error of the next one.
func (m *member) publish(ctx context.Context, entries []spool.Entry) (finished int, err error) {
	var committed sync.WaitGroup
	results := make([]error, len(entries))
	for i := range entries {
		e := &entries[i]
		message, err := m.source.address(e.Message)
		if err != nil {
			e.Reason = cmp.Or(e.Reason, err.Error())
		}
		if e.Reason != "" {
			continue
		}
		committed.Add(1)
		err = m.send(ctx, message, func(err error) { results[i] = err; committed.Done() })
		if err == nil {
			continue
		}
		committed.Done()
		if refusal, ok := errors.AsType[*conn.Refusal](err); !ok || refusal.Cause == conn.Unavailable && !refusal.Fanout {
			results[i] = err
			break
		}
		e.Reason = err.Error()
	}
	committed.Wait()
	for i, err := range results {
		if err != nil {
			return i, err
		}
		m.count(entries[i].Reason)
	}
	return len(entries), nil
}

// send is Node.Publish within the rate of the tenant.
func (m *member) send(ctx context.Context, message *mqtt.Message, done func(error)) error {
	account := m.host.Tenants().Of(message.Mountpoint)
	if wait := account.Wait(time.Now()); wait > 0 {
		account.Throttled.Add(1)
		retry.Sleep(ctx, wait)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	account.Pace(time.Now())
	return m.node.Publish(ctx, message, done)
}

// count records a message that was published, or the reason of a dead letter.
func (m *member) count(reason string) {
	var results health.Results
	results.Add(reason)
	m.status.Count(m.node.Name(), results)
}
