/* The same plugin as main.go: it uses metrics, alarms and timers. */
#include "lunemq.h"

static lunemq_metric ticks, level, size;
static int64_t watchdog;

static void tick(void *argument) { lunemq_metric_add(*(lunemq_metric *)argument, 1, NULL, 0); }
static void silent(void *argument) { lunemq_alarm_raise(argument, 6, "no message", 10, LUNEMQ_CRITICAL); }

LUNEMQ_HOOK(lunemq_init) void lunemq_init(void) {
  static const lunemq_text labels[] = {LUNEMQ_LITERAL("topic")};
  static const double buckets[] = {0.5, 2};
  static const lunemq_metric_spec specs[] = {
    {.kind = LUNEMQ_COUNTER, .name = LUNEMQ_LITERAL("ticks")},
    {.kind = LUNEMQ_GAUGE, .name = LUNEMQ_LITERAL("level"), .labels = labels, .labels_count = 1, .expire = {60, 1}},
    {.kind = LUNEMQ_HISTOGRAM, .name = LUNEMQ_LITERAL("size"), .buckets = buckets, .buckets_count = 2},
  };
  ticks = lunemq_metric_declare(&specs[0]);
  level = lunemq_metric_declare(&specs[1]);
  size = lunemq_metric_declare(&specs[2]);
  lunemq_timer_start(10000, LUNEMQ_REPEAT, tick, &ticks);
}

LUNEMQ_HOOK(on_start) void on_start(void) {
  static const lunemq_text none = LUNEMQ_LITERAL("");
  lunemq_metric_set(level, 0, &none, 1);
}

LUNEMQ_HOOK(on_stop) void on_stop(void) { lunemq_log("say stopped", 11); }

LUNEMQ_HOOK(auth_on_publish) lunemq_answer auth_on_publish(const lunemq_auth_on_publish *m) {
  if (m->topic.at[0] == '!') lunemq_metric_set(level, 1, NULL, 0);
  lunemq_metric_set(level, -1.5, &m->topic, 1);
  lunemq_metric_observe(size, 0.75, NULL, 0);
  lunemq_alarm_clear("silent", 6);
  lunemq_timer_cancel(watchdog);
  watchdog = lunemq_timer_start(5000, 0, silent, "silent");
  return LUNEMQ_ACCEPT;
}
