// Package kafkatest runs kfake, the Kafka stand-in of franz-go, for tests of sinks and sources.
//
// Read first: cluster.go.
package kafkatest
