// Package socket makes reading and writing of TCP and Unix sockets cheaper by system calls that bypass the Go
// runtime, see WithRawCalls. It also measures and limits their buffers. It must not know what is sent.
//
// Without these calls, a message over TLS between few clients costs a fifth more processor time.
//
// Read first: raw_linux.go.
package socket
