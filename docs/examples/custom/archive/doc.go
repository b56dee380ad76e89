// Package archive is an example of docs/guides/plugins.md: a plugin that consumes a spool. It appends the messages of
// sensors/# to a file, as JSON lines.
//
// Read first: archive.go.
package archive
