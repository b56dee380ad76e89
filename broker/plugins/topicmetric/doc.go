// Package topicmetric is the plugin topic_metric. It counts the messages that match a topic filter, and exports a number
// in their payload as a gauge, labelled by the wildcard levels of the topic.
//
// It observes messages on the node where they are published (broker.Service.Observers), so a cluster counts each one
// once. Its metrics are custom ones (metric.Custom), like those of scripts.
//
// Read first: config.go, then plugin.go.
package topicmetric
