package httppub

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"sync"
	"time"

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
	m := q.message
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
	response, err := p.exchange(waiting, body, m, &props)
	if err != nil && waiting.Err() != nil {
		return nil, refuse(http.StatusGatewayTimeout, "no response within "+timeout.String())
	}
	if err != nil {
		return nil, err
	}
	reserved := response.Size()
	if response, err = body.client.Deliver(ctx, props.ResponseTopic, response); err != nil {
		return nil, err
	}
	if err := body.hold(max(0, (1+encodedFactor)*response.Size()-reserved)); err != nil {
		return nil, err
	}
	return map[string]any{"result": "ok", "response": describe(response)}, nil
}

// exchange subscribes, publishes and waits. The subscriber is a session of its own, so that a response reaches it from any node, and
// the limits on sessions and queues apply. The response shares its bytes with other receivers, and is reserved in body.
func (p *plugin) exchange(ctx context.Context, body *requestBody, m *mqtt.Message, props *packet.MessageProperties) (*mqtt.Message, error) {
	client := body.client
	filter, err := client.MayRead(ctx, props.ResponseTopic)
	if err != nil {
		return nil, err
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	response := &awaitedResponse{body: body, correlation: props.CorrelationData, arrived: stop}
	defer response.close()
	receiver, err := p.host.Observe(ctx, client.Mountpoint(), response.offer)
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
	for err == nil {
		_, err = receiver.Receive(waiting)
	}
	response.close()
	if response.message == nil {
		return nil, cmp.Or(response.err, err)
	}
	return response.message, nil
}

// awaitedResponse keeps the first response to a request. Safe for concurrent use.
type awaitedResponse struct {
	body        *requestBody
	correlation []byte
	arrived     func()

	once    sync.Once
	message *mqtt.Message // valid after close; nil = none
	err     error         // valid after close; why the response was not kept
}

// offer keeps a message if it is the response, and the request may reserve its memory.
func (r *awaitedResponse) offer(m *mqtt.Message) {
	// A client of MQTT 3.x cannot return correlation data.
	if data, found := packet.FindCorrelationData(m.Properties); found && !bytes.Equal(data, r.correlation) {
		return
	}
	r.once.Do(func() {
		r.err = r.body.reserve(m.Size())
		if r.err == nil {
			r.message = &mqtt.Message{Mountpoint: m.Mountpoint, Topic: m.Topic, Payload: m.Payload, Properties: m.Properties, QoS: min(m.QoS, mqtt.AtLeastOnce)}
		}
		r.arrived()
	})
}

// close makes offer ignore further messages.
func (r *awaitedResponse) close() { r.once.Do(func() {}) }

// describe returns the JSON object of a response.
func describe(m *mqtt.Message) map[string]any {
	out := map[string]any{"topic": m.Topic, "payload": base64.StdEncoding.EncodeToString(m.Payload), "payload_encoding": "base64"}
	if props, _ := packet.DecodeProperties(m.Properties); props.HasContentType {
		out["content_type"] = props.ContentType
	}
	return out
}
