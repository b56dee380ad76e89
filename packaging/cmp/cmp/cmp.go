// Package cmp replaces github.com/google/go-cmp/cmp in the programs that are shipped; see the script flags.
//
// The embedded etcd calls Diff in a self-check that only ETCD_VERIFY enables. The original looks up methods by their index, so the
// linker would have to keep every exported method of all packages. That makes lunemq 12 MB larger, on disk and in memory
// (findings/etcd-keeps-unused-methods.sh).
package cmp

import (
	"fmt"
	"reflect"
)

// Diff returns "" if x and y are deeply equal, and otherwise both values on a line each.
func Diff(x, y any) string {
	if reflect.DeepEqual(x, y) {
		return ""
	}
	return fmt.Sprintf("-%#v\n+%#v\n", x, y)
}
