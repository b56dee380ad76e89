// Package logging opens the outputs of a broker's log: console, journal, file and syslog. It also has the commands about the log.
// Package telemetry/logs formats and filters the lines.
//
// Read first: log.go.
package logging
