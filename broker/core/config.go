package core

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf/value"
)

// Config is the configuration of the broker.
type Config struct {
	_ struct{} `doc:"Node"`

	NodeName        value.NodeName `key:"nodename" default:"lunemq@127.0.0.1" reload:"restart" doc:"Name of this node: NAME@HOST. $SYS topics and metric labels contain it."`
	Compatibility   string         `key:"compatibility" default:"lunemq" vernemq:"vernemq" mosquitto:"mosquitto" enum:"vernemq,mosquitto,lunemq" reload:"restart" doc:"Which defaults apply where the brokers differ: vernemq = VerneMQ's, mosquitto = Mosquitto's, lunemq = safer ones. The default is vernemq if the configuration file is named vernemq.conf or a variable DOCKER_VERNEMQ_... is set, and mosquitto if the file is in Mosquitto's format."`
	DataDir         string         `key:"data_dir" default:"/var/lib/lunemq" reload:"restart" doc:"Directory for sessions, messages and all other data. It is created if missing."`
	ShutdownTimeout time.Duration  `key:"shutdown_timeout" default:"15" unit:"s" range:"1s..1h" reload:"live" doc:"Time limit for a graceful shutdown, during which clients are disconnected and persistent data is written."`

	Access struct {
		_              struct{}      `doc:"Access control"`
		AllowAnonymous bool          `key:"allow_anonymous" default:"off" reload:"live" doc:"Accept clients without a user name and skip authentication for them. They still need permission from a plugin, such as the ACL, to publish and subscribe."`
		CheckUsernames bool          `key:"check_usernames" default:"on" vernemq:"off" risk:"where anonymous clients are accepted, a client has the rights of any user name that it sends" when:"allow_anonymous,allow_anonymous_override" reload:"live" doc:"Authenticate clients that send a user name even where anonymous clients are accepted. on: plugins check the user name and password and refuse the client if they are wrong; if no plugin can check them, the client is anonymous. off: except for stored users with a password, every client gets the permissions of the user name that it sends."`
		RefuseWill     bool          `key:"refuse_unauthorized_will" default:"on" mosquitto:"off" reload:"live" doc:"Refuse a client that may not publish its will. off: the client connects without a will."`
		RefusalMemory  time.Duration `key:"login_refusal_memory" default:"10" unit:"s" range:"0..1h" reload:"live" doc:"After the same user name and password from the same address were refused three times in a row, refuse them for this long without asking the authentication plugins. This protects a database or directory from devices that retry with an old password. 0 = always ask."`
		// Plugins by name.
		Plugins map[string]PluginConfig `key:"plugins.NAME" names:"" native:"true" reload:"live" doc:"Plugins to enable. They are called in order of priority, lowest first; plugins without a priority follow, sorted by name."`
	}

	Sessions struct {
		_ struct{} `doc:"Sessions and queues"`
		session.Config
		SharePolicy   string                           `key:"shared_subscription_policy" default:"prefer_local" enum:"prefer_local,random,local_only,prefer_online_before_local" reload:"live" doc:"Selects the member of a shared subscription that receives a message. Connected members are preferred. They are chosen round-robin, or at random with the value random. With local_only, a group without a member on the publisher's node gets only its wills and delayed messages."`
		ShareStrategy string                           `key:"shared_subscription_strategy" default:"round_robin" enum:"round_robin,hash_clientid,hash_topic,sticky" reload:"live" doc:"Which messages of a shared subscription go to the same member. round_robin: none, shared_subscription_policy decides. hash_clientid: those of one publisher. hash_topic: those of one topic. sticky: like hash_clientid, but a connected publisher keeps its member when others join. Set the same value on all nodes."`
		ShareGroups   map[string]ShareGroup            `key:"shared_subscription_group.NAME" reload:"live" doc:"Settings of the shared subscriptions $share/NAME/..., in all mountpoints."`
		AutoSubscribe map[string]conn.AutoSubscription `key:"auto_subscribe.NAME" reload:"new sessions" doc:"A subscription that the broker makes for clients when they connect."`
		Overlapping   string                           `key:"overlapping_subscriptions" default:"merge" enum:"merge,each" reload:"restart" doc:"How to deliver a message that matches several subscriptions of one session: merge = one delivery at the highest QoS, plus a separate one for each MQTT 5.0 subscription identifier; each = one delivery per subscription."`
	}

	Listeners listener.Config

	Pressure pressure.Config

	Metrics struct {
		_         struct{} `doc:"Custom metrics"`
		MaxSeries int      `key:"metrics.max_series" default:"10000" range:"1..1000000" unit:"series" reload:"live" doc:"Maximum number of series of all metrics that scripts and topic_metric define. A series of a histogram counts as its number of buckets plus 3. Updates that need a further series are dropped and counted. Lowering the limit removes no series."`
	}

	Alarms AlarmConfig
	Admin  AdminConfig
	Log    LogConfig
}

