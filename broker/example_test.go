package broker_test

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

// A broker with Lua hooks inside a Go program. The script changes the payloads that the ACL allows.
func ExampleNew() {
	ctx := context.Background()
	password := rand.Text()
	b, err := broker.New(broker.Settings{
		"passwd.password_file": os.DevNull,
		"passwd.user.sensor":   password,
		"acl.acl_file":         "../docs/examples/embed/plant.acl",
		"script.script_dir":    "../docs/examples/embed/lua",
		"log.console":          "off",
	}, scripting.Plugin(), passwd.Plugin(), acl.Plugin())
	if err != nil {
		log.Fatal(err)
	}
	if err := b.Start(ctx); err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	c, err := b.Connect(ctx, broker.ClientOptions{Username: "sensor", Password: password})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := c.Subscribe(ctx, "plant/#", mqtt.AtLeastOnce); err != nil {
		log.Fatal(err)
	}
	if err := c.Publish(ctx, &mqtt.Message{Topic: "plant/1", Payload: []byte("hello"), QoS: mqtt.AtLeastOnce}); err != nil {
		log.Fatal(err)
	}
	m, err := c.Receive(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s %s\n", m.Topic, m.Payload)
	// Output: plant/1 HELLO
}
