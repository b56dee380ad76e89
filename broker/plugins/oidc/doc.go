// Package oidc is the plugin that logs operators in to the dashboard with OpenID Connect. A login results in an API key that
// expires, so scopes, tenants, the audit log and the replication of keys apply to it.
//
//  1. The page posts to /sso/start. It keeps the random secret of the answer in the storage of its tab, and goes to the provider.
//  2. The provider sends the browser back to the dashboard, with a code and the state.
//  3. The page posts both with the secret to /sso/finish, and gets the key.
//
// State, nonce and PKCE verifier are hashes of the secret. So any node can finish a login, an unfinished one takes no memory,
// and a code is useless outside of the tab that has asked for it. There are no cookies.
//
// Spec: OpenID Connect Core 1.0 §3.1; RFC 7636; RFC 9207; RFC 9700 §2.1.
// Read first: plugin.go, then provider.go.
package oidc
