/* Retained messages are for status/ only: elsewhere they are delivered, but not kept. Only the client
   CLIENT may change what is retained below status/CLIENT. no_retain.lua does the same in Lua.

     clang --target=wasm32 -O2 -nostdlib -Wl,--no-entry -I scripts/wasm -o no_retain.wasm scripts/examples/wasm/no_retain.c
*/
#include "lunemq.h"

static const lunemq_auth_on_publish_modifiers not_retained = {.retain = {0, 1}};

/* below returns the length of the level after prefix in a topic, or 0 if the topic is not below it. */
static uint32_t below(const char *topic, const char *prefix) {
  while (*prefix)
    if (*topic++ != *prefix++) return 0;
  uint32_t n = 0;
  while (topic[n] && topic[n] != '/') n++;
  return n;
}

LUNEMQ_HOOK(auth_on_publish) lunemq_answer auth_on_publish(const lunemq_auth_on_publish *m) {
  if (!m->retain.value) return LUNEMQ_NEXT;
  uint32_t n = below(m->topic.at, "status/");
  if (n == 0) return LUNEMQ_NEXT_WITH(&not_retained); /* the ACL still decides */
  if (n != m->client_id.length) return LUNEMQ_REFUSE;
  for (uint32_t i = 0; i < n; i++)
    if (m->topic.at[sizeof "status/" - 1 + i] != m->client_id.at[i]) return LUNEMQ_REFUSE;
  return LUNEMQ_NEXT;
}
