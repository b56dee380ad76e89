---@meta
-- Hooks and libraries of LuneMQ for the Lua language server. Written by
-- `lunemq script stubs`; point workspace.library at this file's folder.

---@class lunemq.auth_on_publish
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.auth_on_publish_m5
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.auth_on_register
---@field addr string IP address of the client
---@field port integer port of the client
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field username? string user name
---@field password? string obfuscated password, see obf.decrypt
---@field clean_session boolean clean session flag
---@field clean_start boolean clean start flag
---@field client_cert? string certificate of the client in DER, with forward_connection_opts
---@field listener_addr? string address of the listener, with forward_connection_opts
---@field listener_port? integer port of the listener, with forward_connection_opts
---@field listener_type? string mqtt, mqtts, mqttws or mqttwss, with forward_connection_opts
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property
---@field certificate? table<string, any> names in the certificate of the client, with forward_connection_opts: cn, subject, issuer, and the lists san_dns, san_email, san_uri and san_ip

---@class lunemq.auth_on_register_m5
---@field addr string IP address of the client
---@field port integer port of the client
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field username? string user name
---@field password? string obfuscated password, see obf.decrypt
---@field clean_start boolean clean start flag
---@field client_cert? string certificate of the client in DER, with forward_connection_opts
---@field listener_addr? string address of the listener, with forward_connection_opts
---@field listener_port? integer port of the listener, with forward_connection_opts
---@field listener_type? string mqtt, mqtts, mqttws or mqttwss, with forward_connection_opts
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property
---@field certificate? table<string, any> names in the certificate of the client, with forward_connection_opts: cn, subject, issuer, and the lists san_dns, san_email, san_uri and san_ip

---@class lunemq.auth_on_subscribe
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field topics table of subscribe: { {filter, qos}, ... }, in 5.0 { {filter, {qos, options}}, ... }; of unsubscribe: { filter, ... }
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.auth_on_subscribe_m5
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field topics table of subscribe: { {filter, qos}, ... }, in 5.0 { {filter, {qos, options}}, ... }; of unsubscribe: { filter, ... }
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_auth_m5
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_client_gone
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field reason string why the connection ended: normal, tcp_closed, keepalive_timeout, kicked, takenover, discarded, node_lost, or the name of a reason code
---@field connection? string number of the connection in decimal, as in client events
---@field stale boolean do not mark the client offline: it has connected again after node_lost, or this node is cut off and cannot tell

---@class lunemq.on_client_offline
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field reason string why the connection ended: normal, tcp_closed, keepalive_timeout, kicked, takenover, discarded, node_lost, or the name of a reason code
---@field connection? string number of the connection in decimal, as in client events
---@field stale boolean do not mark the client offline: it has connected again after node_lost, or this node is cut off and cannot tell

---@class lunemq.on_client_wakeup
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier

---@class lunemq.on_deliver
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_deliver_m5
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_message_acked
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_offline_message
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag

---@class lunemq.on_publish
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_publish_m5
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_register
---@field addr string IP address of the client
---@field port integer port of the client
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field username? string user name
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_register_m5
---@field addr string IP address of the client
---@field port integer port of the client
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field username? string user name
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_session_expired
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier

---@class lunemq.on_sink
---@field sink string name of the sink
---@field id string identifies the message; the same in every repeat
---@field ts integer time of arrival in Unix microseconds; only in Lua
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field qos integer 0, 1 or 2
---@field topic string topic name
---@field payload string payload, any bytes
---@field retain boolean retain flag
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_subscribe
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field topics table of subscribe: { {filter, qos}, ... }, in 5.0 { {filter, {qos, options}}, ... }; of unsubscribe: { filter, ... }
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_subscribe_m5
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field topics table of subscribe: { {filter, qos}, ... }, in 5.0 { {filter, {qos, options}}, ... }; of unsubscribe: { filter, ... }
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_unsubscribe
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field topics table of subscribe: { {filter, qos}, ... }, in 5.0 { {filter, {qos, options}}, ... }; of unsubscribe: { filter, ... }
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---@class lunemq.on_unsubscribe_m5
---@field username? string user name
---@field mountpoint string mountpoint, usually empty
---@field client_id string client identifier
---@field topics table of subscribe: { {filter, qos}, ... }, in 5.0 { {filter, {qos, options}}, ... }; of unsubscribe: { filter, ... }
---@field properties table<string, any> properties of MQTT 5.0 by name, such as p_user_property

