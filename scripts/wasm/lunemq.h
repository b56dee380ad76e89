/* Hooks of LuneMQ for plugins in WebAssembly. Written by "lunemq script stubs c". See lunemq-wasm(7).

   Include this file once. Export a function with the name of each hook that the plugin has:

     LUNEMQ_HOOK(auth_on_publish) lunemq_answer auth_on_publish(const lunemq_auth_on_publish *m) {
       return m->retain.value ? LUNEMQ_REFUSE : LUNEMQ_NEXT;
     }
*/
#ifndef LUNEMQ_H
#define LUNEMQ_H

#include <stddef.h>
#include <stdint.h>

#define LUNEMQ_HOOK(name) __attribute__((export_name(#name)))

/* Bytes. A zero byte follows the text of an argument. at is NULL if there is no value. */
typedef struct { const char *at; uint32_t length; } lunemq_text;

/* A number, or 0 and 1 for false and true. given is 0 if there is no value. */
typedef struct { uint32_t value; uint32_t given; } lunemq_number;

/* The answer of a deciding hook: the decision, and the address of a record or 0 in the upper half. */
typedef uint64_t lunemq_answer;
#define LUNEMQ_NEXT ((lunemq_answer)0)   /* the next plugin decides */
#define LUNEMQ_ACCEPT ((lunemq_answer)1) /* granted: later plugins, such as the password check or the ACL, are skipped */
#define LUNEMQ_REFUSE ((lunemq_answer)2)

/* Change the request and pass it on, grant it with changes, or refuse it with a reason code. The record must exist until
   the next call. After LUNEMQ_NEXT_WITH the password check and the ACL still decide, on the request as the client sent it. */
#define LUNEMQ_NEXT_WITH(modifiers) (LUNEMQ_NEXT | (lunemq_answer)(uintptr_t)(modifiers) << 32)
#define LUNEMQ_ACCEPT_WITH(modifiers) (LUNEMQ_ACCEPT | (lunemq_answer)(uintptr_t)(modifiers) << 32)
#define LUNEMQ_REFUSE_WITH(refusal) (LUNEMQ_REFUSE | (lunemq_answer)(uintptr_t)(refusal) << 32)

/* Functions that the broker needs. */
LUNEMQ_HOOK(lunemq_abi) uint32_t lunemq_abi(void) { return 3; }

/* The buffer for arguments comes from malloc if the module has one: some versions of it take all memory that exists at
   their first call, also pages that others have added. A module with another allocator of that kind defines
   LUNEMQ_OWN_BUFFER and exports lunemq_buffer itself. */
#ifndef LUNEMQ_OWN_BUFFER
static void *lunemq_malloc(size_t size) __attribute__((weakref("malloc")));
static void lunemq_free(void *p) __attribute__((weakref("free")));

LUNEMQ_HOOK(lunemq_buffer) void *lunemq_buffer(uint32_t size) {
  static void *buffer;
  if (lunemq_malloc) {
    if (lunemq_free && buffer) lunemq_free(buffer);
    if (!(buffer = lunemq_malloc(size))) __builtin_trap();
    return buffer;
  }
  size_t pages = __builtin_wasm_memory_grow(0, size / 65536 + 1);
  if (pages == (size_t)-1) __builtin_trap();
  return (void *)(pages * 65536);
}
#endif

/* Declares topic filters, such as LUNEMQ_TOPIC_FILTERS("plant/+/temp", "alerts/#"). Hooks are then only called for
   messages that match one of them. */
#define LUNEMQ_TOPIC_FILTERS(...) \
  LUNEMQ_HOOK(lunemq_topic_filters) const char *const *lunemq_topic_filters(void) { \
    static const char *const list[] = {__VA_ARGS__, NULL}; \
    return list; \
  }

/* lunemq_log writes a line to the log of the broker. */
__attribute__((import_module("wasi_snapshot_preview1"), import_name("fd_write")))
int32_t lunemq_fd_write(int32_t fd, const lunemq_text *texts, uint32_t count, uint32_t *written);

static inline void lunemq_log(const char *text, uint32_t length) {
  lunemq_text line[2] = {{text, length}, {"\n", 1}};
  uint32_t written;
  lunemq_fd_write(1, line, 2, &written);
}

typedef struct {
  lunemq_text key; /* name */
  lunemq_text val; /* value */
} lunemq_user_property;

