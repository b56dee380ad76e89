// Package clustertest is for scripted tests of the cluster. It starts several brokers as lunemq serve does, with package
// node, on the network and the machines of the simulation, usually in a bubble of testing/synctest. The test supplies
// their stores, so that it can fail one particular commit, or cut a link at that moment. These stores do not fail
// over: package simulation covers that.
//
// Read first: nodes.go.
package clustertest
