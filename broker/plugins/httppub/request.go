package httppub

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

const defaultTimeout = 10 * time.Second

// parseTimeout parses seconds, or a duration with a unit.
func parseTimeout(text string, most time.Duration) (time.Duration, error) {
	if text == "" {
		return min(defaultTimeout, most), nil
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		d, err = time.ParseDuration(text + "s")
	}
	if err != nil || d <= 0 || d > most {
		return 0, refuse(http.StatusBadRequest, fmt.Sprintf("timeout %.40q must be above 0 and at most %s (http_pub.max_request_timeout)", text, most))
	}
	return d, nil
}

// request publishes a message, and returns the first response to it.
//
// Spec: MQTT 5.0 §4.10.
func (p *plugin) request(ctx context.Context, body *requestBody, q *publishRequest, maxTimeout time.Duration) (map[string]any, error) {
	timeout, err := parseTimeout(q.timeout, maxTimeout)
	if err != nil {
		return nil, err
	}
	m := &q.message
	props, _ := packet.DecodeProperties(m.Properties) // makePublish has checked them
	if props.ResponseTopic == "" || props.ResponseTopic == m.Topic || m.Retain {
		return nil, refuse(http.StatusBadRequest, "a request needs a response_topic other than its topic, and cannot be retained")
	}
	if !props.HasCorrelationData {
		props.CorrelationData, props.HasCorrelationData = []byte(rand.Text()), true
		m.Properties = props.Append(nil)
	}
	if m.Expires.IsZero() { // or a device that returns would act on a request that was given up
		m.Expires = time.Now().Add(timeout)
	}
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := p.exchange(waiting, body.client, m, &props)
	if err != nil && waiting.Err() != nil {
		return nil, refuse(http.StatusGatewayTimeout, "no response within "+timeout.String())
	}
	if err != nil {
		return nil, err
	}
	response.Mountpoint = body.client.Mountpoint()
	if response, err = body.client.Deliver(ctx, props.ResponseTopic, response); err != nil {
		return nil, err
	}
	if err := body.hold((1 + encodedFactor) * len(response.Payload)); err != nil {
		return nil, err
	}
	return map[string]any{"result": "ok", "response": describe(response)}, nil
}

// exchange subscribes, publishes and waits. The subscriber is a session of its own, so that a response reaches it from any node, and
// the limits on sessions and queues apply.
func (p *plugin) exchange(ctx context.Context, client *broker.Request, m *mqtt.Message, props *packet.MessageProperties) (*mqtt.Message, error) {
	filter, err := client.MayRead(ctx, props.ResponseTopic)
	if err != nil {
		return nil, err
	}
	receiver, err := p.host.Connect(ctx, broker.ClientOptions{Trusted: true, Mountpoint: client.Mountpoint()})
	if err != nil {
		return nil, fmt.Errorf("opening a session for the response: %w", err)
	}
	defer receiver.Close()
	if _, err := receiver.SubscribeWith(ctx, packet.TopicFilter{Filter: filter, QoS: mqtt.AtLeastOnce, RetainHandling: mqtt.DoNotSendRetained}); err != nil {
		return nil, fmt.Errorf("subscribing to response_topic: %w", err)
	}
	deliveries, err := client.Publish(ctx, m)
	client.EndInput()
	if err != nil {
		return nil, err
	}
	if deliveries == 0 {
		return nil, refuse(http.StatusNotFound, "the topic has no subscriber")
	}
	for {
		response, err := receiver.Receive(ctx)
		if err != nil {
			return nil, err
		}
		// A client of MQTT 3.x cannot return correlation data.
		if got, _ := packet.DecodeProperties(response.Properties); !got.HasCorrelationData || bytes.Equal(got.CorrelationData, props.CorrelationData) {
			return response, nil
		}
	}
}

// describe returns the JSON object of a response.
func describe(m *mqtt.Message) map[string]any {
	out := map[string]any{"topic": m.Topic, "payload": base64.StdEncoding.EncodeToString(m.Payload), "payload_encoding": "base64"}
	if props, _ := packet.DecodeProperties(m.Properties); props.HasContentType {
		out["content_type"] = props.ContentType
	}
	return out
}