---What the broker calls, by the names of the hooks. A function without _m5 serves all MQTT versions,
---unless the script also has the one with _m5. A hook that begins with auth_ returns one of:
---
--- - nothing: the next script or plugin decides.
--- - a table of modifiers: changes the request and passes it on. The password check and the ACL
---   still decide, on the request as the client sent it.
--- - false, or {reason_code = CODE}: refuses the request.
--- - true, or true and a table of modifiers: grants it. The password check or the ACL is skipped.
---@class lunemq.hooks
---@field auth_on_publish? fun(m: lunemq.auth_on_publish): (boolean|table|nil, table?) authorize a publish, and optionally modify it
---@field auth_on_publish_m5? fun(m: lunemq.auth_on_publish_m5): (boolean|table|nil, table?) authorize a publish, and optionally modify it
---@field auth_on_register? fun(m: lunemq.auth_on_register): (boolean|table|nil, table?) authenticate a connecting client
---@field auth_on_register_m5? fun(m: lunemq.auth_on_register_m5): (boolean|table|nil, table?) authenticate a connecting client
---@field auth_on_subscribe? fun(m: lunemq.auth_on_subscribe): (boolean|table|nil, table?) authorize a subscribe, and optionally modify it
---@field auth_on_subscribe_m5? fun(m: lunemq.auth_on_subscribe_m5): (boolean|table|nil, table?) authorize a subscribe, and optionally modify it
---@field on_auth_m5? fun(m: lunemq.on_auth_m5): (boolean|table|nil, table?) one step of enhanced authentication (5.0 only, on_auth_m5)
---@field on_client_gone? fun(m: lunemq.on_client_gone) a client disconnected and its session was deleted
---@field on_client_offline? fun(m: lunemq.on_client_offline) a client disconnected and its session is kept
---@field on_client_wakeup? fun(m: lunemq.on_client_wakeup) a connection was attached to a session
---@field on_deliver? fun(m: lunemq.on_deliver): (boolean|table|nil, table?) a message is about to be sent to a client; may be rewritten or dropped, and the hook may be called again for the same delivery
---@field on_deliver_m5? fun(m: lunemq.on_deliver_m5): (boolean|table|nil, table?) a message is about to be sent to a client; may be rewritten or dropped, and the hook may be called again for the same delivery
---@field on_message_acked? fun(m: lunemq.on_message_acked) a subscriber has acknowledged a message of QoS 1 (PUBACK) or QoS 2 (PUBREC)
---@field on_offline_message? fun(m: lunemq.on_offline_message) a message was put into an offline queue
---@field on_publish? fun(m: lunemq.on_publish) a message was routed
---@field on_publish_m5? fun(m: lunemq.on_publish_m5) a message was routed
---@field on_register? fun(m: lunemq.on_register) a client has connected
---@field on_register_m5? fun(m: lunemq.on_register_m5) a client has connected
---@field on_session_expired? fun(m: lunemq.on_session_expired) an offline session expired and was removed
---@field on_sink? fun(m: lunemq.on_sink): (boolean|table|nil, table?) a sink with hook = on is about to send a message to its target; may be rewritten or skipped
---@field on_subscribe? fun(m: lunemq.on_subscribe) a client has subscribed
---@field on_subscribe_m5? fun(m: lunemq.on_subscribe_m5) a client has subscribed
---@field on_unsubscribe? fun(m: lunemq.on_unsubscribe): (boolean|table|nil, table?) filters are about to be unsubscribed; cannot be vetoed
---@field on_unsubscribe_m5? fun(m: lunemq.on_unsubscribe_m5): (boolean|table|nil, table?) filters are about to be unsubscribed; cannot be vetoed
---@field on_start? fun() This version of the script has become active.
---@field on_stop? fun() This version of the script is replaced or unloaded, or the broker shuts down.

---@type lunemq.hooks
hooks = {}

---How many Lua states a script that keeps its state has.
---@type integer?
num_states = nil

---Whether what a call changes stays for the next one.
---@type boolean?
keep_state = nil

---The messages that the hooks are called for: topic filters, or topic filters by hook name.
---@type string[]|table<string, string[]>|nil
topic_filters = nil

---How the script's answers are read; by default as the setting compatibility says. With "vernemq" a table
---of modifiers grants the request, and each MQTT version needs its own function.
---@type "lunemq"|"vernemq"|nil
compatibility = nil

---Whether functions without _m5 have the arguments and results of their _m5 variants, such as subscription options.
---@type boolean?
unified_hooks = nil

---Number of this Lua state, from 1.
---@type integer
__SCRIPT_INSTANCE_ID__ = 1

---Writes to the broker's log, with the script's name.
---@class lunemq.lib.log
log = {}

---Logs at level info.
---@param message string the line
function log.info(message) end

---Logs at level warning.
---@param message string the line
function log.warning(message) end

---Logs at level error.
---@param message string the line
function log.error(message) end

---Logs at level debug.
---@param message string the line
function log.debug(message) end

---Hides passwords from logs: auth_on_register gets them obfuscated.
---@class lunemq.lib.obf
obf = {}

---Returns the obfuscated value.
---@param value string clear text
---@return string
function obf.encrypt(value) end

---Returns the clear text; a value that is not obfuscated comes back unchanged. nil is an error.
---@param value string obfuscated value
---@return string
function obf.decrypt(value) end

