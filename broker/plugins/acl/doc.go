// Package acl is the plugin that authorizes publishing and subscribing by an ACL file, in the format of VerneMQ and
// Mosquitto.
//
// New rules apply to the next message or subscription, and subscriptions and wills that they no longer permit are
// removed, also if the file has changed while the broker was down. Package broker/mqtt/acl defines matching.
//
// With acl.format = mosquitto every subscription is granted, and the rules filter deliveries instead (mosquitto.go).
//
// Spec: MQTT 5.0 §4.7 (topic filters), §5.4.2 (authorization).
// Read first: plugin.go and acl.go, then rules.go for the grammar and compile.go for the order of rules.
package acl
