// Package simnet is a network in memory whose connections behave like TCP, for testing/synctest. Data is delayed, and
// held back while its direction is cut; so is the end of a connection.
//
// Read first: network.go.
package simnet