---Reads and writes JSON (RFC 8259), nested at most 64 deep. The value json.null stands for null.
---@class lunemq.lib.json
json = {}

---@type any
json.null = {}

---Returns the JSON text of a table, without spaces and with sorted keys. An empty table is {}, unless it was decoded from an array or marked by json.array.
---@param value any a table; anything else gives nil
---@return string?
function json.encode(value) end

---Returns the decoded value, or nil and a message for invalid JSON. By default null becomes nil, and integers beyond 2^53 are rounded.
---@param text any a JSON text; any other type gives nil
---@param options any with {exact = true}, null becomes json.null, and integers beyond 2^53 are those of json.integer
---@return any
function json.decode(text, options) end

---Returns one value of a JSON text without decoding the rest, nil if there is none at the path, or nil and a message for invalid JSON.
---@param text any a JSON text; any other type gives nil
---@param path string names separated by dots, and array indexes from 0, such as site.id or readings[0].value; \. is a dot in a name
---@param options any with {exact = true}, null becomes json.null, and integers beyond 2^53 are those of json.integer
---@return any
function json.get(text, path, options) end

---Marks a table as an array, so that it is encoded as [] when it is empty, and returns it.
---@param table? table a table without a metatable; the default is a new one
---@return table
function json.array(table) end

---Returns an integer that is encoded without rounding: a number up to 2^53, and beyond that a value that supports tostring, .., and comparison with others of its kind.
---@param digits string a decimal integer from -2^63 to 2^64-1
---@return any
function json.integer(digits) end

---In-memory tables shared by all scripts on this node. They survive reloads, and persistent ones also survive a restart.
---@class lunemq.lib.kv
kv = {}

---Creates a table unless one with that name exists. ttl and persistent, if they are given, also change an existing table.
---@param options table name; type: set (default), ordered_set, bag or duplicate_bag; ttl: default lifetime of keys in seconds, 0 = unlimited; persistent: true or false
---@return boolean
function kv.ensure_table(options) end

---Stores each entry. In a set it replaces the value of the key, in a bag it is added to the values. The lifetime of the key starts again.
---@param name string name of the table
---@param entries table values by key
---@param ttl? number seconds after which the keys expire (default: the ttl of the table, or never)
---@return boolean
function kv.insert(name, entries, ttl) end

---Stores all entries, or none and returns false if one of the keys exists.
---@param name string name of the table
---@param entries table values by key
---@param ttl? number seconds after which the keys expire (default: the ttl of the table, or never)
---@return boolean
function kv.insert_new(name, entries, ttl) end

---Returns the array of values of a key, empty if there are none.
---@param name string name of the table
---@param key string|number|boolean key of the value
---@return table
function kv.lookup(name, key) end

---Removes a key with its values.
---@param name string name of the table
---@param key string|number|boolean key of the value
---@return boolean
function kv.delete(name, key) end

---Empties a table.
---@param name string name of the table
---@return boolean
function kv.delete_all(name) end

---Adds to the number of a key in a set, atomically, and returns the sum. A missing number counts as 0. Only a new key gets the ttl, so that it counts a fixed period.
---@param name string name of the table
---@param key string|number|boolean key of the value
---@param by? number increment (default 1)
---@param ttl? number seconds after which the keys expire (default: the ttl of the table, or never)
---@return number
function kv.incr(name, key, by, ttl) end

---Sets the lifetime of a key. Returns false if the key does not exist.
---@param name string name of the table
---@param key string|number|boolean key of the value
---@param ttl? number seconds from now; nil = never
---@return boolean
function kv.expire(name, key, ttl) end

---Returns the seconds until a key expires, math.huge if it never does, and nil if it does not exist.
---@param name string name of the table
---@param key string|number|boolean key of the value
---@return number?
function kv.ttl(name, key) end

---Returns the number of keys.
---@param name string name of the table
---@return integer
function kv.count(name) end

---Returns the sorted array of the keys: numbers, then strings, then booleans.
---@param name string name of the table
---@param prefix? string only keys that are strings and begin with it
---@return table
function kv.keys(name, prefix) end

---Returns an iterator over the keys that exist now, in the order of keys, and their values. For a bag a value is an array. The loop may change the table.
---@param name string name of the table
---@param prefix? string only keys that are strings and begin with it
---@return function
function kv.pairs(name, prefix) end

---Digests, signatures and encodings. Results of hash and hmac are raw bytes.
---@class lunemq.lib.crypto
crypto = {}

---Returns the digest of data as raw bytes.
---@param algorithm string md5, sha, sha224, sha256, sha384, sha512, sha3_224, sha3_256, sha3_384, sha3_512, blake2b, blake2s, md4 or ripemd160
---@param data string bytes
---@return string
function crypto.hash(algorithm, data) end

