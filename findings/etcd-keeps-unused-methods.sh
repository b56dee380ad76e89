#!/usr/bin/env bash
# Embedding etcd v3.7.3 keeps the Go linker from removing unused methods anywhere in the program.
#
# Expected: etcd adds its own code to a program, and nothing else.
# Seen: the server calls backend.VerifyBackendConsistency, which does nothing unless ETCD_VERIFY is set but links
# cmp.Diff of go-cmp. That looks up methods by reflection, so the linker keeps every exported method of every type
# that is converted to an interface. In LuneMQ this was 12 of 74 MB; see packaging/cmp.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
export GOFLAGS='-mod=mod -trimpath' CGO_ENABLED=0 GOWORK=off
go mod init example 2>/dev/null
go mod edit -require go.etcd.io/etcd/server/v3@v3.7.3 -require google.golang.org/protobuf@v1.36.12

for function in NewDefaultBackend VerifyBackendConsistency; do
	cat >main.go <<END
package main

import (
	"fmt"

	"go.etcd.io/etcd/server/v3/storage/backend"
)

type T int

func (T) NeverCalled() {}

func main() { fmt.Println(T(0), backend.$function) }
END
	go build -o program 2>log || { cat log >&2; exit 1; }
	go tool nm program >symbols
	grep -q " T main.T.NeverCalled$" symbols && echo "$function: kept" || echo "$function: removed"
done >output
diff -u - output <<'END'
NewDefaultBackend: removed
VerifyBackendConsistency: kept
END
cat output
