#!/usr/bin/env bash
# franz-go v1.22.6: if a custom Decompressor fails with one of Kafka's retriable errors, the consumer skips the earlier batches of that fetch.
#
# Expected: as in v1.22.5, a poll returns the records that were decoded before the error, and the rest is fetched again.
# Seen: with three batches in one fetch and one such error for the second, no poll returns offset 0 or any error. The client hides a partition
# that has a retriable error, with its records, but keeps the offset behind them. With any other error, all records arrive.
# LuneMQ's Kafka source ends a fetch with an error of its own (errFetchFull in broker/plugins/source/decompress.go).
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
export GOFLAGS='-mod=mod -trimpath' CGO_ENABLED=0 GOWORK=off
go mod init finding 2>/dev/null
go get github.com/twmb/franz-go/pkg/kfake@v0.0.0-20260918054303-01f206a7e32c github.com/twmb/franz-go/pkg/kmsg@v1.15.3 2>/dev/null

cat >main.go <<'END'
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// failsOnce returns its error for the second batch.
type failsOnce struct {
	calls int
	err   error
}

func (d *failsOnce) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.calls++; d.calls == 2 {
		return nil, d.err
	}
	return kgo.DefaultDecompressor().Decompress(src, codec)
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	server := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t")))
	seeds := kgo.SeedBrokers(server.ListenAddrs()...)
	producer := must(kgo.NewClient(seeds))
	for range 3 {
		must(producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 1000)}).First())
	}
	for _, err := range []error{kerr.OffsetNotAvailable, errors.New("later")} {
		consumer := must(kgo.NewClient(seeds, kgo.ConsumeTopics("t"), kgo.WithDecompressor(&failsOnce{err: err})))
		var offsets []int64
		reported := 0
		for last := int64(0); last < 2 && ctx.Err() == nil; {
			fetches := consumer.PollFetches(ctx)
			reported += len(fetches.Errors())
			for _, r := range fetches.Records() {
				offsets, last = append(offsets, r.Offset), r.Offset
			}
		}
		consumer.Close()
		fmt.Println("retriable:", kerr.IsRetriable(err), "offsets:", offsets, "errors:", reported)
	}
}
END

for version in v1.22.5 v1.22.6; do
  go get github.com/twmb/franz-go@$version 2>/dev/null
  echo $version >>output
  go run . >>output 2>errors || { cat errors; exit 1; }
done
diff -u - output <<'END'
v1.22.5
retriable: true offsets: [0 1 2] errors: 0
retriable: false offsets: [0 1 2] errors: 0
v1.22.6
retriable: true offsets: [1 2] errors: 0
retriable: false offsets: [0 1 2] errors: 1
END
cat output
