// Package quarantine is the example of docs/guides/plugins.md: a plugin with a setting, a hook, a metric and a command.
// It moves messages with a topic prefix below quarantine/.
//
// Read first: quarantine.go.
package quarantine
