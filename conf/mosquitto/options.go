package mosquitto

import "strings"

// part is the part of a configuration that an option belongs to.
type part uint8

const (
	general         part = iota
	access               // the current listener with per_listener_settings, otherwise general
	plugins              // like access, but see takePlugin
	defaultListener      // the listener that has no listener line
	listener             // the last listener before it in its file, or else the default listener
	listenerTLS          // like listener, but only effective with TLS
	bridge               // the last bridge before it in its file
	bridgeTLS            // like bridge, but only effective with TLS
)

// syntax is how Mosquitto reads the value of an option. All but wholeLine ignore what follows the first word.
type syntax uint8

const (
	wholeLine syntax = iota
	word
	boolean // true, false, 1 or 0
	integer // the leading digits, as with atoi
)

// option is an option of mosquitto.conf. One without a conversion or a text depends on others, and is converted
// with its listener or bridge, or in general.go.
type option struct {
	name    string // with * at its end: all names with this prefix
	example string // a value, for the reference and the tests
	part    part
	syntax  syntax
	values  string // all valid values, separated by |; "" = any
	to      conversion

	// At most one of these texts is set. It is reported unless the value is among those in same, separated by |.
	unsupported string // the broker must not start: what to use instead
	differs     string // what is different in LuneMQ
	unneeded    string // why it has no effect
	same        string
}

// find returns the option with a name, or nil.
func find(name string) *option {
	for i := range options {
		prefix, open := strings.CutSuffix(options[i].name, "*")
		if options[i].name == name || open && strings.HasPrefix(name, prefix) {
			return &options[i]
		}
	}
	return nil
}

const (
	assignedID   = "the client identifiers that LuneMQ assigns begin with anon-"
	preSharedKey = "LuneMQ has no TLS with pre-shared keys; use certificates"
	logFormat    = "each log line has a timestamp, in the format of log.console.file.format"
	alwaysSaved  = "with persistence, each change is on disk before it is acknowledged"
	noEngine     = "LuneMQ reads keys from PEM files, not from OpenSSL engines"
	localBridge  = "a bridge does not log in to its own broker"
	notLazy      = "a bridge connects at the start, and reconnects whenever the connection is lost"
	allSuites13  = "all three cipher suites of TLS 1.3 are enabled, and cannot be chosen"
	keepAliveTCP = "a bridge detects a lost connection by keepalive_interval alone"
)

