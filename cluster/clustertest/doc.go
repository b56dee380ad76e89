// Package clustertest is for scripted tests of package cluster. It runs several brokers with cluster.New in one
// process, usually in a bubble of testing/synctest. Store, membership and network are in memory, so that a test can
// fail one particular commit or cut a link at one particular moment. It has no failover: package simulation runs whole
// nodes.
//
// Read first: nodes.go.
package clustertest
