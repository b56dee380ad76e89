// Package filestamp tells whether files have changed, without reading them. It follows symbolic links, so it also notices the
// updates of a Kubernetes volume.
//
// Read first: filestamp.go.
package filestamp
