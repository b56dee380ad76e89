// Package jwt is the plugin that authenticates clients by a JSON Web Token, sent as the password or as the data of
// enhanced authentication.
//
// Each provider (jwt.NAME) has keys from OpenID Connect discovery, a JWKS URL, a file or a shared secret. The claims of
// a valid token give the client its names, roles and ACL rules, and the time at which its connection is closed. The
// plugin users enforces the roles and rules.
//
// Spec: RFC 7519 (JWT), RFC 7515 (JWS), RFC 7517 (JWK), RFC 8037 (EdDSA), RFC 8725 (best practices), OpenID Connect
// Discovery 1.0 §4, MQTT 5.0 §4.12.
// Read first: auth.go, then provider.go and cache.go.
package jwt
