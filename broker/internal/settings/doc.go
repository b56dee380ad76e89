// Package settings owns the configuration of a running broker, and all ways to change it:
//
//	reload          reads the files again (reload.go)
//	set             changes values in memory (commands.go)
//	set --persist   also writes them to DATA_DIR/runtime.conf (persist.go)
//	set --all       also commits them as shared records, which every node applies (shared.go)
//
// Each builds a complete, immutable configuration. The plugins validate it, and only then does it replace the active one.
//
// Read first: manager.go, then reload.go.
package settings
