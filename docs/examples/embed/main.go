// Command embed runs a broker with Lua hooks inside a Go program, publishes a message and receives it.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/scripting"
)

func main() {
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, scripts string) error {
	password := rand.Text()
	b, err := broker.New(broker.Settings{
		"listener.tcp.default": "127.0.0.1:0",
		"passwd.password_file": os.DevNull,
		"passwd.user.sensor":   password,
		"acl.acl_file":         "plant.acl",
		"script.script_dir":    scripts,
	}, scripting.Plugin(), passwd.Plugin(), acl.Plugin())
	if err != nil {
		return err
	}
	if err := b.Start(ctx); err != nil {
		return err
	}
	defer b.Close()

	c, err := b.Connect(ctx, broker.ClientOptions{Username: "sensor", Password: password})
	if err != nil {
		return err
	}
	if _, err := c.Subscribe(ctx, "plant/#", mqtt.AtLeastOnce); err != nil {
		return err
	}
	if err := c.Publish(ctx, &mqtt.Message{Topic: "plant/1", Payload: []byte("hello"), QoS: mqtt.AtLeastOnce}); err != nil {
		return err
	}
	m, err := c.Receive(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("%s %s\n", m.Topic, m.Payload)
	return nil
}