typedef struct {
  const lunemq_user_property *p_user_property; uint32_t p_user_property_count;
  lunemq_number p_session_expiry_interval; /* seconds for which the session is kept after a disconnect */
  lunemq_text p_authentication_method; /* method of enhanced authentication */
  lunemq_text p_authentication_data; /* data of enhanced authentication */
  lunemq_number p_receive_max; /* number of QoS 1 and 2 messages that the client accepts in flight */
  lunemq_number p_max_packet_size; /* largest packet that the client accepts, in bytes */
  lunemq_number p_topic_alias_max; /* highest topic alias that the client accepts */
  lunemq_number p_request_response_info; /* the client requests response information */
  lunemq_number p_request_problem_info; /* the client accepts reason strings and user properties after failures */
  const lunemq_number *p_subscription_id; uint32_t p_subscription_id_count;
} lunemq_on_auth_properties;

/* The arguments of on_auth */
typedef struct {
  lunemq_text username; /* user name */
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  const lunemq_on_auth_properties *properties; uint32_t properties_given;
} lunemq_on_auth;

typedef struct {
  lunemq_text p_authentication_method; /* method of enhanced authentication */
  lunemq_text p_authentication_data; /* data of enhanced authentication */
  lunemq_text p_reason_string; /* explanation that is sent to the client */
  const lunemq_user_property *p_user_property; uint32_t p_user_property_count;
} lunemq_on_auth_modifiers_properties;

/* What on_auth may change */
typedef struct {
  lunemq_number reason_code; /* success, continue_authentication, or a reason code that refuses the client */
  const lunemq_on_auth_modifiers_properties *properties; uint32_t properties_given;
  lunemq_number expire_at; /* Unix time at which the credential expires and the connection is closed, unless the client re-authenticates */
} lunemq_on_auth_modifiers;

typedef struct {
  lunemq_text cn; /* common name */
  lunemq_text subject; /* subject in the form of RFC 2253 */
  lunemq_text issuer; /* issuer in the form of RFC 2253 */
  const lunemq_text *san_dns; uint32_t san_dns_count;
  const lunemq_text *san_email; uint32_t san_email_count;
  const lunemq_text *san_uri; uint32_t san_uri_count;
  const lunemq_text *san_ip; uint32_t san_ip_count;
} lunemq_auth_on_register_certificate;

/* The arguments of auth_on_register */
typedef struct {
  lunemq_text addr; /* IP address of the client */
  lunemq_number port; /* port of the client */
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  lunemq_text username; /* user name */
  lunemq_text password; /* password in clear text */
  lunemq_number clean_start; /* clean start flag */
  lunemq_text client_cert; /* certificate of the client in DER, with forward_connection_opts */
  lunemq_text listener_addr; /* address of the listener, with forward_connection_opts */
  lunemq_number listener_port; /* port of the listener, with forward_connection_opts */
  lunemq_text listener_type; /* mqtt, mqtts, mqttws or mqttwss, with forward_connection_opts */
  const lunemq_on_auth_properties *properties; uint32_t properties_given;
  lunemq_number clean_session; /* clean session flag */
  const lunemq_auth_on_register_certificate *certificate; uint32_t certificate_given;
} lunemq_auth_on_register;

typedef struct {
  lunemq_text mountpoint; /* replaces the mountpoint */
  lunemq_text client_id; /* replaces the client identifier */
} lunemq_auth_on_register_modifiers_subscriber_id;

typedef struct {
  const lunemq_user_property *p_user_property; uint32_t p_user_property_count;
  lunemq_number p_session_expiry_interval; /* seconds for which the session is kept after a disconnect */
} lunemq_auth_on_register_modifiers_properties;

typedef struct {
  lunemq_text topic; /* topic filter */
  lunemq_number qos; /* 0, 1 or 2; a value from 128 is the reason code that refuses the filter */
  lunemq_number no_local; /* do not deliver the client's own messages */
  lunemq_number rap; /* retain as published: keep the retain flag when forwarding */
  lunemq_text retain_handling; /* when to send retained messages */
  lunemq_number sub_id; /* subscription identifier */
} lunemq_topic;

