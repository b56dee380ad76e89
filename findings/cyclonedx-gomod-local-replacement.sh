#!/usr/bin/env bash
# One module that is replaced by a folder makes cyclonedx-gomod v1.10.0 omit the licences of other modules from the SBOM of a program.
#
# Expected: only the replaced module has no licence, or the tool fails.
# Seen: "bin -licenses" passes the folder to "go mod download" together with up to 19 other modules. That command rejects the whole
# list, so none of these gets a licence. The tool exits with 0, and warns "module not in cache" about modules that are in the cache.
# packaging/build gives it a go command that drops this argument.
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
export GOFLAGS='-mod=mod -trimpath' CGO_ENABLED=0 GOWORK=off
GOFLAGS=-trimpath GOBIN=$work go install github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0 2>log || { cat log >&2; exit 1; }
mkdir program && cd program
go mod init example.org/program 2>/dev/null
go mod edit -require github.com/google/uuid@v1.6.0 -require github.com/kr/text@v0.2.0
cat >main.go <<'END'
package main

import (
	"github.com/google/uuid"
	"github.com/kr/text"
)

func main() { println(text.Indent(uuid.NewString(), " ")) }
END
for replaced in nothing kr/text; do
	if [ $replaced != nothing ]; then
		cp -r --no-preserve=mode "$(go list -m -f '{{.Dir}}' github.com/kr/text)" local
		go mod edit -replace github.com/kr/text=./local
	fi
	go build -o binary 2>log || { cat log >&2; exit 1; }
	GOPROXY=off ../cyclonedx-gomod bin -json -licenses -version v1.0.0 binary 2>log | python3 -c '
import json, sys
uuid, = (c for c in json.load(sys.stdin)["components"] if c["name"] == "github.com/google/uuid")
print(sys.argv[1], "replaced: the licence of uuid is", uuid["evidence"]["licenses"][0]["license"]["id"] if "evidence" in uuid else "missing")' $replaced
done >output
diff -u - output <<'END'
nothing replaced: the licence of uuid is BSD-3-Clause
kr/text replaced: the licence of uuid is missing
END
cat output
