// Package timestamp adds the time of arrival to the messages of clients, as a user property.
//
// Spec: MQTT 5.0 §3.3.2.3.7.
// Read first: plugin.go.
package timestamp