/* What auth_on_register may change */
typedef struct {
  const lunemq_auth_on_register_modifiers_subscriber_id *subscriber_id; uint32_t subscriber_id_given;
  lunemq_text username; /* replaces the user name */
  lunemq_number clean_start; /* replaces the clean start flag */
  lunemq_number max_message_size; /* largest message that the client may publish, in bytes */
  lunemq_number max_message_rate; /* messages per second that the client may publish; 0 is unlimited */
  lunemq_number max_inflight_messages; /* unacknowledged messages that the broker sends to the client; 0 is unlimited */
  lunemq_number max_connection_lifetime; /* time after which the connection is closed */
  lunemq_number retry_interval; /* time after which an unacknowledged message is sent again; no effect with MQTT 5.0 */
  lunemq_number upgrade_qos; /* deliver messages with the QoS of the subscription, even if it is higher */
  lunemq_number max_online_messages; /* queue length while the client is connected; -1 is unlimited */
  lunemq_number max_offline_messages; /* queue length while the client is offline; -1 is unlimited */
  lunemq_text queue_type; /* order in which queued messages are delivered */
  lunemq_text shared_subscription_policy; /* how the client's messages are distributed in shared subscriptions */
  const lunemq_auth_on_register_modifiers_properties *properties; uint32_t properties_given;
  lunemq_number clean_session; /* replaces the clean session flag */
  const lunemq_text *roles; uint32_t roles_count;
  lunemq_number expire_at; /* Unix time at which the credential expires and the connection is closed, unless the client re-authenticates */
  lunemq_number max_delivery_rate; /* messages per second that the broker sends to the client; 0 is unlimited */
  const lunemq_topic *subscriptions; uint32_t subscriptions_count;
} lunemq_auth_on_register_modifiers;

typedef struct {
  lunemq_text p_reason_string; /* explanation that is sent to the client */
  lunemq_text p_server_ref; /* another server that the client should use */
} lunemq_auth_on_register_refusal_properties;

/* A refusal by auth_on_register with a reason code */
typedef struct {
  lunemq_number reason_code;
  const lunemq_auth_on_register_refusal_properties *properties; uint32_t properties_given;
} lunemq_auth_on_register_refusal;

/* The arguments of on_register */
typedef struct {
  lunemq_text addr; /* IP address of the client */
  lunemq_number port; /* port of the client */
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  lunemq_text username; /* user name */
  const lunemq_on_auth_properties *properties; uint32_t properties_given;
} lunemq_on_register;

typedef struct {
  lunemq_text p_payload_format_indicator; /* whether the payload is UTF-8 */
  lunemq_text p_content_type; /* content type of the payload */
  lunemq_text p_response_topic; /* topic name for a response */
  lunemq_text p_correlation_data; /* data that matches a response to its request */
  const lunemq_user_property *p_user_property; uint32_t p_user_property_count;
  lunemq_number p_message_expiry_interval; /* seconds until the message expires */
  lunemq_number p_will_delay_interval; /* seconds by which a will is delayed; no effect on other messages */
} lunemq_auth_on_publish_properties;

/* The arguments of auth_on_publish */
typedef struct {
  lunemq_text username; /* user name */
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  lunemq_number qos; /* 0, 1 or 2 */
  lunemq_text topic; /* topic name */
  lunemq_text payload; /* payload, any bytes */
  lunemq_number retain; /* retain flag */
  const lunemq_auth_on_publish_properties *properties; uint32_t properties_given;
} lunemq_auth_on_publish;

/* What auth_on_publish may change */
typedef struct {
  lunemq_text topic; /* replaces the topic name */
  lunemq_text payload; /* replaces the payload */
  lunemq_number qos; /* replaces the QoS */
  lunemq_number retain; /* replaces the retain flag */
  lunemq_text mountpoint; /* publishes the message in another mountpoint */
  lunemq_number throttle; /* time for which the broker stops reading from the publisher */
  const lunemq_auth_on_publish_properties *properties; uint32_t properties_given;
} lunemq_auth_on_publish_modifiers;

typedef struct {
  lunemq_text p_reason_string; /* explanation that is sent to the client */
} lunemq_auth_on_publish_refusal_properties;

/* A refusal by auth_on_publish with a reason code */
typedef struct {
  lunemq_number reason_code;
  const lunemq_auth_on_publish_refusal_properties *properties; uint32_t properties_given;
} lunemq_auth_on_publish_refusal;

/* The arguments of on_publish */
typedef lunemq_auth_on_publish lunemq_on_publish;

