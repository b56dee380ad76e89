// Package filewatch calls a function when files may have changed: at an interval (Poll), or when the operating system reports
// a change (Notify). The function finds out what has changed, for example with package filestamp.
//
// Files that are needed only at certain moments, such as the certificates of a handshake, need no Watcher: compare
// their filestamp.Stamp at those moments.
//
// Read first: watcher.go.
package filewatch
