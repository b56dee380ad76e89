// Package membership defines the members of a cluster and their liveness. It holds the types and the
// contract. The directories are in sub-packages: etcd, and memory for simulated clusters. Both pass
// the suite of membershiptest.
//
// It knows nothing of links, gossip and MQTT.
//
// Read first: directory.go.
package membership