---Returns the HMAC (RFC 2104) of data as raw bytes.
---@param algorithm string md5, sha, sha224, sha256, sha384, sha512, sha3_224, sha3_256, sha3_384, sha3_512, blake2b, blake2s, md4 or ripemd160
---@param key string secret bytes
---@param data string bytes
---@return string
function crypto.hmac(algorithm, key, data) end

---Returns true if the signature of data is valid. Otherwise, also for an unusable key or algorithm, it returns false and the reason.
---@param algorithm string RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, EdDSA or Ed25519
---@param key string|table a public key or a certificate in PEM, or a JWK as JSON or as a table
---@param data string bytes
---@param signature string raw bytes; for ECDSA either r and s as in JWS, or DER as OpenSSL writes it
---@return boolean, string?
function crypto.verify(algorithm, key, data, signature) end

---Returns the text of a file with a public key for verify. Call it when the script loads. The script is reloaded when the file changes.
---@param file string path below script.script_dir
---@return string
function crypto.read_key(file) end

---Compares two strings in constant time.
---@param a string bytes
---@param b string bytes
---@return boolean
function crypto.equal(a, b) end

---Returns cryptographically secure random bytes.
---@param n integer how many bytes, 1 to 1024
---@return string
function crypto.random(n) end

---Returns data as lower-case hexadecimal digits.
---@param data string bytes
---@return string
function crypto.hex(data) end

---Returns data in base64 (RFC 4648 section 4) with padding.
---@param data string bytes
---@return string
function crypto.base64_encode(data) end

---Returns the decoded bytes, or nil if the text is not valid base64.
---@param text string base64, padded or not
---@return string?
function crypto.base64_decode(text) end

---Returns data in base64url (RFC 4648 section 5) without padding.
---@param data string bytes
---@return string
function crypto.base64url_encode(data) end

---Returns the decoded bytes, or nil if the text is not valid base64url.
---@param text string base64url, padded or not
---@return string?
function crypto.base64url_decode(text) end

---Hashes passwords with bcrypt. Up to bcrypt.pool_size hashes run concurrently; further calls wait. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.bcrypt
bcrypt = {}

---Returns a new salt with the cost of bcrypt.default_log_rounds.
---@return string
function bcrypt.gen_salt() end

---Returns the hash. It equals an earlier hash given as salt if the password is the same.
---@param password string clear text, of which the first 72 bytes count
---@param salt string from gen_salt, or an earlier hash ($2a$, $2b$ or $2y$)
---@return string
function bcrypt.hashpw(password, salt) end

---Caches a client's ACL rules, so that its publishes and subscriptions are authorized without calling Lua.
---@class lunemq.lib.auth_cache
auth_cache = {}

---Sets the rules of a client that is about to connect; called by auth_on_register they are valid for that connection only. A rule has pattern, max_qos, max_payload_size, allowed_retain and modifiers.
---@param mountpoint string the client's mountpoint
---@param client_id string its client identifier
---@param username? string its user name
---@param publish_acl? table array of rules; nil = nothing is allowed
---@param subscribe_acl? table array of rules; nil = nothing is allowed
---@return boolean
function auth_cache.insert(mountpoint, client_id, username, publish_acl, subscribe_acl) end

---Returns the decision of the rules about a message: true, false or modifiers.
---@param mountpoint string the client's mountpoint
---@param client_id string its client identifier
---@param topic string 
---@param qos integer 0 to 2
---@param payload string 
---@param retain boolean 
---@return boolean|table
function auth_cache.match_publish(mountpoint, client_id, topic, qos, payload, retain) end

---Returns the decision of the rules about a subscription: true, false or topics.
---@param mountpoint string the client's mountpoint
---@param client_id string its client identifier
---@param topic string a topic filter
---@param qos integer 0 to 2
---@return boolean|table
function auth_cache.match_subscribe(mountpoint, client_id, topic, qos) end

---Controls the broker. Also available as lunemq. In the hook of a client with a mountpoint, and in timers that it starts, that mountpoint is the default.
---@class lunemq.lib.vmq_api
vmq_api = {}

---Disconnects a client of this machine; lunemq-admin session disconnect also reaches the others. Returns "ok" or "not_found".
---@param subscriber_id table mountpoint and client_id
---@param options? table do_cleanup = true also deletes the session
---@return string
function vmq_api.disconnect_by_subscriber_id(subscriber_id, options) end

---Authorizes each subscription of a client of this machine again in the background, removes those that are refused, and returns "ok". If the client has rules in auth_cache, they decide: insert the new ones first. While a hook fails, the client's messages are held back.
---@param username? string arguments passed to auth_on_subscribe
---@param subscriber_id table mountpoint and client_id
---@param options? table not used
---@return string
function vmq_api.reauthorize_subscriptions(username, subscriber_id, options) end

