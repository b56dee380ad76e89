// Package datadir defines the layout of data_dir. It locks the directory, copies, verifies and restores
// backups, and installs imported stores.
//
// Read first: doc.go for the layout, then backup.go.
package datadir

// Names in data_dir. A backup has Store, Shared, SettingsApplied, conf.RuntimeFile and BackupFile.
const (
	Store      = "store"        // sessions, their messages and retained messages of this node
	Replicas   = "copies"       // replicas of the stores of other nodes
	Cluster    = "cluster"      // the identity of this node, and the embedded etcd
	Keys       = "apikeys.json" // API keys to be added to the shared records
	Shared     = "shared.db"    // the shared records
	BackupFile = "backup.json"  // a BackupInfo
	LockFile   = "lock"         // see Lock

	// A file COLLECTION.applied says which shared records the node has applied to its files, see broker.Host.Mirror.
	AppliedSuffix   = ".applied"
	SettingsApplied = "settings" + AppliedSuffix
)
