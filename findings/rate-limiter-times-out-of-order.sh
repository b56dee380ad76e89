#!/usr/bin/env bash
# golang.org/x/time/rate v0.15.0 grants the tokens of an interval again if the times passed to AllowN are out of order.
#
# Expected: 1000 tokens a second with a burst of 10 allow at most 15 events within 5 ms.
# Seen: two callers whose times are 5 ms apart get all of 2000. An earlier time moves the limiter's clock back.
# LuneMQ's event loops each pass the time of their own read, so tenants have another limiter (broker/limits/tenancy/accounts.go).
set -euo pipefail
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"
export GOFLAGS='-mod=mod -trimpath' CGO_ENABLED=0 GOWORK=off
go mod init finding 2>/dev/null
go get golang.org/x/time@v0.15.0 2>/dev/null

cat >main.go <<'END'
package main

import (
	"fmt"
	"time"

	"golang.org/x/time/rate"
)

func main() {
	limiter, now, allowed := rate.NewLimiter(1000, 10), time.Now(), 0
	for i := range 2000 {
		if limiter.AllowN(now.Add(time.Duration(i%2)*5*time.Millisecond), 1) {
			allowed++
		}
	}
	fmt.Println(allowed, "allowed")
}
END

go run . >output
diff -u - output <<<'2000 allowed'
cat output