/* The arguments of auth_on_subscribe */
typedef struct {
  lunemq_text username; /* user name */
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  const lunemq_topic *topics; uint32_t topics_count;
  const lunemq_on_auth_properties *properties; uint32_t properties_given;
} lunemq_auth_on_subscribe;

typedef struct {
  const lunemq_user_property *p_user_property; uint32_t p_user_property_count;
} lunemq_auth_on_subscribe_modifiers_properties;

/* What auth_on_subscribe may change */
typedef struct {
  const lunemq_topic *topics; uint32_t topics_count;
  const lunemq_auth_on_subscribe_modifiers_properties *properties; uint32_t properties_given;
} lunemq_auth_on_subscribe_modifiers;

/* A refusal by auth_on_subscribe with a reason code */
typedef lunemq_auth_on_publish_refusal lunemq_auth_on_subscribe_refusal;

/* The arguments of on_subscribe */
typedef lunemq_auth_on_subscribe lunemq_on_subscribe;

/* The arguments of on_unsubscribe */
typedef struct {
  lunemq_text username; /* user name */
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  const lunemq_text *topics; uint32_t topics_count;
  const lunemq_on_auth_properties *properties; uint32_t properties_given;
} lunemq_on_unsubscribe;

/* What on_unsubscribe may change */
typedef struct {
  const lunemq_text *topics; uint32_t topics_count;
} lunemq_on_unsubscribe_modifiers;

/* The arguments of on_deliver */
typedef lunemq_auth_on_publish lunemq_on_deliver;

typedef struct {
  lunemq_text p_payload_format_indicator; /* whether the payload is UTF-8 */
  lunemq_text p_content_type; /* content type of the payload */
  lunemq_text p_response_topic; /* topic name for a response */
  lunemq_text p_correlation_data; /* data that matches a response to its request */
  const lunemq_user_property *p_user_property; uint32_t p_user_property_count;
} lunemq_on_deliver_modifiers_properties;

/* What on_deliver may change */
typedef struct {
  lunemq_text topic; /* replaces the topic name */
  lunemq_text payload; /* replaces the payload */
  const lunemq_on_deliver_modifiers_properties *properties; uint32_t properties_given;
} lunemq_on_deliver_modifiers;

/* The arguments of on_sink */
typedef struct {
  lunemq_text sink; /* name of the sink */
  lunemq_text id; /* identifies the message; the same in every repeat */
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  lunemq_number qos; /* 0, 1 or 2 */
  lunemq_text topic; /* topic name */
  lunemq_text payload; /* payload, any bytes */
  lunemq_number retain; /* retain flag */
  const lunemq_auth_on_publish_properties *properties; uint32_t properties_given;
} lunemq_on_sink;

/* What on_sink may change */
typedef struct {
  lunemq_text topic; /* replaces the topic name */
  lunemq_text payload; /* replaces the payload */
} lunemq_on_sink_modifiers;

/* The arguments of on_message_acked */
typedef lunemq_auth_on_publish lunemq_on_message_acked;

/* The arguments of on_offline_message */
typedef struct {
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  lunemq_number qos; /* 0, 1 or 2 */
  lunemq_text topic; /* topic name */
  lunemq_text payload; /* payload, any bytes */
  lunemq_number retain; /* retain flag */
} lunemq_on_offline_message;

/* The arguments of on_client_wakeup */
typedef lunemq_auth_on_register_modifiers_subscriber_id lunemq_on_client_wakeup;

/* The arguments of on_client_offline */
typedef struct {
  lunemq_text mountpoint; /* mountpoint, usually empty */
  lunemq_text client_id; /* client identifier */
  lunemq_text reason; /* why the connection ended: normal, tcp_closed, keepalive_timeout, kicked, takenover, discarded, node_lost, or the name of a reason code */
  lunemq_text connection; /* number of the connection in decimal, as in client events */
  lunemq_number stale; /* do not mark the client offline: it has connected again after node_lost, or this node is cut off and cannot tell */
} lunemq_on_client_offline;

/* The arguments of on_client_gone */
typedef lunemq_on_client_offline lunemq_on_client_gone;

/* The arguments of on_session_expired */
typedef lunemq_auth_on_register_modifiers_subscriber_id lunemq_on_session_expired;

