package mosquitto

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// convert converts main.conf among files. It returns the settings as "KEY = VALUE", after "# " if they are disabled, and
// the remarks as "FILE:LINE OPTION KIND".
func convert(t *testing.T, files map[string]string) (list []string) {
	t.Helper()
	dir := fstest.MapFS{}
	for name, text := range files {
		dir[name] = &fstest.MapFile{Data: []byte(text)}
	}
	r, err := Files{Read: dir.ReadFile,
		List: func(path string) (names []string, err error) {
			entries, err := dir.ReadDir(path)
			for _, e := range entries {
				names = append(names, e.Name())
			}
			return names, err
		},
		Addresses: func(name string) []netip.Addr {
			if name != "" && name != "lo" {
				return nil
			}
			return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}
		}}.Convert("main.conf")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range r.Settings {
		list = append(list, map[bool]string{true: "# "}[s.Disabled]+s.Key+" = "+s.Value)
	}
	for _, r := range r.Remarks {
		kind := "differs"
		if r.Refused {
			kind = "refused"
		} else if r.Ignored {
			kind = "ignored"
		}
		list = append(list, fmt.Sprintf("%s:%d %s %s", filepath.Base(r.File), r.Line, r.Option, kind))
	}
	return list
}

// expect checks that got has each line of want. No line may contain a text that want has after "!".
func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	all := strings.Join(got, "\n")
	for _, w := range want {
		if text, absent := strings.CutPrefix(w, "!"); absent && strings.Contains(all, text) || !absent && !slices.Contains(got, w) {
			t.Errorf("want %q in\n%s", w, all)
		}
	}
}

