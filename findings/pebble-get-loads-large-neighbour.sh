#!/usr/bin/env bash
# Pebble v2.1.7: a point read can load the value of the next key, whatever its size.
#
# Expected: with blocks of 4 kB and Bloom filters on all levels, Get of a one-byte value loads a few kB, and Get of a missing key no data.
# Seen: both load the 64 kB value of the following key into the block cache. A block below BlockSizeThreshold (90 %) takes the next
# value in any case, and Get ignores the filters of the last level. A threshold of 1 helps only the key that exists.
# LuneMQ sets that threshold, and avoids such reads for tenants (broker/store/pebblestore/sharing.go).
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
export GOFLAGS='-mod=mod -trimpath' CGO_ENABLED=0 GOWORK=off
go mod init finding 2>/dev/null
go get github.com/cockroachdb/pebble/v2@v2.1.7 2>/dev/null

cat >main.go <<'END'
package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func loadsNeighbour(threshold int, key string) bool {
	o := &pebble.Options{FS: vfs.NewMem(), CacheSize: 64 << 20, FormatMajorVersion: pebble.FormatColumnarBlocks}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy, o.Levels[i].BlockSizeThreshold = bloom.FilterPolicy(10), threshold
	}
	db, err := pebble.Open("db", o)
	if err == nil {
		err = errors.Join(db.Set([]byte("a"), []byte("x"), nil), db.Set([]byte("z"), make([]byte, 64<<10), nil),
			db.Compact(context.Background(), []byte("a"), []byte("zz"), false))
	}
	if err != nil {
		panic(err)
	}
	defer db.Close()
	before := db.Metrics().BlockCache.Size
	if _, value, err := db.Get([]byte(key)); err == nil {
		value.Close()
	}
	return db.Metrics().BlockCache.Size-before > 64<<10
}

func main() {
	for _, threshold := range []int{90, 1} {
		fmt.Println("threshold", threshold, "small key:", loadsNeighbour(threshold, "a"), "missing key:", loadsNeighbour(threshold, "m"))
	}
}
END

go run . >output 2>errors || { cat errors; exit 1; }
diff -u - output <<'END'
threshold 90 small key: true missing key: true
threshold 1 small key: false missing key: true
END
cat output
