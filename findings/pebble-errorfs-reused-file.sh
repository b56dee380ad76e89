#!/usr/bin/env bash
# Pebble v2.1.7: errorfs injects no errors into a file that was opened with ReuseForWrite.
#
# Expected: writes and syncs of every file of a wrapped file system pass the injector.
# Seen: those of a created file do, those of a reused file do not. Pebble recycles its write-ahead logs that way, so
# injected faults stop reaching commits once a database has run for a while.
# LuneMQ's simulation renames and reopens the file instead (cluster/simulation/disk.go).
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
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

func try(f vfs.File, err error) string {
	if err != nil {
		panic(err)
	}
	defer f.Close()
	_, err = f.Write([]byte("x"))
	return fmt.Sprintf("write: %v, sync: %v", err, f.Sync())
}

func main() {
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileSync {
			return errorfs.ErrInjected
		}
		return nil
	}))
	fmt.Println("created", try(fs.Create("1.log", vfs.WriteCategoryUnspecified)))
	fmt.Println("reused", try(fs.ReuseForWrite("1.log", "2.log", vfs.WriteCategoryUnspecified)))
}
END

go run . >output 2>errors || { cat errors; exit 1; }
diff -u - output <<'END'
created write: injected error, sync: injected error
reused write: <nil>, sync: <nil>
END
cat output
