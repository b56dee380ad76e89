// Package retain stores the retained messages of all mountpoints and finds them by topic name and topic filter.
//
// A stored message needs less than half of the memory of an mqtt.Message (entry.go), which is created for each
// reader. Each mountpoint has a map by topic name, and a B-tree in the order of topic levels for filters. A
// filter is evaluated by walking the tree from a cursor and skipping ranges that cannot match, page by page. The
// mountpoint's lock is held for a limited number of steps, and not between pages.
//
// The package is pure: time is an argument, and the caller deletes expired messages. It must not know stores,
// sessions and subscriptions.
//
// Spec: MQTT 5.0 §3.3.1.3, §4.7.
// Read first: store.go, then page.go.
package retain
