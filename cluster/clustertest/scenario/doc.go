// Package scenario has the steps that scripted tests of the cluster share. They run in a bubble of testing/synctest, on the nodes
// of package clustertest. By convention the client under test is called c, and subscribes to the topic a.
//
//	nodes.go    start a cluster, wait for it, and check its state
//	clients.go  connect, publish, and expect messages
//	faults.go   cut links, and fail a node at a chosen commit
//
// Read first: clients.go.
package scenario
