package stubs

// cResources is the part of the header for metrics, alarms and timers. Package scripting/wasm implements the imports.
const cResources = `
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
`
