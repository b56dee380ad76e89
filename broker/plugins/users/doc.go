// Package users is the plugin with users, groups and roles that are managed at run time and are the same on all nodes.
//
// They are shared records, and each mountpoint has its own. The plugin authenticates users by password or by
// SCRAM-SHA-256, and authorizes clients by their roles, including the acl.Grants that other plugins give them. There are
// three ways to change the records: the commands user, role and group, imports, and Mosquitto's dynamic security
// protocol. The model is that of the protocol, and the commands are a simpler view of it.
//
//	model.go, directory.go   the records, and changes that keep their references valid
//	snapshot.go, policy.go   the records in memory, and decisions about topics
//	follower.go, limits.go   what keeps the rules of one tenant from delaying others
//	login.go, scram.go       authentication
//	revoke.go                what a change takes from connected clients
//	commands*.go, import*.go, dynsec*.go
//
// Spec: MQTT 5.0 §4.12 (enhanced authentication); RFC 5802 and RFC 7677 (SCRAM).
// Read first: model.go, then policy.go.
package users
