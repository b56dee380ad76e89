// Package adminserver serves a broker's commands on its admin socket and HTTP listeners, and keeps the audit log. It also has the
// commands that report on all plugins together. Package admin/web implements the protocol.
//
// Read first: server.go.
package adminserver
