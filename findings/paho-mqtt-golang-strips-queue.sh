#!/usr/bin/env bash
# Subscribe of Eclipse paho.mqtt.golang v1.5.1 registers its handler without a leading "$queue/".
#
# Expected: the handler of "$queue/q/#" gets a message to "$queue/q/a".
# Seen: only the default handler does. docs/guides/work-queues.md recommends AddRoute.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
export GOFLAGS='-mod=mod -trimpath' CGO_ENABLED=0 GOWORK=off
go mod init finding 2>/dev/null
go get github.com/eclipse/paho.mqtt.golang@v1.5.1 2>/dev/null

cat >main.go <<'END'
package main

import (
	"fmt"
	"net"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

func main() {
	l, _ := net.Listen("tcp", "127.0.0.1:0")
	go func() {
		c, _ := l.Accept()
		for _, answer := range []string{"\x20\x02\x00\x00", "\x30\x0c\x00\x0a$queue/q/a", ""} {
			c.Read(make([]byte, 1000))
			c.Write([]byte(answer))
		}
	}()
	called := make(chan string)
	handler := func(name string) mqtt.MessageHandler { return func(mqtt.Client, mqtt.Message) { called <- name } }
	c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker(l.Addr().String()).SetDefaultPublishHandler(handler("default")))
	c.Connect().Wait()
	c.Subscribe("$queue/q/#", 0, handler("subscription"))
	fmt.Println(<-called)
}
END

go run . 2>/dev/null >output
diff -u - output <<<default
cat output