// ShareGroup is one shared_subscription_group.NAME.
type ShareGroup struct {
	Strategy string `key:"strategy" default:"round_robin" enum:"round_robin,hash_clientid,hash_topic,sticky" doc:"Replaces shared_subscription_strategy for the shared subscriptions $share/NAME/..."`
}

func (c *Config) shareStrategies() router.Strategies {
	s := router.Strategies{Default: router.Strategy(c.Sessions.ShareStrategy), ByName: map[string]router.Strategy{}}
	for name, g := range c.Sessions.ShareGroups {
		s.ByName[name] = router.Strategy(g.Strategy)
	}
	return s
}

// autoSubscriptions returns auto_subscribe.NAME, sorted by name.
func (c *Config) autoSubscriptions() (list []conn.AutoSubscription) {
	for _, name := range slices.Sorted(maps.Keys(c.Sessions.AutoSubscribe)) {
		list = append(list, c.Sessions.AutoSubscribe[name])
	}
	return list
}

// CheckConfig implements conf.Checker. It reports errors that involve several settings.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	c.Listeners.CheckConfig(report)
	for _, name := range slices.Sorted(maps.Keys(c.Sessions.AutoSubscribe)) {
		x, key := c.Sessions.AutoSubscribe[name], "auto_subscribe."+name
		if err := x.Check(); err != nil {
			report(key, key+": "+err.Error(), "write a topic filter such as commands/${clientid}/+")
		}
	}
	if c.DataDir == "" {
		report("data_dir", "data_dir is empty", "set it to the directory for sessions and messages, such as /var/lib/lunemq")
	}
	if c.Admin.Socket == "" {
		report("admin.socket", "admin.socket is empty", "set it to the path of the socket for lunemq-admin, such as /run/lunemq/admin.sock")
	}
	for _, d := range c.Listeners.Declared() {
		if d.Client == nil {
			continue
		}
		key := "listener." + d.Spec.Name
		c.checkList(key+".auth_plugins", d.Client.AuthPlugins, report)
		c.checkList(key+".authz_plugins", d.Client.AuthzPlugins, report)
	}
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	c.Pressure.CheckLimits(report)
	c.Listeners.ConfigWarnings(report)
}

// Binds implements conf.Binder.
func (c *Config) Binds(func(string) string) []value.Bind {
	list := []value.Bind{{Setting: "admin.socket", Address: value.Address{Path: c.Admin.Socket}}}
	for _, d := range c.Listeners.Declared() {
		list = append(list, value.Bind{Setting: "listener." + d.Spec.Name, Address: d.Spec.Address})
	}
	return list
}

// checkList reports plugins in a listener's list that occur twice or are not enabled.
func (c *Config) checkList(key string, names []string, report func(key, text, remedy string)) {
	for i, n := range names {
		switch {
		case slices.Contains(names[:i], n):
			report(key, fmt.Sprintf("%s lists %q twice", key, n), "list each plugin once")
		case !c.Access.Plugins[n].On:
			report(key, fmt.Sprintf("%s lists %q, which is not an enabled plugin", key, n), "set plugins."+n+" = on or remove it from the list")
		}
	}
}

// PluginConfig configures one plugin.
type PluginConfig struct {
	On       bool `key:"" reload:"live" doc:"Enable the plugin."`
	Priority int  `key:"priority" default:"0" range:"0..1000000" reload:"live" doc:"Position in the order of plugins, lowest first. 0 = after all plugins with a priority, by name."`
}

