// Package httppost sends the requests of the sinks that use HTTP, with their credentials and TLS settings.
//
// Read first: client.go.
package httppost
