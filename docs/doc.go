// Package docs provides the pages of the documentation that the broker itself shows.
//
// Read first: runbooks.go.
package docs
