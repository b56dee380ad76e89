// Package admin runs the administration commands of the broker. A Command has a name, arguments, flags and a
// function that returns the result.
//
// The core and the plugins declare their commands, and the broker adds them to one Registry. The command
// line, help, completion, HTTP API and dashboard are derived from it. Words, flags and columns are those of
// vmq-admin.
//
// The package also has the API keys (Keys), which are shared records. It must not know HTTP and MQTT.
//
// Read first: command.go.
package admin
