package stubs

import (
	"fmt"
	"io"
	"strings"

	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
)

// cHead is the part of the header that does not depend on hooks.
const cHead = `/* Hooks of LuneMQ for plugins in WebAssembly. Written by "lunemq script stubs c". See lunemq-wasm(7).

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
LUNEMQ_HOOK(lunemq_abi) uint32_t lunemq_abi(void) { return %d; }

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
`

// C writes a header with the types of all hooks for plugins in WebAssembly.
func C(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, cHead, layout.Version)
	for _, r := range records(false) {
		b.WriteString("\n")
		if r.doc != "" {
			fmt.Fprintf(&b, "/* %s */\n", strings.ToUpper(r.doc[:1])+r.doc[1:])
		}
		if r.same != "" {
			fmt.Fprintf(&b, "typedef lunemq_%s lunemq_%s;\n", joined(r.same), joined(r.name))
			continue
		}
		b.WriteString("typedef struct {\n")
		for _, f := range r.fields {
			b.WriteString(cField(f))
		}
		fmt.Fprintf(&b, "} lunemq_%s;\n", joined(r.name))
	}
	b.WriteString(cResources)
	b.WriteString("\n#endif\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func cField(f field) string {
	doc := ""
	if f.Doc != "" && f.Kind < schema.Object {
		doc = " /* " + wasmDoc(f) + " */"
	}
	switch f.Kind {
	case schema.Integer, schema.Boolean:
		return "  lunemq_number " + f.Name + ";" + doc + "\n"
	case schema.Object:
		return fmt.Sprintf("  const lunemq_%s *%s; uint32_t %s_given;\n", joined(f.record), f.Name, f.Name)
	case schema.List, schema.Topics, schema.UserProperties:
		entry := "lunemq_" + joined(f.record)
		if f.record == "" {
			entry = "lunemq_text"
			if f.Members[0].Kind == schema.Integer {
				entry = "lunemq_number"
			}
		}
		return fmt.Sprintf("  const %s *%s; uint32_t %s_count;\n", entry, f.Name, f.Name)
	}
	return "  lunemq_text " + f.Name + ";" + doc + "\n"
}

// wasmDoc returns the description of a field. Only Lua gets passwords in obfuscated form.
func wasmDoc(f field) string {
	if f.Name == "password" {
		return "password in clear text"
	}
	return f.Doc
}
