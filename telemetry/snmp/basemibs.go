package snmp

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin/diagnose"
)

// baseModules are those that LUNEMQ-MIB imports and net-snmp's tools do not have built in.
var baseModules = []string{"SNMPv2-SMI", "SNMPv2-TC"}

// checkBaseModules reports whether net-snmp's tools on this machine can resolve the names of LUNEMQ-MIB. It returns nothing if
// they are not installed. root is the root directory, and mibdirs the variable MIBDIRS.
func checkBaseModules(root fs.FS, mibdirs string) []diagnose.Finding {
	if _, err := fs.Stat(root, "usr/bin/snmpwalk"); err != nil {
		return nil
	}
	missing := slices.Clone(baseModules)
	for _, dir := range mibDirectories(root, mibdirs) {
		files, _ := fs.ReadDir(root, strings.TrimPrefix(path.Clean(dir), "/"))
		for _, f := range files {
			name, _, _ := strings.Cut(f.Name(), ".")
			missing = slices.DeleteFunc(missing, func(module string) bool { return module == name })
		}
	}
	f := diagnose.Finding{Check: "snmp names", Text: "snmpwalk on this machine has the MIB modules that LUNEMQ-MIB imports"}
	if len(missing) > 0 {
		f.State = diagnose.Warning
		f.Text = "snmpwalk on this machine cannot resolve the names of LUNEMQ-MIB without " + strings.Join(missing, " and ") + "; numeric OIDs work"
		f.Remedy = "install snmp-mibs-downloader (Debian non-free, Ubuntu multiverse), or see man lunemq-monitoring"
	}
	return []diagnose.Finding{f}
}

// mibDirectories returns where the tools look for modules, apart from those in ~/.snmp.
//
// Source: snmp.conf(5), mibdirs.
func mibDirectories(root fs.FS, mibdirs string) []string {
	dirs := []string{"/usr/share/snmp/mibs", "/usr/share/snmp/mibs/iana", "/usr/share/snmp/mibs/ietf"}
	text, _ := fs.ReadFile(root, "etc/snmp/snmp.conf")
	for line := range strings.Lines(string(text) + "\nmibdirs " + mibdirs) {
		if words := strings.Fields(line); len(words) == 2 && words[0] == "mibdirs" {
			list := strings.TrimLeft(words[1], "+-")
			if list == words[1] {
				dirs = nil
			}
			dirs = append(dirs, strings.Split(list, ":")...)
		}
	}
	return dirs
}