---Publishes a message without calling hooks. Returns false if it was not published: because it exceeds max_message_size, max_packet_size or topic_max_depth, because its tenant has too many commits in progress for a message of QoS 1 or 2, or because that could cause an endless loop: the hook on_offline_message, on_deliver or on_message_acked was called for a message that followed in the same way from another one.
---@param message table topic and payload; qos, retain, mountpoint and properties as in modifiers
---@return boolean
function vmq_api.publish(message) end

---Bans clients and disconnects them: on this node at once, and on all others as soon as the ban is stored. Returns true, or false and a message.
---@param ban table one of client_id, username, network and certificate; optionally mountpoint, duration in seconds and reason
---@return boolean
function vmq_api.ban(ban) end

---Lifts a ban on all nodes, without waiting for that. Returns true, or false and a message.
---@param ban table one of client_id, username, network and certificate; optionally mountpoint
---@return boolean
function vmq_api.unban(ban) end

---Returns what a client is subscribed to as an array of {topic, qos}, or false if there is no such client.
---@param subscriber_id table mountpoint and client_id
---@return table|boolean
function vmq_api.subscriptions(subscriber_id) end

---HTTP client. Certificates are verified; up to 5 redirects are followed. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.http
http = {}

---Creates a connection pool.
---@param options table pool_id (pool_http) and size (10): connections per server
---@return boolean
function http.ensure_pool(options) end

---Sends a GET request and returns {status, headers, ref}, or false if the server could not be reached. A body longer than script.http_max_response is an error.
---@param pool_id string a pool
---@param url string http://... or https://...
---@param body? string|table request body; a table is sent as a form
---@param headers? table values by name
---@return table|boolean
function http.get(pool_id, url, body, headers) end

---Sends a PUT request and returns {status, headers, ref}, or false if the server could not be reached. A body longer than script.http_max_response is an error.
---@param pool_id string a pool
---@param url string http://... or https://...
---@param body? string|table request body; a table is sent as a form
---@param headers? table values by name
---@return table|boolean
function http.put(pool_id, url, body, headers) end

---Sends a POST request and returns {status, headers, ref}, or false if the server could not be reached. A body longer than script.http_max_response is an error.
---@param pool_id string a pool
---@param url string http://... or https://...
---@param body? string|table request body; a table is sent as a form
---@param headers? table values by name
---@return table|boolean
function http.post(pool_id, url, body, headers) end

---Sends a DELETE request and returns {status, headers, ref}, or false if the server could not be reached. A body longer than script.http_max_response is an error.
---@param pool_id string a pool
---@param url string http://... or https://...
---@param body? string|table request body; a table is sent as a form
---@param headers? table values by name
---@return table|boolean
function http.delete(pool_id, url, body, headers) end

---Returns the body of a response.
---@param ref string ref of a response
---@return string
function http.body(ref) end

---Custom metrics, which all exporters show. They keep their values when the script is reloaded.
---@class lunemq.lib.metrics
metrics = {}

---Declares a counter, a number that only rises.
---@param name string letters, digits and underscores
---@param options? table labels (array of names), help, unit, expire (seconds without an update after which a series is removed; default never), max_series (default 1000), decimals (places in the integers of SNMP; default 0 for a counter, otherwise 3)
---@return lunemq.counter
function metrics.counter(name, options) end

---Declares a gauge, a number that rises and falls.
---@param name string letters, digits and underscores
---@param options? table as for metrics.counter
---@return lunemq.gauge
function metrics.gauge(name, options) end

---Declares a histogram, which counts values in buckets.
---@param name string letters, digits and underscores
---@param options table buckets (array of 1 to 32 ascending upper bounds), and those of metrics.counter
---@return lunemq.histogram
function metrics.histogram(name, options) end

---@class lunemq.counter
local counter = {}

---Adds 1. The result is false if the update was dropped because of a limit or its value.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function counter:inc(...) end

---Adds an amount that is not negative. The result is false if the update was dropped because of a limit or its value.
---@param amount number a finite number
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function counter:add(amount, ...) end

---Returns the value of a series on this node, or nil if it does not exist. Of a histogram it returns the number of observations.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return number?
function counter:get(...) end

---Removes a series. Returns false if it did not exist.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function counter:remove(...) end

---@class lunemq.gauge
local gauge = {}

---Sets the value. The result is false if the update was dropped because of a limit or its value.
---@param value number a finite number
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function gauge:set(value, ...) end

---Adds 1. The result is false if the update was dropped because of a limit or its value.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function gauge:inc(...) end

---Subtracts 1. The result is false if the update was dropped because of a limit or its value.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function gauge:dec(...) end

---Adds an amount, which may be negative. The result is false if the update was dropped because of a limit or its value.
---@param amount number a finite number
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function gauge:add(amount, ...) end

---Returns the value of a series on this node, or nil if it does not exist. Of a histogram it returns the number of observations.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return number?
function gauge:get(...) end

---Removes a series. Returns false if it did not exist.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function gauge:remove(...) end