func TestConvert(t *testing.T) {
	const bridge = "listener 1883\nconnection far\naddress host:8883\nnotifications false\n"
	const tls = "listener 8883\ncertfile /c\nkeyfile /k\n"
	for name, tt := range map[string]struct {
		text string
		want []string
	}{
		"empty": {"", []string{"compatibility = mosquitto", "listener.tcp.local = 127.0.0.1:1883", "listener.tcp.local_2 = [::1]:1883",
			"listener.tcp.local.allow_anonymous_override = on", "acl.acl_file = allow_all", "main.conf:0 acl_file differs",
			"persistence.engine = memory", "!allow_anonymous = on"}},
		"no listener, no anonymous clients": {"allow_anonymous false\n", []string{"!anonymous_override", "main.conf:1 allow_anonymous differs"}},
		"no listener, but its option":       {"max_connections 5\n", []string{"listener.tcp.local.max_connections = 5", "!= :1883"}},
		"comments": {"listener 1883 # all\nallow_anonymous true # for now\nlistener 9001 ::1 # page\nprotocol websockets # page\nsys_interval 5 # s\n",
			[]string{"listener.tcp.default = :1883", "allow_anonymous = on", "listener.ws.default = [::1]:9001", "systree_interval = 5000"}},
		"a path keeps its #":            {"listener 1\nacl_file  /a b #1 \r\n", []string{"acl.acl_file = /a b #1"}},
		"a file named like the keyword": {"listener 1\nacl_file allow_all\n", []string{"acl.acl_file = ./allow_all"}},
		"numbers":                       {"listener 1\nmax_queued_bytes 10MB\nmax_queued_messages -5\n", []string{"max_queue_bytes = 10", "main.conf:2 max_queued_bytes differs", "max_offline_messages = -1"}},
		"invalid value":                 {"listener 1\nallow_anonymous yes\n", []string{"main.conf:2 allow_anonymous refused", "# listener.tcp.default = :1"}},
		"unknown option":                {"listener 1\nacl_fiel /a\nS3cret\n", []string{"main.conf:2 acl_fiel refused", "# listener.tcp.default = :1", "!S3cret"}},
		"option before the listener":    {"protocol mqtt\nlistener 1883\n", []string{"listener.tcp.default = :1883", "!port1883", "main.conf:1 protocol ignored"}},
		"option that opens a listener":  {"protocol websockets\nlistener 1884\n", []string{"listener.ws.default = :1883", "main.conf:1 protocol differs"}},
		"default listener":              {"port 1885\nlistener 1884\nlistener 0 /run/m.sock\n", []string{"listener.tcp.default = :1885", "listener.tcp.port1884 = :1884", "listener.tcp.port0 = local:/run/m.sock:0"}},
		"interface":                     {"listener 9001 lo\nprotocol websockets\nlistener 1\nbind_interface lo\nsocket_domain ipv6\n", []string{"listener.ws.default = 127.0.0.1:9001", "listener.ws.port9001 = [::1]:9001", "listener.tcp.default = [::1]:1"}},
		"unknown interface":             {"listener 1\nbind_interface eth9\n", []string{"main.conf:2 bind_interface refused", "!listener.tcp"}},
		"address family":                {"listener 1\nsocket_domain ipv4\nlistener 2 ::\n", []string{"listener.tcp.default = 0.0.0.0:1", "listener.tcp.port2.ipv6_only = on"}},
		"packet size over WebSocket":    {"max_packet_size 2000\nlistener 1\nprotocol websockets\n", []string{"main.conf:1 max_packet_size differs"}},
		"limit of one listener":         {"listener 1\nmax_qos 1\nlistener 2\n", []string{"!max_qos = ", "main.conf:2 max_qos differs"}},
		"limit of all listeners":        {"listener 1\nmax_qos 1\nlistener 2\nmaximum_qos 1\n", []string{"max_qos = 1", "!qos differs"}},
		"unsupported listener":          {"listener 1\npsk_hint x\nlistener 2\n", []string{"# listener.tcp.default = :1", "listener.tcp.port2 = :2", "main.conf:2 psk_hint refused"}},
		"certificates as users":         {tls + "require_certificate true\nuse_identity_as_username true\n", []string{"listener.ssl.port8883.allow_anonymous_override = on", "!refused"}},
		"identity without certificates": {tls + "use_identity_as_username true\n", []string{"main.conf:4 use_identity_as_username refused", "!override"}},
		"identity without TLS":          {"listener 1\nrequire_certificate true\nuse_identity_as_username true\n", []string{"main.conf:2 require_certificate ignored", "!override"}},
		"per listener": {"per_listener_settings true\nlistener 1\npassword_file /p\nacl_file /a\nlistener 2\nallow_anonymous true\nlistener 3\n", []string{
			"passwd.listener.tcp.port1 = /p", "acl.listener.tcp.port1 = /a", "passwd.listener.tcp.port2 = allow_all", "acl.listener.tcp.port2 = allow_all",
			"listener.tcp.port2.allow_anonymous_override = on", "!port1.allow_anonymous", "passwd.listener.tcp.port3 = /dev/null", "main.conf:5 acl_file differs"}},
		"per listener too late": {"acl_file /a\nper_listener_settings true\nlistener 1\n", []string{"main.conf:2 per_listener_settings refused"}},
		"logs": {"log_dest syslog\nlog_dest none\nlog_dest stdout\nlog_dest file /l\nlog_dest topic\nlog_type error\nlog_type notice\n", []string{
			"log.console = both", "log.console.stream = stdout", "log.console.file = /l", "!log.syslog", "log.console.level = notice", "main.conf:5 log_dest differs"}},
		"persistence": {"persistence true\npersistence_location /d/\npersistent_client_expiration 2m\n", []string{"persistence.engine = pebble", "data_dir = /d/lunemq", "persistent_client_expiration = 60d"}},

		"bridge topics": {bridge + "topic # IN\ntopic s/# both 2 x/ # c\ntopic \"\" in 1 here/x there/y\ntopic a out # c\n", []string{"bridge.tcp.far.topic.1 = * in 0 retain",
			"bridge.tcp.far.topic.2 = s/* both 2 retain x/ $empty", "bridge.tcp.far.topic.3 = $empty in 1 retain here/x there/y", "bridge.tcp.far.topic.4 = a out 0 retain"}},
		"bridge without RETAIN": {bridge + "topic a out\nbridge_outgoing_retain false\n", []string{"bridge.tcp.far.topic.1 = a out 0"}},
		"bridge addresses":      {"connection a.b\naddress ::1:1884 two\n", []string{"bridge.tcp.a_b = [::1]:1884", "bridge.tcp.a_b.fallback_addresses = two:1883", "bridge.tcp.a_b.notifications = on", "main.conf:1 connection differs"}},
		"bridge checks the CA":  {bridge + "bridge_cafile /ca\nbridge_insecure true\n", []string{"bridge.ssl.far.verify_hostname = off", "!.insecure"}},
		"bridge with own CAs":   {bridge + "bridge_capath /own\n", []string{"# bridge.ssl.far = host:8883", "main.conf:5 bridge_capath refused"}},
		"bridge with a PSK":     {bridge + "bridge_psk 00\n", []string{"# bridge.tcp.far = host:8883"}},
		"bridge state":          {bridge + "notification_topic s\nnotifications_local_only true\nround_robin true\n", []string{"bridge.tcp.far.notification_topic = s", "bridge.tcp.far.notifications_local_only = on", "bridge.tcp.far.round_robin = on"}},
		"subject":               {"listener 1\ncertfile c\nkeyfile k\ncafile a\nrequire_certificate true\nuse_subject_as_username true\n", []string{"listener.ssl.port1.identity_field = subject", "listener.ssl.port1.use_identity_as_username = on"}},
		"bridge option alone":   {"address x\n", []string{"main.conf:1 address refused"}},

		// The options of Mosquitto 2.1, from its manual.
		"HTTP API":         {"listener 1883\nlistener 9883\nprotocol http_api\n", []string{"!9883", "main.conf:3 protocol differs"}},
		"system CAs":       {bridge + "bridge_tls_use_os_certs true\n", []string{"bridge.ssl.far = host:8883"}},
		"PROXY header":     {"listener 1\nenable_proxy_protocol 2\n", []string{"listener.tcp.default.proxy_protocol = on", "listener.tcp.default.proxy_protocol_use_cn_as_username = off"}},
		"TLS at the proxy": {"listener 1\nenable_proxy_protocol 2\nrequire_certificate true\n", []string{"main.conf:2 enable_proxy_protocol refused"}},
		"versions":         {"listener 1\naccept_protocol_versions 4, 5\n", []string{"listener.tcp.default.allowed_protocol_versions = 4,132,5"}},
		"origins":          {"listener 1\nprotocol websockets\nwebsockets_origin https://a\nwebsockets_origin https://b\n", []string{"listener.ws.default.allowed_origins = https://a,https://b"}},
		"anonymous, but not here": {"allow_anonymous true\nlistener 1\nlistener_allow_anonymous false\nlistener 2\n", []string{
			"!allow_anonymous = on", "!port1.allow_anonymous", "listener.tcp.port2.allow_anonymous_override = on"}},
		"file plugins": {"listener 1\nplugin /lib/mosquitto_acl_file.so\nplugin_opt_acl_file /a\nglobal_plugin mosquitto_password_file.so\nplugin_opt_password_file /p\n",
			[]string{"acl.acl_file = /a", "passwd.password_file = /p", "!refused"}},
		"named plugins": {"plugin_load x mosquitto_acl_file.so\nplugin_opt_acl_file /a\nlistener 1\nplugin_use x\nlistener 2\n",
			[]string{"acl.listener.tcp.port1 = /a", "acl.listener.tcp.port2 = allow_all"}},
		"dynamic security": {"listener 1\nplugin /lib/mosquitto_dynamic_security.so\nplugin_opt_config_file /c\n", []string{"users.dynamic_security = on",
			"users.dynamic_security_file = /c", "plugins.acl = off", "!allow_all", "!check_usernames", "!refused"}},
		"dynamic security on one listener": {"per_listener_settings true\nlistener 1\nplugin mosquitto_dynamic_security.so\nplugin_opt_config_file /c\nlistener 2\n", []string{
			"listener.tcp.port1.auth_plugins = users", "listener.tcp.port1.authz_plugins = users", "listener.tcp.port2.auth_plugins = passwd", "!refused"}},
		"dynamic security without a file": {"listener 1\nplugin mosquitto_dynamic_security.so\n", []string{"main.conf:2 plugin refused", "# listener.tcp.default = :1"}},
		"two ACL files":                   {"listener 1\nacl_file /b\nplugin mosquitto_acl_file.so\nplugin_opt_acl_file /a\n", []string{"main.conf:4 plugin_opt_acl_file refused"}},
		"other plugin":                    {"listener 1\nallow_anonymous true\nplugin go-auth.so\nplugin_opt_config_file /c\n", []string{"main.conf:3 plugin refused", "# listener.tcp.default = :1"}},
	} {
		t.Run(name, func(t *testing.T) { expect(t, convert(t, map[string]string{"main.conf": tt.text}), tt.want...) })
	}
}

