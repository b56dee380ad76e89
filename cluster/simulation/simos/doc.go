// Package simos is the operating system of a simulated machine: a broker.System with a disk in memory and the sockets
// of package simnet.
//
// Read first: system.go.
package simos
