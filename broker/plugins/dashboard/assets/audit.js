// The audit log: who has changed what.

import { accessTabs } from "./access.js";
import { rows } from "./api.js";
import { put } from "./dom.js";
import { dayAndTime, exact } from "./format.js";
import { args, Listing } from "./listing.js";
import { choice, search } from "./search.js";
import { nodeOf } from "./state.js";

export const title = "Audit log";

export function open(place, parameters, signal) {
  const find = search(parameters, "find", "Search by key, address or command", () => list.turn());
  const limit = choice(parameters, "limit", "Entries", { 100: "newest 100", 1000: "newest 1,000" }, () => list.turn());
  const list = new Listing("Audit log", [
    { head: "Time", text: (a) => dayAndTime(a.time), title: (a) => exact(a.time) },
    { head: "Who", text: who, title: (a) => a.who },
    { head: "Command", text: (a) => a.command.slice(0, 500), grow: true },
    { head: "Result", text: (a) => (a.failed ? a.result : "done"), tone: (a) => (a.failed ? "bad" : "good"), grow: true },
    { head: "From", text: (a) => (a.who.startsWith("uid ") ? "admin socket" : a.from), wide: true },
    { head: "Node", text: nodeOf, wide: true },
  ], [find, limit], (a) => a.id);
  put(place, accessTabs("access/audit", parameters), list.node);
  list.start(signal, async (signal) => {
    const found = await rows(["audit", "show", ...args({ "--limit": limit.value, "--search": find.value.trim() })], signal);
    const empty = found.length === 0 && (find.value ? "No entry matches." : "Nothing has been changed.");
    const scope = "Each node keeps its latest changes until it restarts. The broker's log goes back further.";
    return { rows: withIDs(found).reverse().slice(0, Number(limit.value)), note: [empty, scope, found.note] };
  });
}

// who puts the name of an API key before its ID.
function who(a) {
  const [, id, name] = /^key (\w+) \((.*)\)$/.exec(a.who) || [];
  return name ? `${name} (key ${id})` : a.who;
}

// withIDs tells apart entries that are equal to the second.
function withIDs(entries) {
  const seen = new Map();
  return entries.map((a) => {
    const text = JSON.stringify(a);
    seen.set(text, (seen.get(text) || 0) + 1);
    return { ...a, id: seen.get(text) + text };
  });
}
