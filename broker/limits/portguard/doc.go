// Package portguard keeps a listening port available while peers that have not authenticated flood
// it with connections.
//
// A Guard tracks the connections of one port. A connection is evictable until its server protects
// it, normally after authentication. When there are too many evictable connections, a new one
// replaces the oldest one of the address that has the most. Addresses from which a tenant has authenticated
// compete as one group with those of other tenants, and with all unknown addresses together. The limits follow from the limit of
// open files, so that all guarded ports together leave descriptors for MQTT clients and the store.
//
// The ports for HTTP, cluster links and the embedded etcd use it, and so does the admin socket. MQTT
// listeners apportion their connections themselves, see broker/transport/listener and broker/conn.
//
// Read first: guard.go.
package portguard
