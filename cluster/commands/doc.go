// Package commands has the administration commands of the cluster, and runs commands on other nodes.
//
//	commands.go  cluster show, cluster join
//	leave.go     cluster leave
//	remote.go    commands for all nodes, and commands that answer with a stream
//	result.go    answers on the link
//
// It does not know how commands reach the broker.
//
// Read first: commands.go.
package commands
