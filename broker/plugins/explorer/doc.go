// Package explorer is the plugin behind the commands topic tree, topic values, topic show and topic messages, and so behind
// the topic explorer of the dashboard. They combine the retained messages with the traffic of all nodes.
//
// A command starts a sampler for its mountpoint on each node, which stops when no command has used it for 15 seconds. Without a
// sampler the plugin takes no part in routing. With one, publishers copy a bounded number of messages into a buffer, and
// never wait for the tree that is built from them.
//
// Read first: sampler.go, then tree.go and commands.go.
package explorer