---@class lunemq.histogram
local histogram = {}

---Counts a value. The result is false if the update was dropped because of a limit or its value.
---@param value number a finite number
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function histogram:observe(value, ...) end

---Returns the value of a series on this node, or nil if it does not exist. Of a histogram it returns the number of observations.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return number?
function histogram:get(...) end

---Removes a series. Returns false if it did not exist.
---@param ... string|number|boolean|table a value for each label in their order, or one table of values by label name
---@return boolean
function histogram:remove(...) end

---Alarms that are logged, listed and sent to SNMP receivers like those of the broker. They stay active when the script is reloaded.
---@class lunemq.lib.alarm
alarm = {}

---Raises an alarm. If it is active, its text is replaced at most once a minute. The result is false if scripts already have 500 active alarms.
---@param name string identifies the alarm within the script, such as "silent/boiler1"
---@param text? string what is wrong
---@param options? table severity: "warning" (default) or "critical"
---@return boolean
function alarm.raise(name, text, options) end

---Clears an alarm. The result is false if it was not active.
---@param name string identifies the alarm within the script, such as "silent/boiler1"
---@return boolean
function alarm.clear(name) end

---Returns the sorted array of the names of the script's active alarms.
---@return table
function alarm.active() end

---Calls functions later. The timers of a script run one at a time, and stop when it is reloaded or removed.
---@class lunemq.lib.timer
timer = {}

---Calls a function repeatedly. The result identifies the timer, or is false if the script already has script.max_timers.
---@param seconds number the interval, at least 0.01
---@param callback function called without arguments, with the limits of a hook
---@param options? table singleton = true calls it on one node of a cluster only
---@return integer|false
function timer.every(seconds, callback, options) end

---Calls a function once. The result is as for timer.every.
---@param seconds number the delay
---@param callback function called without arguments, with the limits of a hook
---@param options? table singleton = true calls it on one node of a cluster only
---@return integer|false
function timer.after(seconds, callback, options) end

---Stops a timer. The result is false if it was not pending.
---@param id? integer|boolean a result of timer.every or timer.after
---@return boolean
function timer.cancel(id) end

---Reads and writes CBOR (RFC 8949).
---@class lunemq.lib.cbor
cbor = {}

---Returns the decoded value, or nil and a message if the data is malformed. A value with an unknown tag becomes {cbor_tag = number, value = value}.
---@param data string encoded bytes, such as a payload
---@param options? table exact = true keeps null as json.null, and does not round integers beyond 2^53
---@return any, string?
function cbor.decode(data, options) end

---Returns the encoding of a value, with sorted keys. A string is text if it is UTF-8, and bytes otherwise.
---@param value any nil, a boolean, a number, a string, or a table of them
---@return string
function cbor.encode(value) end

---Returns a value that encode writes as a byte string.
---@param data string bytes
---@return table
function cbor.bytes(data) end

---Returns a value that encode writes with a tag.
---@param number integer number of the tag
---@param value any its content
---@return table
function cbor.tag(number, value) end

---Reads and writes MessagePack.
---@class lunemq.lib.msgpack
msgpack = {}

---Returns the decoded value, or nil and a message if the data is malformed. A timestamp becomes seconds since 1970, and an unknown extension {msgpack_ext = type, data = bytes}.
---@param data string encoded bytes, such as a payload
---@param options? table exact = true keeps null as json.null, and does not round integers beyond 2^53
---@return any, string?
function msgpack.decode(data, options) end

---Returns the encoding of a value, with sorted keys. A string is text if it is UTF-8, and bytes otherwise.
---@param value any nil, a boolean, a number, a string, or a table of them
---@return string
function msgpack.encode(value) end

---Returns a value that encode writes as bytes.
---@param data string bytes
---@return table
function msgpack.bytes(data) end

---Returns a value that encode writes as an extension.
---@param type integer type of the extension, -128 to 127
---@param data string bytes
---@return table
function msgpack.ext(type, data) end

---Reads and writes Protocol Buffers, with .proto files in script.script_dir. A script is reloaded when one of its files changes.
---@class lunemq.lib.protobuf
protobuf = {}

---Returns a message type of a file or its imports. Call it when the script loads, so that an error in the file keeps the previous version active.
---@param file string path of a .proto file below script.script_dir
---@param name string full name of a message, such as plant.Reading
---@return userdata
function protobuf.type(file, name) end

---Returns the fields of a message by their names in the file, or nil and a message if the data is malformed. Enums are names. Unknown fields are dropped.
---@param type any a result of protobuf.type
---@param data string encoded bytes, such as a payload
---@param options? table exact = true does not round integers beyond 2^53
---@return table?, string?
function protobuf.decode(type, data, options) end

---Returns the encoding of a message. An unknown field or a value that does not fit its field raises an error.
---@param type any a result of protobuf.type
---@param message table fields by their names in the file
---@return string
function protobuf.encode(type, message) end

