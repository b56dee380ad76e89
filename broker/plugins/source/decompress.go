package source

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchLimiter bounds the memory of a fetch after decompression. The client only bounds each of its batches, and not the records that
// it makes of them. Safe for concurrent use.
type fetchLimiter struct {
	inner  kgo.Decompressor
	memory *fetchMemory
	wait   func() bool  // memory.awaitTurn for maxWait
	limit  int64        // bytes for one batch; a fetch ends with the batch that exceeds a quarter of this
	used   atomic.Int64 // since the last response of any server

	cut     atomic.Bool                      // a fetch has ended with errFetchFull since the last call of pause
	backoff func(failures int) time.Duration // the default of the client
}

// errFetchFull ends a partition's part of a fetch. A poll returns it with the records before it, and the client fetches the remaining batches
// again. It must not wrap a retriable error of Kafka: the client would discard those records and still move past them.
var errFetchFull = errors.New("the fetch has used its memory")

// fetchErrors returns the errors of a poll, except for errFetchFull.
func fetchErrors(fetches kgo.Fetches) []kgo.FetchError {
	return slices.DeleteFunc(fetches.Errors(), func(e kgo.FetchError) bool { return errors.Is(e.Err, errFetchFull) })
}

// newFetchLimiter returns a limiter that waits for its turns until ctx ends.
func newFetchLimiter(ctx context.Context, memory *fetchMemory) (*fetchLimiter, error) {
	idle, err := kgo.NewClient(kgo.MaxDecompressBatchBytes(int(memory.limit)), kgo.DisableClientMetrics()) // nothing else makes a bounded decompressor
	if err != nil {
		return nil, err
	}
	defer idle.Close()
	wait := func() bool {
		ctx, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		return memory.awaitTurn(ctx)
	}
	return &fetchLimiter{inner: idle.OptValue(kgo.WithDecompressor).(kgo.Decompressor), memory: memory, wait: wait, limit: memory.limit,
		backoff: idle.OptValue(kgo.RetryBackoffFn).(func(int) time.Duration)}, nil
}

// options returns the options that make a client use the limiter, followed by more.
func (l *fetchLimiter) options(more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.WithDecompressor(l), kgo.WithHooks(l, l.memory), kgo.RetryBackoffFn(l.pause)}, more...)
}

// pause returns the time until the client's next attempt. The client takes errFetchFull for a failure, and would skip the partitions
// that got no turn for up to five seconds.
func (l *fetchLimiter) pause(failures int) time.Duration {
	if l.cut.Swap(false) {
		return 0
	}
	return l.backoff(failures)
}

// smallFetch is the size of a response, in bytes, that needs a turn only if it is compressed. Its records take up to forty times as much.
const smallFetch = 32 << 10

// maxWait is how long a fetch waits for its turn before it is repeated. A rebalance waits for it, and keeps the member from freeing memory.
const maxWait = 3 * time.Second

// wrap is the function for kafka.NewWrappedClient.
func (l *fetchLimiter) wrap(c net.Conn) net.Conn { return &fetchConn{Conn: c, limiter: l} }

// fetchConn holds back the end of a large response to a fetch until it may be decoded. No hook of the client can refuse uncompressed records.
// The client writes whole requests, and has a connection to each server with one fetch at a time and nothing else.
//
// Spec: Apache Kafka protocol guide, "Common Request and Response Structure".
type fetchConn struct {
	net.Conn
	limiter *fetchLimiter
	fetched atomic.Bool // the next input is the size of the response to a fetch
	left    int64       // unread bytes of a large one
}

// Write implements net.Conn.
func (c *fetchConn) Write(p []byte) (int, error) {
	c.fetched.Store(len(p) >= 6 && kmsg.Key(binary.BigEndian.Uint16(p[4:])) == kmsg.Fetch)
	return c.Conn.Write(p)
}

// Read implements net.Conn.
func (c *fetchConn) Read(p []byte) (int, error) {
	if c.fetched.Swap(false) {
		n, err := io.ReadFull(c.Conn, p[:4])
		if size := int64(binary.BigEndian.Uint32(p)); err == nil && size > smallFetch {
			c.left = size
		}
		return n, err
	}
	n, err := c.Conn.Read(p)
	if c.left > 0 {
		c.left -= int64(n)
		if c.left <= 0 && !c.limiter.wait() {
			c.limiter.cut.Store(true)
			return 0, errFetchFull
		}
	}
	return n, err
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (l *fetchLimiter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		l.used.Store(0)
		l.memory.beginFetch()
	}
}

// Decompress implements kgo.Decompressor.
func (l *fetchLimiter) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if l.used.Load() > l.limit/4 || !l.memory.hasTurn() && !l.wait() {
		l.used.Store(l.limit) // the other partitions do not wait again
		l.cut.Store(true)
		return nil, errFetchFull
	}
	records, err := l.inner.Decompress(src, codec)
	if err != nil {
		return nil, err
	}
	overhead := decodedBytes(records)
	if overhead > 3*l.limit { // room for a megabyte of the smallest records
		return nil, kgo.ErrMaxDecompress
	}
	l.used.Add(int64(len(records)) + overhead)
	return records, nil
}

// The memory of the client's structures for a record and for a header, in bytes.
const recordBytes, headerBytes = 256, 80

// decodedBytes returns about the memory of the structures for the records of a batch, up to the first malformed one.
//
// Spec: Apache Kafka documentation, "Message Format", Record.
func decodedBytes(records []byte) (bytes int64) {
	for {
		r, rest := cutBytes(records)
		if len(r) == 0 {
			return bytes
		}
		records = rest
		_, r = cutVarint(r[1:]) // attributes and timestamp
		_, r = cutVarint(r)     // offset
		_, r = cutBytes(r)      // key
		_, r = cutBytes(r)      // value
		headers, r := cutVarint(r)
		bytes += recordBytes + headerBytes*max(0, min(headers, int64(len(r))))
	}
}

// cutVarint splits off a number. Both results are zero if there is none.
func cutVarint(p []byte) (v int64, rest []byte) {
	v, n := binary.Varint(p)
	if n <= 0 {
		return 0, nil
	}
	return v, p[n:]
}

// cutBytes splits off a field that begins with its length.
func cutBytes(p []byte) (field, rest []byte) {
	n, p := cutVarint(p)
	n = max(0, min(n, int64(len(p))))
	return p[:n], p[n:]
}
