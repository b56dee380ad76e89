#!/usr/bin/env bash
# Pebble v2.1.7: large values that were replaced by small ones keep their disk space, while deleted ones do not.
#
# Expected: an idle database frees the space in both cases, because nothing can read the old values.
# Seen: with 96 values of 1 MB in the last level, deletions start compactions that free most of it. One-byte replacements start none, so
# 96 MB stay for 96 bytes of data until Compact is called. Below level 0, only tombstones are weighted by what they hide.
# LuneMQ compacts its store by how much of the free disk space it has used up (broker/store/pebblestore/compact.go).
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
	"crypto/rand"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func run(name string, change func(db *pebble.DB, key []byte) error) {
	db, err := pebble.Open("db", &pebble.Options{FS: vfs.NewMem(), FormatMajorVersion: pebble.FormatColumnarBlocks,
		L0CompactionThreshold: 1, LBaseMaxBytes: 16 << 20}) // so that the changes leave level 0 at once
	must(err)
	defer db.Close()
	megabytes := func() int64 { return db.Metrics().Total().TablesSize >> 20 }
	compact := func() { must(db.Compact(context.Background(), []byte{0}, []byte{255}, false)) }
	value := make([]byte, 1<<20)
	for i := range byte(96) {
		rand.Read(value)
		must(db.Set([]byte{i}, value, nil))
	}
	compact()
	for i := range byte(96) {
		must(change(db, []byte{i}))
	}
	must(db.Flush())
	for began := time.Now(); megabytes() > 48 && time.Since(began) < 15*time.Second; {
		time.Sleep(100 * time.Millisecond)
	}
	idle := megabytes() <= 48
	compact()
	fmt.Println(name, "half is freed while idle:", idle, "- after Compact:", megabytes(), "MB")
}

func main() {
	run("deleted", func(db *pebble.DB, key []byte) error { return db.Delete(key, nil) })
	run("replaced", func(db *pebble.DB, key []byte) error { return db.Set(key, []byte("x"), nil) })
}
END

go run . >output 2>errors || { cat errors; exit 1; }
diff -u - output <<'END'
deleted half is freed while idle: true - after Compact: 0 MB
replaced half is freed while idle: false - after Compact: 0 MB
END
cat output