---Reads Sparkplug B payloads. Aliases are resolved if sparkplug.enabled is on.
---@class lunemq.lib.sparkplug
sparkplug = {}

---Returns timestamp, seq, the list metrics, and values by the names of the metrics; or nil and a message if the topic or the payload is not Sparkplug B. Names and data types come from the last birth, and in on_sink from the birth that was valid when the message arrived.
---@param message table the argument of a hook, or another table with the strings topic, payload and optionally mountpoint
---@param options? table exact = true keeps null as json.null, and does not round integers beyond 2^53
---@return table?, string?
function sparkplug.decode(message, options) end

---Validates values against JSON Schema, drafts 4 to 2020-12 (the default). References may name files in script.script_dir, and are never fetched from a network.
---@class lunemq.lib.jsonschema
jsonschema = {}

---Returns the schema in a file. Call it when the script loads. The script is reloaded when the file changes.
---@param file string path below script.script_dir
---@param options? table assert_format = true also checks format in drafts 2019-09 and 2020-12, where it is only an annotation
---@return userdata
function jsonschema.load(file, options) end

---Returns the schema in a string.
---@param text string a schema in JSON
---@param options? table assert_format = true also checks format in drafts 2019-09 and 2020-12, where it is only an annotation
---@return userdata
function jsonschema.compile(text, options) end

---Returns true, or false and a message with the place of a violation. Malformed JSON is a violation.
---@param schema any a result of load or compile
---@param value any a JSON text, or a value such as a decoded table
---@return boolean, string?
function jsonschema.validate(schema, value) end

---PostgreSQL. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.postgres
postgres = {}

---Creates a connection pool unless one with these options exists. Does not wait for the server.
---@param options table pool_id (pool_postgres), size, host, port, user, password, database, ssl, cafile, certfile, keyfile, depth, verify, use_system_cas; missing options come from the configuration, the password only for the configured server
---@return boolean
function postgres.ensure_pool(options) end

---Runs a statement. Rows come as an array of tables by column; a statement without rows gives true, or false if PostgreSQL says that it changed nothing. A statement that the server refuses is an error, or gives false and the text of the error: see script.sql_errors in lunemq.conf(5).
---@param pool_id string a pool
---@param sql string one statement, with $1, $2, ... for values
---@param ... any the values
---@return table|boolean
function postgres.execute(pool_id, sql, ...) end

---Returns what password_hash_method stands for: crypt or bcrypt.
---@return string
function postgres.hash_method() end

---CockroachDB. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.cockroachdb
cockroachdb = {}

---Creates a connection pool unless one with these options exists. Does not wait for the server.
---@param options table pool_id (pool_cockroachdb), size, host, port, user, password, database, ssl, cafile, certfile, keyfile, depth, verify, use_system_cas; missing options come from the configuration, the password only for the configured server
---@return boolean
function cockroachdb.ensure_pool(options) end

---Runs a statement. Rows come as an array of tables by column; a statement without rows gives true, or false if PostgreSQL says that it changed nothing. A statement that the server refuses is an error, or gives false and the text of the error: see script.sql_errors in lunemq.conf(5).
---@param pool_id string a pool
---@param sql string one statement, with $1, $2, ... for values
---@param ... any the values
---@return table|boolean
function cockroachdb.execute(pool_id, sql, ...) end

---Returns what password_hash_method stands for: sha256 or bcrypt.
---@return string
function cockroachdb.hash_method() end

---MySQL and MariaDB. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.mysql
mysql = {}

---Creates a connection pool unless one with these options exists. Does not wait for the server.
---@param options table pool_id (pool_mysql), size, host, port, user, password, database, ssl, cafile, certfile, keyfile, depth, verify, use_system_cas; missing options come from the configuration, the password only for the configured server
---@return boolean
function mysql.ensure_pool(options) end

---Runs a statement. Rows come as an array of tables by column; a statement without rows gives true, or false if PostgreSQL says that it changed nothing. A statement that the server refuses is an error, or gives false and the text of the error: see script.sql_errors in lunemq.conf(5).
---@param pool_id string a pool
---@param sql string one statement, with ? for values
---@param ... any the values
---@return table|boolean
function mysql.execute(pool_id, sql, ...) end

---Returns what password_hash_method stands for: an SQL expression of one value.
---@return string
function mysql.hash_method() end

---MySQL and MariaDB, with separate settings. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.mysql2
mysql2 = {}

---Creates a connection pool unless one with these options exists. Does not wait for the server.
---@param options table pool_id (pool_mysql2), size, host, port, user, password, database, ssl, cafile, certfile, keyfile, depth, verify, use_system_cas; missing options come from the configuration, the password only for the configured server
---@return boolean
function mysql2.ensure_pool(options) end

