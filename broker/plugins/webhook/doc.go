// Package webhook sends hooks to HTTP endpoints. Each call is a POST with a JSON body, compatible
// with VerneMQ's webhooks.
//
// Deciding hooks (auth_on_..., on_auth_m5, on_deliver, on_unsubscribe) wait for the response
// outside of the loops of connections. If there is no valid response, authorisation is refused.
// Notifications (all other on_...) are queued for each endpoint, in order for each client. The
// queues are limited, and dropped notifications are counted.
//
// Differences from VerneMQ: a value that is not UTF-8 has the name NAME_base64 instead of NAME,
// where VerneMQ sends invalid JSON. The cache is limited and stores no answer that replaces a
// payload. A refusal may have a reason code. If an endpoint does not respond, the client gets the
// reason "server unavailable", and not "bad user name or password". A failed on_deliver is retried,
// unless the configuration is one of VerneMQ.
//
// Locks: Engine.mu is held while webhooks change, but never during a request. No other lock is
// taken while a lock of the cache, the queues, the certificates or an endpoint is held.
//
// Read first: plugin.go and engine.go, then ask.go and answer.go.
package webhook
