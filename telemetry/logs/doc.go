// Package logs is the broker's log. Events of log/slog have a time, a severity, an area,
// a message and attributes. They go to several outputs, each in its form: text, logfmt,
// JSON or syslog.
//
// Each area has its level, which may change at any time. Repeated failures of one client
// are aggregated into one line per minute, and so are equal failures of many clients. The lines about a tenant have a quota.
//
// Locks are leaves. Callers wait only for an output with a slow reader.
//
// Read first: log.go.
package logs
