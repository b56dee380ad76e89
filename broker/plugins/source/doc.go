// Package source is the plugin that publishes the records of Kafka topics as MQTT messages, at least once.
//
// Each node is a member of the source's consumer group. It publishes what it polls, waits for the broker's commit, and
// then commits the offsets. A record that cannot become a message is stored as a dead letter first.
//
// Read first: member.go, then message.go.
package source
