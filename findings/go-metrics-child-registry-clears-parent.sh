#!/usr/bin/env bash
# In rcrowley/go-metrics (2025-04-01), GetAll and UnregisterAll of a prefixed child registry act on the whole parent.
#
# Expected: like Each, Get and Unregister, they see only the instruments with the child's prefix.
# Seen: GetAll returns those of the parent too, and UnregisterAll removes them.
# LuneMQ makes no child registries. A plugin that makes one of Catalogue.Registry must unregister its instruments one by one.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
export GOFLAGS='-mod=mod -trimpath' CGO_ENABLED=0 GOWORK=off
go mod init finding 2>/dev/null
go get github.com/rcrowley/go-metrics@v0.0.0-20250401214520-65e299d6c5c9 2>/dev/null

cat >main.go <<'END'
package main

import (
	"fmt"
	"maps"
	"slices"

	metrics "github.com/rcrowley/go-metrics"
)

func main() {
	parent := metrics.NewRegistry()
	child := metrics.NewPrefixedChildRegistry(parent, "plugin.")
	metrics.NewRegisteredCounter("connections", parent)
	metrics.NewRegisteredCounter("calls", child)

	child.Each(func(name string, _ any) { fmt.Println("child.Each:", name) })
	fmt.Println("child.GetAll:", slices.Sorted(maps.Keys(child.GetAll())))
	child.UnregisterAll()
	fmt.Println("left in the parent:", len(parent.GetAll()))
}
END

go run . >output
diff -u - output <<'END'
child.Each: plugin.calls
child.GetAll: [connections plugin.calls]
left in the parent: 0
END
cat output
