// Package httpjson is the sink target for HTTP servers that accept batches of JSON objects, one per line or in an array.
//
// Read first: httpjson.go.
package httpjson