---Runs a statement. Rows come as an array of tables by column; a statement without rows gives true, or false if PostgreSQL says that it changed nothing. A statement that the server refuses is an error, or gives false and the text of the error: see script.sql_errors in lunemq.conf(5).
---@param pool_id string a pool
---@param sql string one statement, with ? for values
---@param ... any the values
---@return table|boolean
function mysql2.execute(pool_id, sql, ...) end

---Returns what password_hash_method stands for: an SQL expression of one value.
---@return string
function mysql2.hash_method() end

---MongoDB. Object identifiers are strings that can be used in selectors; dates are Unix milliseconds. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.mongodb
mongodb = {}

---Creates a connection pool unless one with these options exists. Does not wait for the server.
---@param options table pool_id (pool_mongodb), size, host, port, srv, login, password, auth_source, database, w_mode, read_preference, ssl, cafile, certfile, keyfile, depth, verify, use_system_cas, sni; missing options come from the configuration, the password only for the configured server
---@return boolean
function mongodb.ensure_pool(options) end

---Stores documents and returns them with their _id.
---@param pool_id string a pool
---@param collection string name of the collection
---@param documents table a document or an array of them
---@return table
function mongodb.insert(pool_id, collection, documents) end

---Sets fields of all documents that match.
---@param pool_id string a pool
---@param collection string name of the collection
---@param selector table what documents must match
---@param changes table fields to set
---@return boolean
function mongodb.update(pool_id, collection, selector, changes) end

---Removes all documents that match.
---@param pool_id string a pool
---@param collection string name of the collection
---@param selector table what documents must match
---@return boolean
function mongodb.delete(pool_id, collection, selector) end

---Returns the first document that matches, or false.
---@param pool_id string a pool
---@param collection string name of the collection
---@param selector table what documents must match
---@param options? table projector: fields to return; skip; batchsize
---@return table|boolean
function mongodb.find_one(pool_id, collection, selector, options) end

---Starts a query and returns its cursor, which expires after a minute without use.
---@param pool_id string a pool
---@param collection string name of the collection
---@param selector table what documents must match
---@param options? table projector: fields to return; skip; batchsize
---@return string
function mongodb.find(pool_id, collection, selector, options) end

---Returns the next document, or false if there is none.
---@param cursor string from find
---@return table|boolean
function mongodb.next(cursor) end

---Returns an array of the next documents, or false if there is none.
---@param cursor string from find
---@param n integer maximum number of documents
---@return table|boolean
function mongodb.take(cursor, n) end

---Closes a cursor.
---@param cursor string from find
---@return boolean
function mongodb.close(cursor) end

---Redis. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.redis
redis = {}

---Creates a connection pool unless one with these options exists. Does not wait for the server.
---@param options table pool_id (pool_redis), size, host, port, user, password, database; missing options come from the configuration, the password only for the configured server
---@return boolean
function redis.ensure_pool(options) end

---Sends a command. Returns true for OK, nil for no value, a table for an array, false for an error, and a string otherwise. Always pass data from clients as further arguments.
---@param pool_id string a pool
---@param command string a command with fixed arguments, such as GET; a command built at run time has one argument
---@param ... any further arguments; tables are flattened
---@return string|table|boolean|nil
function redis.cmd(pool_id, command, ...) end

---Memcached. Its functions may wait: a script that mentions it has its hooks called on workers.
---@class lunemq.lib.memcached
memcached = {}

---Creates a connection pool. Raises an error if no connection opens within a second.
---@param options table pool_id (pool_memcached), size, host, port; missing options come from the configuration
---@return boolean
function memcached.ensure_pool(options) end

---Removes all values.
---@param pool_id string a pool
---@return boolean
function memcached.flush_all(pool_id) end

---Returns a value, or false if there is none.
---@param pool_id string a pool
---@param key string up to 250 bytes without spaces
---@return string|boolean
function memcached.get(pool_id, key) end

---Stores a value and returns it.
---@param pool_id string a pool
---@param key string up to 250 bytes without spaces
---@param value string up to 1 MB
---@param expiry? integer seconds; 0 or nothing = never
---@return string|boolean
function memcached.set(pool_id, key, value, expiry) end

---Stores a value unless there is one, and returns it or false.
---@param pool_id string a pool
---@param key string up to 250 bytes without spaces
---@param value string up to 1 MB
---@param expiry? integer seconds; 0 or nothing = never
---@return string|boolean
function memcached.add(pool_id, key, value, expiry) end

---Stores a value if there is one, and returns it or false.
---@param pool_id string a pool
---@param key string up to 250 bytes without spaces
---@param value string up to 1 MB
---@param expiry? integer seconds; 0 or nothing = never
---@return string|boolean
function memcached.replace(pool_id, key, value, expiry) end

---Removes a value; false if there is none.
---@param pool_id string a pool
---@param key string up to 250 bytes without spaces
---@return boolean
function memcached.delete(pool_id, key) end

---The same as vmq_api.
lunemq = vmq_api
