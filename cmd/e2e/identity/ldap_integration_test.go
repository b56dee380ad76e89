//go:build integration

package identity

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// slapdConf has the directory, the certificate and its key as arguments. Binds need TLS, and searches an account.
const slapdConf = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
TLSCertificateFile %[2]s
TLSCertificateKeyFile %[3]s
security simple_bind=128
database mdb
suffix dc=example
directory %[1]s
overlay ppolicy
ppolicy_default cn=policy,dc=example
access to attrs=userPassword by anonymous auth by * none
access to * by dn.exact=cn=reader,dc=example read by * none
`

func directoryEntries() string {
	person := func(rdn, uid, more string) string {
		return fmt.Sprintf("dn: %s,ou=people,dc=example\nobjectClass: inetOrgPerson\nsn: x\nuid: %s\nuserPassword: wonder\n%s\n", rdn, uid, more)
	}
	return strings.Join([]string{
		"dn: dc=example\nobjectClass: domain\ndc: example\n",
		"dn: ou=people,dc=example\nobjectClass: organizationalUnit\nou: people\n",
		"dn: ou=groups,dc=example\nobjectClass: organizationalUnit\nou: groups\n",
		"dn: cn=reader,dc=example\nobjectClass: person\ncn: reader\nsn: x\nuserPassword: reads-all\n",
		"dn: cn=policy,dc=example\nobjectClass: device\nobjectClass: pwdPolicy\ncn: policy\npwdAttribute: userPassword\npwdMustChange: TRUE\npwdMaxAge: 3600\n",
		"dn: ou=elsewhere,ou=people,dc=example\nobjectClass: referral\nobjectClass: extensibleObject\nou: elsewhere\nref: ldap://127.0.0.1:1/ou=elsewhere\n",
		person(`cn=Liddell\2C Alice (QA)`, "alice", "cn: Liddell, Alice (QA)"),
		person("cn=bob", "bob", "cn: bob"),
		person("cn=reset", "reset", "cn: reset\npwdReset: TRUE"),
		person("cn=expired", "expired", "cn: expired\npwdChangedTime: 20010101000000Z"),
		person("cn=twin1", "twin", "cn: twin1"),
		person("cn=twin2", "twin", "cn: twin2"),
		`dn: cn=operator,ou=groups,dc=example` + "\nobjectClass: groupOfNames\ncn: operator\n" + `member: cn=Liddell\2C Alice (QA),ou=people,dc=example` + "\n",
		"dn: cn=device,ou=groups,dc=example\nobjectClass: posixGroup\ncn: device\ngidNumber: 1\nmemberUid: alice\nmemberUid: bob\n",
	}, "\n")
}

// slapd is a server of Debian's OpenLDAP.
type slapd struct {
	t                  *testing.T
	conf, plain, ldaps string
	cmd                *exec.Cmd
}

func startSlapd(t *testing.T, cert *certtest.Pair) *slapd {
	dir := t.TempDir()
	s := &slapd{t: t, conf: certtest.Write(t, dir, "slapd.conf", fmt.Appendf(nil, slapdConf, dir, cert.CertFile, cert.KeyFile)),
		plain: "ldap://127.0.0.1:" + e2etest.FreePort(t), ldaps: "ldaps://127.0.0.1:" + e2etest.FreePort(t)}
	add := exec.Command(e2etest.Tool(t, "/usr/sbin/slapadd"), "-f", s.conf)
	add.Stdin = strings.NewReader(directoryEntries())
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("slapadd: %v\n%s", err, out)
	}
	s.start()
	return s
}

func (s *slapd) start() {
	s.cmd = exec.Command(e2etest.Tool(s.t, "/usr/sbin/slapd"), "-f", s.conf, "-h", s.plain+" "+s.ldaps, "-d", "0")
	e2etest.StartOutput(s.t, s.cmd)
	brokertest.Eventually(s.t, func() bool {
		c, err := net.Dial("tcp", strings.TrimPrefix(s.ldaps, "ldaps://"))
		return err == nil && c.Close() == nil
	})
}

func TestIntegration_LDAP(t *testing.T) {
	t.Parallel()
	ca := certtest.NewCA(t, "CA")
	cert := ca.Issue(t, "slapd", nil)
	first, second := startSlapd(t, cert), startSlapd(t, cert)
	d := e2etest.StartProcess(t, t.TempDir(), closed(t, "plugins.ldap=on", "ldap.url="+first.plain+","+second.ldaps, "ldap.starttls=on",
		"ldap.cafile="+ca.CertFile, "ldap.bind_dn=cn=reader,dc=example", "ldap.bind_password=reads-all", "ldap.base_dn=ou=people,dc=example",
		"ldap.group_base_dn=ou=groups,dc=example", "ldap.username_attribute=UID", "ldap.max_connections=2", "ldap.timeout=30s")...)
	addRole(t, d, "operator", "commands/#")
	addRole(t, d, "device", "devices/%u/#")
	try := func(want, topic, user, password string) {
		t.Helper()
		publish(t, d.Ready["tcp.default"], want, topic, "-u", user, "-P", password)
	}

	try(published, "commands/open", "alice", "wonder")
	try(published, "devices/alice/x", " ALICE ", "wonder")
	try(denied, "commands/open", "bob", "wonder")
	var together sync.WaitGroup
	for i := range 8 { // more than there are connections
		together.Go(func() {
			if i%4 == 0 {
				try(badLogin, "x", "bob", "guess")
			} else {
				try(published, "devices/bob/x", "bob", "wonder")
			}
		})
	}
	together.Wait()
	try(badLogin, "x", "alice", "")
	for user, want := range map[string]string{
		"alice": "roles device,operator", "ali*": "no entry below", "bob)(sn=x": "no entry below", "twin": "several entries",
		"reset": "password policy: password must be changed", "expired": "password policy: password expired",
	} {
		await(t, d, true, want, "explain", "connect", "client-id=c", "username="+user, "--password=wonder", "--live")
	}
	try(badLogin, "x", "reset", "wonder")
	d.Admin(t, "ban", "add", "username=bob")
	try(banned, "x", "BOB", "wonder")

	e2etest.Kill(first.cmd)
	try(published, "commands/open", "alice", "wonder")
	await(t, d, true, "ldap_server_down", "alarm", "show")
	e2etest.Kill(second.cmd)
	second.start() // the pooled connections are dead
	try(published, "commands/open", "alice", "wonder")
	e2etest.Kill(second.cmd)
	try(unanswered, "commands/open", "alice", "wonder")
	await(t, d, true, "ldap_unavailable", "alarm", "show")
	await(t, d, true, "connection refused", "doctor")
	first.start()
	try(published, "commands/open", "alice", "wonder")
	await(t, d, false, "ldap_unavailable", "alarm", "show")

	d.Admin(t, "set", "ldap.cafile="+certtest.NewCA(t, "other").CertFile)
	try(unanswered, "commands/open", "alice", "wonder")
	d.Admin(t, "set", "ldap.cafile="+ca.CertFile, "ldap.bind_password=outdated")
	await(t, d, true, "bind as ldap.bind_dn", "alarm", "show")
	try(unanswered, "commands/open", "alice", "wonder")
	if d.Stop(); d.HasLogged("wonder") || d.HasLogged("reads-all") {
		t.Errorf("the log has a password:\n%s", d.Log)
	}
}
