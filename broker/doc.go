// Package broker runs an MQTT broker with plugins, as the program lunemq or inside another Go program.
//
// [New] creates a broker from settings and plugins, [Broker.Start] starts it, [Broker.Connect] opens an
// in-process client, and [Broker.Close] stops it. A program links only the plugins that it names.
//
// A feature is a [Plugin]. It reaches the broker through its [Host], and declares settings, hooks, commands,
// metrics and HTTP routes by implementing small optional interfaces, which are listed at Plugin.
//
// This package only composes: it starts the parts of a broker in order (start.go), and runs the life cycle of plugins. Package
// core serves the clients. The packages below internal have the configuration, the log, the shared records, and the admin
// server. None of them imports a plugin or the cluster.
//
// The public API of the module is this package, broker/mqtt, broker/hook, broker/brokertest, cmd, the
// constructors of the plugins, and the types of other packages that these name. All else may change.
//
// Locks, in the order in which they are taken: that of settings.Manager, pluginSet.mu, and
// then those of package core.
//
// Read first: plugin.go, then host.go and broker.go.
package broker
