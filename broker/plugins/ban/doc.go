// Package ban is the plugin that refuses clients by client identifier, user name, network or certificate.
//
// Bans are shared records, so they survive restarts and are the same on all nodes. Each node keeps an index of them, which
// the broker consults for every login (hook.Plugin.Admit). Automatic bans of flapping clients exist only in that index.
//
// Spec: MQTT 5.0 §3.2.2.2 (reason code Banned), §5.4.8 (detecting abnormal behaviours).
// Read first: ban.go, then index.go and plugin.go.
package ban
