// Package pwhash hashes passwords and checks them at logins, for the plugins passwd and users.
//
// It writes Argon2id, and also reads the formats of VerneMQ and Mosquitto. A Checker keeps clients that guess
// passwords from using all of the processors.
//
// Read first: hash.go, then checker.go.
package pwhash
