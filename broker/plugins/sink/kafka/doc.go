// Package kafka is the sink target for Apache Kafka and compatible servers. It uses an idempotent producer with
// acks=all, and places keys as Kafka's own producer does. The plugin source shares its client.go.
//
// Read first: kafka.go.
package kafka