// options has all options of Mosquitto 2.0 and 2.1.
var options = []option{
	{name: "acl_file", example: "/etc/mosquitto/acl", part: access},
	{name: "allow_anonymous", example: "true", part: access, syntax: boolean},
	{name: "allow_duplicate_messages", example: "true", syntax: boolean, same: "true",
		to:      converted(words("true", "each", "false", "merge"), "overlapping_subscriptions"),
		differs: "it applies to MQTT 5.0 clients too, unless their subscriptions have different identifiers"},
	{name: "allow_zero_length_clientid", example: "false", part: access, syntax: boolean},
	{name: "auto_id_prefix", example: "auto-", part: access, differs: assignedID},
	{name: "autosave_interval", example: "1800", syntax: integer, unneeded: alwaysSaved},
	{name: "autosave_on_changes", example: "true", syntax: boolean, unneeded: alwaysSaved},
	{name: "check_retain_source", example: "true", syntax: boolean, same: "false",
		differs: "a retained message is still delivered after its publisher has lost the permission to publish it; remove it with lunemq-admin retain delete"},
	{name: "clientid_prefixes", example: "device-"},
	{name: "connection_messages", example: "false", syntax: boolean, same: "true",
		differs: "connections are logged unless log.console.level is notice or higher"},
	{name: "enable_control_api", example: "true", syntax: boolean, same: "false",
		differs: "LuneMQ has no $CONTROL topics; use lunemq-admin or the HTTP API"},
	{name: "global_max_clients", example: "1000", syntax: integer, to: converted(unlimited("0"), "global_max_clients")},
	{name: "global_max_connections", example: "1000", syntax: integer, to: converted(unlimited("infinity"), "global_max_connections")},
	{name: "include_dir", example: "/etc/mosquitto/conf.d"},
	{name: "log_dest", example: "file /var/log/mosquitto/mosquitto.log"},
	{name: "log_facility", example: "5", syntax: integer,
		to: converted(func(v string) string { return "local" + v }, "log.syslog.facility")},
	{name: "log_timestamp", example: "false", syntax: boolean, same: "true", differs: logFormat},
	{name: "log_timestamp_format", example: "%s", differs: logFormat},
	{name: "log_type", example: "warning", syntax: word,
		values: "debug|error|warning|notice|information|subscribe|unsubscribe|websockets|internal|none|all"},
	{name: "max_inflight_bytes", example: "1000", syntax: integer, same: "0",
		differs: "messages in flight are limited only by their number; max_output_bytes limits the output buffer"},
	{name: "max_inflight_messages", example: "50", syntax: integer, to: inflight},
	{name: "max_keepalive", example: "600", syntax: integer, to: converted(words("65535", "0"), "max_keepalive"), same: "0|65535",
		differs: "MQTT 3.1 and 3.1.1 clients with a longer keep alive, or with none, are refused; Mosquitto 2.0.11 accepts them"},
	{name: "max_packet_size", example: "100000", syntax: integer, to: same("max_packet_size")},
	{name: "max_queued_bytes", example: "1000000", syntax: integer, to: converted(unlimited("0"), "max_queue_bytes")},
	{name: "max_queued_messages", example: "500", syntax: integer,
		to: converted(unlimited("-1"), "max_offline_messages", "max_online_messages")},
	{name: "memory_limit", example: "500000000", syntax: integer, to: converted(words("0", "70%"), "memory_limit"),
		differs: "it limits the whole process, which needs more memory than Mosquitto, and packets to a 128th of the limit; 0 means 70% of the machine"},
	{name: "message_size_limit", example: "10000", syntax: integer, to: same("max_payload_size"), same: "0",
		differs: "an MQTT 5.0 client gets the reason code 0x83 for a larger payload; the standard does not allow Mosquitto's 0x95 there"},
	{name: "packet_buffer_size", example: "4096", syntax: integer, unneeded: "buffers are sized automatically"},
	{name: "password_file", example: "/etc/mosquitto/passwd", part: access},
	{name: "per_listener_settings", example: "true", syntax: boolean},
	{name: "persistence", example: "true", syntax: boolean},
	{name: "persistence_file", example: "mosquitto.db", unneeded: "LuneMQ has its own store, and reads this file only with lunemq import"},
	{name: "persistence_location", example: "/var/lib/mosquitto/"},
	{name: "persistent_client_expiration", example: "2m", syntax: word, to: converted(expiry, "persistent_client_expiration"),
		differs: "it does not shorten the session expiry interval that an MQTT 5.0 client requests"},
	{name: "pid_file", example: "/run/mosquitto/mosquitto.pid", unneeded: "LuneMQ stays in the foreground, and writes its process ID to the file lock in data_dir"},
	{name: "psk_file", example: "/etc/mosquitto/psk", part: access, differs: preSharedKey},
	{name: "queue_qos0_messages", example: "true", syntax: boolean, same: "false",
		differs: "QoS 0 messages are not queued for offline clients; with upgrade_outgoing_qos true they are, for subscriptions with QoS 1 or 2"},
	{name: "retain_available", example: "false", syntax: boolean, to: onOff("retain_available")},
	{name: "retain_expiry_interval", example: "60", syntax: integer, unneeded: "expired retained messages are removed automatically"},
	{name: "retained_persistence", example: "true", syntax: boolean},
	{name: "retry_interval", example: "20", unneeded: "Mosquitto ignores it too"},
	{name: "set_tcp_nodelay", example: "true", syntax: boolean, unneeded: "TCP_NODELAY is always set"},
	{name: "sys_interval", example: "60", syntax: integer, to: converted(milliseconds, "systree_interval")},
	{name: "upgrade_outgoing_qos", example: "true", syntax: boolean, to: onOff("upgrade_outgoing_qos")},
	{name: "user", example: "mosquitto", differs: "LuneMQ does not change its user; start it as the user that it should run as, not as root"},
	{name: "websockets_headers_size", example: "4096", syntax: integer, unneeded: "listener.max_header_value_length limits headers"},
	{name: "websockets_log_level", example: "0", syntax: integer, unneeded: "log.console.level selects what is logged"},

	{name: "auth_opt_*", example: "x", part: plugins},
	{name: "auth_plugin", example: "/usr/lib/auth.so", part: plugins, syntax: word},
	{name: "auth_plugin_deny_special_chars", example: "true", part: plugins, syntax: boolean},
	{name: "global_plugin", example: "/usr/lib/plugin.so", part: plugins, syntax: word},
	{name: "plugin", example: "/usr/lib/plugin.so", part: plugins, syntax: word},
	{name: "plugin_load", example: "name /usr/lib/plugin.so", part: plugins},
	{name: "plugin_opt_*", example: "x", part: plugins},
	{name: "plugin_use", example: "rules", part: plugins},

	{name: "bind_address", example: "10.0.0.1", part: defaultListener},
	{name: "port", example: "1884", part: defaultListener, syntax: integer},

	{name: "accept_protocol_versions", example: "4,5", part: listener, to: converted(protocolVersions, "allowed_protocol_versions")},
	{name: "bind_interface", example: "eth0", part: listener},
	{name: "cafile", example: "/etc/mosquitto/ca.crt", part: listenerTLS, to: same("cafile")},
	{name: "capath", example: "/etc/mosquitto/ca", part: listenerTLS},
	{name: "certfile", example: "/etc/mosquitto/server.crt", part: listener, to: same("certfile")},
	{name: "ciphers", example: "ECDHE-RSA-AES128-GCM-SHA256", part: listenerTLS, to: same("ciphers")},
	{name: "ciphers_tls1.3", example: "TLS_AES_128_GCM_SHA256", part: listenerTLS, differs: allSuites13},
	{name: "crlfile", example: "/etc/mosquitto/crl.pem", part: listenerTLS, to: same("crlfile")},
	{name: "dhparamfile", example: "/etc/mosquitto/dh.pem", part: listenerTLS, differs: "LuneMQ has no DHE cipher suites, so clients must support ECDHE or RSA key exchange"},
	{name: "disable_client_cert_date_checks", example: "true", part: listenerTLS, syntax: boolean, same: "false",
		differs: "client certificates that are expired or not yet valid are refused"},
	{name: "enable_proxy_protocol", example: "2", part: listener, syntax: integer, values: "1|2", to: proxyProtocol,
		differs: "both versions of the PROXY header are accepted"},
	{name: "http_dir", example: "/var/www", part: listener, differs: "LuneMQ serves no files; use a web server"},
	{name: "keyfile", example: "/etc/mosquitto/server.key", part: listenerTLS, to: same("keyfile")},
	{name: "listener", example: "1884 10.0.0.1", part: listener},
	{name: "listener_allow_anonymous", example: "true", part: listener, syntax: boolean},
	{name: "listener_auto_id_prefix", example: "auto-", part: listener, differs: assignedID},
	{name: "max_connections", example: "1000", part: listener, syntax: integer, same: "-1|0",
		to:      converted(unlimited("infinity"), "max_connections"),
		differs: "further connections wait until one ends, instead of being closed"},
	{name: "max_qos", example: "1", part: listener, syntax: integer, values: "0|1|2"},
	{name: "max_topic_alias", example: "20", part: listener, syntax: integer},
	{name: "max_topic_alias_broker", example: "20", part: listener, syntax: integer},
	{name: "maximum_qos", example: "1", part: listener, syntax: integer, values: "0|1|2"},
	{name: "mount_point", example: "site1/", part: listener,
		unsupported: "a mountpoint in LuneMQ isolates its clients instead of prefixing their topics; if no other listener needs their messages, " +
			"use the listener setting mountpoint, and remove the prefix from the ACL file"},
	{name: "protocol", example: "websockets", part: listener, syntax: word, values: "mqtt|websockets|http_api"},
	{name: "proxy_protocol_v2_require_tls", example: "true", part: listener, syntax: boolean, same: "false",
		unsupported: "LuneMQ does not check whether the client used TLS; let the proxy accept only TLS"},
	{name: "psk_hint", example: "hint", part: listener, unsupported: preSharedKey},
	{name: "require_certificate", example: "true", part: listenerTLS, syntax: boolean, to: onOff("require_certificate")},
	{name: "socket_domain", example: "ipv4", part: listener, syntax: word, values: "ipv4|ipv6"},
	{name: "tls_engine", example: "pkcs11", part: listenerTLS, unsupported: noEngine},
	{name: "tls_engine_kpass_sha1", example: "00", part: listenerTLS, unsupported: noEngine},
	{name: "tls_keyform", example: "engine", part: listenerTLS, same: "pem", unsupported: noEngine},
	{name: "tls_version", example: "tlsv1.3", part: listenerTLS, to: converted(tlsVersions, "tls_version")},
	{name: "use_identity_as_username", example: "true", part: listenerTLS, syntax: boolean, to: onOff("use_identity_as_username")},
	{name: "use_subject_as_username", example: "true", part: listenerTLS, syntax: boolean},
	{name: "use_username_as_clientid", example: "true", part: listener, syntax: boolean, to: onOff("use_username_as_clientid")},
	{name: "websockets_origin", example: "https://example.com", part: listener},

	{name: "address", example: "10.0.0.2:1883", part: bridge},
	{name: "addresses", example: "10.0.0.2:1883 10.0.0.3:1883", part: bridge},
	{name: "bridge_alpn", example: "mqtt", part: bridgeTLS, to: same("alpn")},
	{name: "bridge_attempt_unsubscribe", example: "false", part: bridge, syntax: boolean, same: "true",
		differs: "a bridge always removes the subscriptions that it no longer needs"},
	{name: "bridge_bind_address", example: "10.0.0.1", part: bridge, differs: "the operating system chooses the source address"},
	{name: "bridge_cafile", example: "/etc/mosquitto/ca.crt", part: bridge, to: same("cafile")},
	{name: "bridge_capath", example: "/etc/ssl/certs", part: bridge},
	{name: "bridge_certfile", example: "/etc/mosquitto/client.crt", part: bridgeTLS, to: same("certfile")},
	{name: "bridge_ciphers", example: "AES128-SHA", part: bridgeTLS, differs: "a bridge offers Go's default cipher suites, which cannot be chosen"},
	{name: "bridge_ciphers_tls1.3", example: "TLS_AES_128_GCM_SHA256", part: bridgeTLS, differs: allSuites13},
	{name: "bridge_identity", example: "name", part: bridge, unsupported: preSharedKey},
	{name: "bridge_insecure", example: "true", part: bridgeTLS, syntax: boolean,
		to: converted(words("true", "off", "false", "on"), "verify_hostname")},
	{name: "bridge_keyfile", example: "/etc/mosquitto/client.key", part: bridgeTLS, to: same("keyfile")},
	{name: "bridge_max_packet_size", example: "10000", part: bridge, syntax: integer, to: same("max_packet_size")},
	{name: "bridge_max_topic_alias", example: "10", part: bridge, syntax: integer, unneeded: "a bridge uses no topic aliases"},
	{name: "bridge_outgoing_retain", example: "false", part: bridge, syntax: boolean},
	{name: "bridge_protocol_version", example: "mqttv50", part: bridge, syntax: word, values: "mqttv31|mqttv311|mqttv50",
		to: converted(words("mqttv31", "3", "mqttv311", "4", "mqttv50", "5"), "mqtt_version")},
	{name: "bridge_psk", example: "00", part: bridge, unsupported: preSharedKey},
	{name: "bridge_receive_maximum", example: "20", part: bridge, syntax: integer, differs: "the receive maximum of a bridge cannot be set"},
	{name: "bridge_reload_type", example: "lazy", part: bridge, syntax: word, same: "immediate", differs: "a changed bridge reconnects immediately"},
	{name: "bridge_require_ocsp", example: "true", part: bridgeTLS, syntax: boolean, same: "false",
		unsupported: "a bridge cannot check OCSP responses; remove the line to connect without that check"},
	{name: "bridge_session_expiry_interval", example: "3600", part: bridge, syntax: integer,
		differs: "the session at the other broker does not expire, unless cleansession is true"},
	{name: "bridge_tcp_keepalive", example: "60 10 3", part: bridge, differs: keepAliveTCP},
	{name: "bridge_tcp_user_timeout", example: "1000", part: bridge, syntax: integer, differs: keepAliveTCP},
	{name: "bridge_tls_use_os_certs", example: "true", part: bridge, syntax: boolean},
	{name: "bridge_tls_version", example: "tlsv1.3", part: bridgeTLS, to: converted(tlsVersions, "tls_version")},
	{name: "cleansession", example: "true", part: bridge, syntax: boolean, to: onOff("cleansession"), same: "false",
		differs: "it applies only to the session at the other broker; outgoing messages are queued while the bridge is disconnected"},
	{name: "clientid", example: "site1", part: bridge, to: same("client_id")},
	{name: "connection", example: "head-office", part: bridge, syntax: word},
	{name: "idle_timeout", example: "60", part: bridge, syntax: integer, unneeded: notLazy},
	{name: "keepalive_interval", example: "30", part: bridge, syntax: integer, to: converted(bridgeKeepAlive, "keepalive_interval")},
	{name: "local_cleansession", example: "true", part: bridge, syntax: boolean, same: "false",
		differs: "outgoing messages are always queued while the bridge is disconnected"},
	{name: "local_clientid", example: "bridge1", part: bridge, unneeded: localBridge},
	{name: "local_password", example: "secret", part: bridge, unneeded: localBridge},
	{name: "local_username", example: "bridge1", part: bridge, differs: localBridge + ", and the ACL file does not apply to it; only its topic lines restrict it"},
	{name: "notification_topic", example: "bridges/1", part: bridge, to: same("notification_topic")},
	{name: "notifications", example: "true", part: bridge, syntax: boolean},
	{name: "notifications_local_only", example: "true", part: bridge, syntax: boolean, to: onOff("notifications_local_only")},
	{name: "password", example: "secret", part: bridge, to: same("password")},
	{name: "remote_clientid", example: "site1", part: bridge, to: same("client_id")},
	{name: "remote_password", example: "secret", part: bridge, to: same("password")},
	{name: "remote_username", example: "site1", part: bridge, to: same("username")},
	{name: "restart_timeout", example: "10 60", part: bridge, to: converted(longestDelay, "restart_timeout"),
		differs: "this sets the longest delay; the first attempts to reconnect come sooner"},
	{name: "round_robin", example: "true", part: bridge, syntax: boolean, to: onOff("round_robin")},
	{name: "start_type", example: "lazy", part: bridge, syntax: word, same: "automatic", differs: notLazy},
	{name: "threshold", example: "10", part: bridge, syntax: integer, unneeded: notLazy},
	{name: "topic", example: "sales/# out 1 \"\" site1/", part: bridge},
	{name: "try_private", example: "false", part: bridge, syntax: boolean, to: onOff("try_private")},
	{name: "username", example: "site1", part: bridge, to: same("username")},
}