// TestConvert_IncludeDir: the files of a directory are read in Mosquitto's order, and each has its own current listener.
func TestConvert_IncludeDir(t *testing.T) {
	expect(t, convert(t, map[string]string{
		"main.conf": "listener 1\ninclude_dir d\nmax_packet_size 9999\nmax_connections 7\ninclude_dir missing\n",
		"d/a.conf":  "sys_interval 3\ninclude_dir e\nuse_username_as_clientid false\nlistener 2\n", "d/B.conf": "sys_interval 2\nmax_packet_size 1111\n",
		"d/x.txt": "sys_interval 4\n", "e/a.conf": "retain_available false\n",
	}), "systree_interval = 2000", "max_packet_size = 9999", "# listener.tcp.default.max_connections = 7", "!retain_available",
		"a.conf:2 include_dir ignored", "a.conf:3 use_username_as_clientid ignored", "main.conf:5 include_dir refused")
}

// TestConvert_StableNames: a listener keeps its name when another one is added before it. A reload would otherwise apply
// the new listener's weaker settings to the running one.
func TestConvert_StableNames(t *testing.T) {
	const tls = "certfile /c\nkeyfile /k\n"
	for _, tt := range []struct{ head, added, running, want string }{
		{"", "listener 8883\n" + tls, "listener 8884\n" + tls + "require_certificate true\n", "listener.ssl.port8884.require_certificate = on"},
		{"", "listener 8883 ::1\n" + tls, "listener 8883\n" + tls + "require_certificate true\n", "listener.ssl.port8883.require_certificate = on"},
		{"per_listener_settings true\n", "listener 1883 127.0.0.1\nallow_anonymous true\n", "listener 1883 10.0.0.1\npassword_file /p\n",
			"passwd.listener.tcp.port1883_10_0_0_1 = /p"},
	} {
		expect(t, convert(t, map[string]string{"main.conf": tt.head + tt.running}), tt.want)
		expect(t, convert(t, map[string]string{"main.conf": tt.head + tt.added + tt.running}), tt.want)
	}
}

// TestExamples: no option is dropped silently.
func TestExamples(t *testing.T) {
	for _, x := range Examples() {
		if len(x.Settings)+len(x.Remarks) == 0 {
			t.Errorf("%q has neither a setting nor a remark", x.Line)
		}
	}
}

func TestRecognize(t *testing.T) {
	for text, want := range map[string]bool{
		"":                                       false,
		"# c\n\nlistener 1883\n":                 true,
		"max_packet_size = 5\n":                  false,
		"max_packet_size=5\n":                    false,
		"include conf.d/*.conf\n":                false,
		"include_dir /etc/mosquitto/c.d\n":       true,
		"plugin_opt_x y\n":                       true,
		"future_option 1\nlistener 1\n":          true,
		"allow_anonymous true\nnodename = a@b\n": false,
	} {
		if got := Recognize("x.conf", []byte(text)); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
	if !Recognize("/etc/mosquitto.conf", []byte("# nothing\n")) || Recognize("mosquitto.conf", []byte("nodename = a@b\n")) {
		t.Error("the name decides only about a file without settings")
	}
}
