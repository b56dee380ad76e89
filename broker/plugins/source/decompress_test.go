package source

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
)

// limitedPoll returns a function that polls the topic a with a limit of 1 MB.
func limitedPoll(t *testing.T, server *kafkatest.Cluster) func() kgo.Fetches {
	return pollWith(t, server, &fetchMemory{limit: 1 << 20, isTenant: func() bool { return false }})
}

func pollWith(t *testing.T, server *kafkatest.Cluster, memory *fetchMemory) func() kgo.Fetches {
	limiter, err := newFetchLimiter(t.Context(), memory)
	if err != nil {
		t.Fatal(err)
	}
	limiter.backoff = func(int) time.Duration { return time.Hour } // a full fetch is no failure
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		c, err := net.Dial(network, address)
		return limiter.wrap(c), err
	}
	client, err := kgo.NewClient(limiter.options(kgo.Dialer(dial), kgo.MetadataMinAge(250*time.Millisecond), kgo.SeedBrokers(server.Address), kgo.ConsumeTopics("a"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return func() kgo.Fetches {
		ctx, cancel := context.WithTimeout(t.Context(), brokertest.Patience)
		defer cancel()
		for {
			if fetches := client.PollFetches(ctx); fetches.NumRecords() > 0 || len(fetchErrors(fetches)) > 0 {
				return fetches
			}
		}
	}
}

func TestFetchLimiter_DividesAFetchWithoutLoss(t *testing.T) {
	const records = 40
	server := kafkatest.Start(t, 4, "a")
	for i := range records {
		server.Produce("a", strconv.Itoa(i), strings.Repeat("x", 100_000))
	}
	poll, next := limitedPoll(t, server), map[int32]int64{}
	for got := 0; got < records; {
		fetches := poll()
		if len(fetchErrors(fetches)) > 0 || fetches.NumRecords() > 3 {
			t.Fatalf("%d records at once after %d, error %v", fetches.NumRecords(), got, fetches.Err())
		}
		for _, r := range fetches.Records() {
			if r.Offset != next[r.Partition] {
				t.Fatalf("partition %d: got offset %d, want %d", r.Partition, r.Offset, next[r.Partition])
			}
			next[r.Partition]++
			got++
		}
	}
}

func TestFetchLimiter_CountsHeaders(t *testing.T) {
	server := kafkatest.Start(t, 1, "a")
	server.Produce("a", "k", "v", slices.Repeat([]string{"name", "value"}, 50_000)...)
	if err := limitedPoll(t, server)().Err(); !errors.As(err, new(*kgo.ErrDecompressTooLarge)) {
		t.Errorf("got %v", err)
	}
}
