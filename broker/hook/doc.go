// Package hook defines the points at which a plugin may decide or observe, and the chain that calls the
// plugins in order.
//
// A plugin is a value that implements any of this package's one-method interfaces; the interfaces that it
// implements determine its hooks. A hook decides (Auth..., OnAuth, OnDeliver, OnUnsubscribe) or observes
// (the other On...). The MQTT 5.0 variants of VerneMQ (suffix _m5) are the same Go hook: Client.Version
// tells them apart.
//
// Deciding hooks may block, which delays only that client. Observing
// hooks must not block. No hook is called with a lock held.
//
// A deciding hook refuses (Deny), passes (Next), changes and passes (Next with a result), or grants (OK, with or without
// a result). Changing is not granting: later hooks see the changed request, and one of them must still grant it. A plugin
// that enforces an ACL decides on the request as the client sent it, see Publish.AsSent. Only a hook that grants may change
// the user name, client identifier, mountpoint or roles; otherwise the request is refused.
//
// Default deny: registering, publishing and subscribing need the permission of a plugin.
// Plugins that pass hooks on in another format, such as Lua, take the arguments and the
// modifiers from package schema.
//
// Read first: catalogue.go, then chain.go and answers.go.
package hook
