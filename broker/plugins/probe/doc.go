// Package probe checks continuously that QoS 1 messages pass between all nodes.
//
// Each node has a persistent session, its responder. A node publishes numbered requests to each responder, including its
// own. The responder publishes a reply to the session of the sender, and acknowledges the request when that reply is
// committed. So only the sender keeps account and reads a clock, and a crash of the other node must lose nothing.
//
//	topic    $cluster/probe/ID          ID is a hash of the receiver's nodename
//	payload  {"from":…,"to":…,"run":…,"number":…,"reply":true}
//
// Read first: ledger.go.
package probe
