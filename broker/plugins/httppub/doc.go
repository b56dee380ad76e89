// Package httppub is the plugin that publishes messages from HTTP requests, with the API of VerneMQ's vmq_http_pub:
// POST /restmqtt/api/v1/publish. POST /restmqtt/api/v1/request also waits for the response to the message.
//
// Each request is an in-process client of the broker, and passes the checks of an MQTT client.
//
// Read first: httppub.go, then body.go and parse.go.
package httppub