/* Metrics, alarms and timers. A mistake, such as an invalid name or a wrong number of labels, fails the call.

   Declare metrics and start timers in lunemq_init, which is called in each instance. They exist once, however many
   instances there are. Update metrics and raise alarms in hooks, timers, on_start and on_stop:

     static lunemq_metric ticks;
     static void tick(void *argument) { lunemq_metric_add(ticks, 1, NULL, 0); }
     LUNEMQ_HOOK(lunemq_init) void lunemq_init(void) {
       static const lunemq_metric_spec spec = {.kind = LUNEMQ_COUNTER, .name = LUNEMQ_LITERAL("ticks")};
       ticks = lunemq_metric_declare(&spec);
       lunemq_timer_start(10000, LUNEMQ_REPEAT, tick, NULL);
     }
*/
#define LUNEMQ_IMPORT(name) __attribute__((import_module("lunemq"), import_name(#name)))

/* The initializer of a lunemq_text for a string literal. */
#define LUNEMQ_LITERAL(literal) {"" literal, sizeof(literal) - 1}

#define LUNEMQ_COUNTER {0, 1}
#define LUNEMQ_GAUGE {1, 1}
#define LUNEMQ_HISTOGRAM {2, 1}

typedef struct {
  lunemq_number kind;
  lunemq_text name, help, unit;
  const lunemq_text *labels; uint32_t labels_count; /* names of up to 8 labels */
  const double *buckets; uint32_t buckets_count;    /* of a histogram: 1 to 32 ascending upper bounds */
  lunemq_number expire;     /* seconds without an update after which a series is removed; 0 = never */
  lunemq_number max_series; /* 0 = 1000 */
  lunemq_number decimals;   /* places in the integers of SNMP; absent = 0 for a counter, otherwise 3 */
} lunemq_metric_spec;

typedef uint32_t lunemq_metric;

LUNEMQ_IMPORT(metric_declare) lunemq_metric lunemq_metric_declare(const lunemq_metric_spec *spec);

/* labels has a value for each label. The result is 0 if the update was dropped, or there was nothing to remove. */
LUNEMQ_IMPORT(metric_add) int32_t lunemq_metric_add(lunemq_metric m, double amount, const lunemq_text *labels, uint32_t count);
LUNEMQ_IMPORT(metric_set) int32_t lunemq_metric_set(lunemq_metric m, double value, const lunemq_text *labels, uint32_t count);
LUNEMQ_IMPORT(metric_observe) int32_t lunemq_metric_observe(lunemq_metric m, double value, const lunemq_text *labels, uint32_t count);
LUNEMQ_IMPORT(metric_remove) int32_t lunemq_metric_remove(lunemq_metric m, const lunemq_text *labels, uint32_t count);

#define LUNEMQ_WARNING 0
#define LUNEMQ_CRITICAL 1

/* The result is 0 if scripts have too many active alarms, or if the alarm to clear was not active. */
LUNEMQ_IMPORT(alarm_raise)
int32_t lunemq_alarm_raise(const char *name, uint32_t name_length, const char *text, uint32_t text_length, uint32_t severity);
LUNEMQ_IMPORT(alarm_clear) int32_t lunemq_alarm_clear(const char *name, uint32_t name_length);

/* Flags of a timer. */
#define LUNEMQ_REPEAT 1
#define LUNEMQ_SINGLETON 2 /* only one node of a cluster calls it */

LUNEMQ_IMPORT(timer_start) int64_t lunemq_timer_start_raw(int64_t milliseconds, uint32_t flags, uint64_t callback);

/* Returns 0 if the timer was not pending. */
LUNEMQ_IMPORT(timer_cancel) int32_t lunemq_timer_cancel(int64_t id);

/* Starts a timer that calls callback(argument). Returns its identifier, or 0 if the module has script.max_timers. */
static inline int64_t lunemq_timer_start(int64_t milliseconds, uint32_t flags, void (*callback)(void *), void *argument) {
  return lunemq_timer_start_raw(milliseconds, flags, (uint64_t)(uintptr_t)callback | (uint64_t)(uintptr_t)argument << 32);
}

LUNEMQ_HOOK(lunemq_timer) void lunemq_timer(uint64_t callback) {
  ((void (*)(void *))(uintptr_t)(uint32_t)callback)((void *)(uintptr_t)(callback >> 32));
}

#endif
