// Package overlay derives a deterministic runtime from the installed Go toolchain, as files for go build -overlay. It
// adds the files *.go.txt, and calls them from the start of a few functions. The result is only for the simulation.
//
// Read first: overlay.go.
package overlay
