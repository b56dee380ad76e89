package snmp

import (
	"testing"
	"testing/fstest"

	"github.com/lunemq/lunemq/broker/admin/diagnose"
)

func TestCheckBaseModules(t *testing.T) {
	root := fstest.MapFS{}
	if got := checkBaseModules(root, ""); got != nil {
		t.Errorf("without the tools: %v", got)
	}
	for _, step := range []struct {
		file, text string
		want       diagnose.State
	}{
		{"usr/bin/snmpwalk", "", diagnose.Warning},
		{"usr/share/snmp/mibs/ietf/SNMPv2-SMI", "", diagnose.Warning},
		{"opt/mibs/SNMPv2-TC.mib", "", diagnose.Warning},
		{"etc/snmp/snmp.conf", "mibs :\nmibdirs +/opt/mibs/\n", diagnose.Good},
		{"etc/snmp/snmp.conf", "mibdirs /opt/mibs\n", diagnose.Warning},
	} {
		root[step.file] = &fstest.MapFile{Data: []byte(step.text)}
		if got := checkBaseModules(root, ""); got[0].State != step.want {
			t.Errorf("with %s %q: %v", step.file, step.text, got)
		}
	}
	if got := checkBaseModules(root, "+/usr/share/snmp/mibs/ietf"); got[0].State != diagnose.Good {
		t.Errorf("with MIBDIRS: %v", got)
	}
}
