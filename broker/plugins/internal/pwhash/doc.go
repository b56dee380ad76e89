// Package pwhash hashes passwords and checks them at logins, for the plugins passwd and users.
//
// It writes Argon2id, and also reads the formats of VerneMQ and Mosquitto. A Checker keeps the clients of a
// mountpoint that guess passwords from using more than half of the processors.
//
// Read first: hash.go, then checker.go.
package pwhash