// AdminConfig configures the administration.
type AdminConfig struct {
	_         struct{} `doc:"Administration"`
	Socket    string   `key:"admin.socket" default:"/run/lunemq/admin.sock" reload:"restart" doc:"Unix socket for lunemq-admin. Any user with access to the socket can run all commands. Its directory is created if missing."`
	Plugins   string   `key:"admin.plugin_names" default:"lunemq" vernemq:"vernemq" enum:"lunemq,vernemq" reload:"live" doc:"Names of plugins in the output of plugin show: lunemq = lua, acl, passwd; vernemq = vmq_diversity, vmq_acl, vmq_passwd. Commands accept both."`
	MinKey    int      `key:"min_apikey_length" default:"0" range:"0..4096" unit:"characters" reload:"live" doc:"Minimum length of an API key that api-key add accepts."`
	MaxExpiry int      `key:"max_apikey_expiry_days" default:"0" range:"0..36500" unit:"days" words:"unlimited=0" reload:"live" doc:"Maximum lifetime of a new API key. 0 = unlimited."`
	RateLimit int      `key:"admin.rate_limit" default:"100" range:"0..1000000" unit:"requests/s" reload:"live" doc:"Requests per second that one address may send to HTTP listeners. Each valid API key is counted separately, health checks and the dashboard's files not at all. The keys that are bound to a mountpoint share one limit for all addresses. Requests with a wrong API key are delayed like failed logins. 0 = disable both limits."`
	Hosts     []string `key:"admin.allowed_hosts" reload:"live" doc:"Comma-separated host names under which browsers may use HTTP listeners without an API key, that is, the API with noauth and the statistics of the status page. IP addresses, localhost, the name of this machine and the host in nodename are always allowed. Other names are refused so that other websites cannot use the API. Pages served under these names may also connect to WebSocket listeners; see allowed_origins."`
}

// LogConfig configures the log.
type LogConfig struct {
	_       struct{} `doc:"Logging"`
	Console string   `key:"log.console" default:"console" enum:"off,file,console,both" reload:"restart" doc:"Log destination: console = log.console.stream (under systemd the journal), file = log.console.file."`
	Stream  string   `key:"log.console.stream" default:"stderr" enum:"stderr,stdout" reload:"restart" doc:"Stream for console logging: stderr = standard error, stdout = standard output."`
	File    string   `key:"log.console.file" default:"/var/log/lunemq/console.log" reload:"restart" doc:"Log file for log.console = file or both; reopened on SIGHUP."`
	Level   string   `key:"log.console.level" default:"info" enum:"debug,info,notice,warning,error,critical,alert,emergency" reload:"live" doc:"Minimum severity that is logged. The command log level overrides it for a component until the next reload."`
	Format  string   `key:"log.console.console.format" default:"text" enum:"text,logfmt,json" reload:"restart" doc:"Format on the console: text = readable on a terminal, otherwise logfmt."`
	Form    string   `key:"log.console.file.format" default:"text" enum:"text,logfmt,json" reload:"restart" doc:"Format in the file. text means logfmt there."`

	Syslog SyslogConfig
}

// SyslogConfig configures the log's syslog output.
type SyslogConfig struct {
	On       bool   `key:"log.syslog" default:"off" reload:"restart" doc:"Send the log to a syslog server as well."`
	Level    string `key:"log.syslog.level" default:"all" enum:"all,debug,info,notice,warning,error,critical,alert,emergency" reload:"restart" doc:"Minimum severity that is sent to syslog. Lines below log.console.level are never sent."`
	Format   string `key:"log.syslog.format" default:"rfc3164" enum:"rfc3164,rfc5424" reload:"restart" doc:"Format of the syslog messages."`
	Facility string `key:"log.syslog.facility" default:"daemon" enum:"kern,user,mail,daemon,auth,syslog,lpr,news,uucp,cron,authpriv,ftp,local0,local1,local2,local3,local4,local5,local6,local7" reload:"restart" doc:"Facility of the syslog messages."`
	App      string `key:"log.syslog.app_name" default:"lunemq" reload:"restart" doc:"Program name in the syslog messages."`
	Host     string `key:"log.syslog.remote.host" reload:"restart" doc:"Host of the syslog server. Empty = /dev/log on this machine."`
	Port     int    `key:"log.syslog.remote.port" default:"514" range:"1..65535" reload:"restart" doc:"Port of the syslog server."`
	Protocol string `key:"log.syslog.remote.protocol" default:"udp" enum:"udp,tcp,tls" reload:"restart" doc:"Protocol used to reach the syslog server."`
	CAFile   string `key:"log.syslog.remote.tls.cafile" reload:"restart" doc:"CA certificates (PEM) used to verify the syslog server with the protocol tls. Empty = the system CAs."`
}
