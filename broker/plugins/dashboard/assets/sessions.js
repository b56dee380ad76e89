// Sessions, connected or not, and the search among them.

import { el, put } from "./dom.js";
import { bytes, count, exact, since } from "./format.js";
import { ask, contains, quote, remark, sessionLink } from "./question.js";
import { choice, search } from "./search.js";
import { Section } from "./section.js";
import { versions } from "./sessionfacts.js";
import { nodeOf } from "./state.js";
import { Table } from "./table.js";

export const title = "Sessions";

const most = 200;
const fields = "client_id, mountpoint, is_online, user, peer_host, peer_port, protocol, queue_size, queue_bytes, session_started_at, offline_since, clean_session, node";

const states = { "": "all", "is_online = true": "connected", "is_online = false": "offline" };
// places are the fields that links from other views choose clients by.
const places = { listener: "connected to ", peer_host: "from " };
const orders = { client_id: "by name", "queue_size DESC": "most messages first", "session_started_at DESC": "newest connection first" };

export function open(place, parameters, signal) {
  const find = search(parameters, "find", "Client, user or address", again);
  const state = choice(parameters, "state", "State", states, again);
  const order = choice(parameters, "order", "Order", orders, again);
  const only = Object.keys(places).filter((name) => parameters.get(name));
  const all = only.length > 0 && el("a", { href: "#/sessions" }, "Show all sessions");
  const section = new Section(["Sessions", ...only.map((name) => places[name] + parameters.get(name))].join(" "), all, find, state, order);
  const table = new Table("Sessions", columns, (s) => [s.node, s.mountpoint, s.client_id].join("\n"));
  put(place, section.node);
  again();

  function again() {
    section.keep(4, signal, async (signal) => {
      const list = await ask(question(), signal);
      const shown = list.sort(comparing(order.value)).slice(0, most);
      section.show(table.node);
      table.show(shown);
      if (shown.length === 0) return [find.value || state.value || only.length > 0 ? "No matching sessions." : "No sessions: no client has connected yet.", ...list.silent].join("\n");
      return remark(list, shown.length);
    });
  }

  function question() {
    const like = quote(contains(find.value.trim()));
    const found = find.value.trim() && "(" + ["client_id", "user", "peer_host"].map((f) => f + " MATCH " + like).join(" OR ") + ")";
    const there = only.map((name) => name + " = " + quote(parameters.get(name)));
    const where = [found, state.value, ...there].filter(Boolean).join(" AND ");
    return `SELECT ${fields} FROM sessions ${where && "WHERE " + where} ORDER BY ${order.value} LIMIT ${most}`;
  }
}

// comparing orders the rows of several nodes as each has ordered its own.
function comparing(order) {
  const [field, down] = order.split(" ");
  return (a, b) => {
    const x = a[field] ?? -1;
    const y = b[field] ?? -1;
    return (x < y ? -1 : x > y ? 1 : 0) * (down ? -1 : 1);
  };
}

const columns = [
  { head: "Client", text: (s) => s.client_id, link: sessionLink, title: (s) => s.client_id, grow: true },
  { head: "State", text: (s) => (s.is_online ? "connected" : "offline"), tone: (s) => (s.is_online ? "good" : "dim") },
  { head: "User", text: (s) => s.user, wide: true },
  { head: "Address", text: (s) => (s.peer_host ? s.peer_host + ":" + s.peer_port : ""), wide: true },
  { head: "MQTT", text: (s) => versions[s.protocol] || "", wide: true },
  { head: "For", text: (s) => since(s.session_started_at || s.offline_since), title: (s) => exact(s.session_started_at || s.offline_since), number: true, wide: true },
  { head: "Messages", text: (s) => count(s.queue_size), number: true, tone: (s) => (s.queue_size > 0 ? "" : "dim") },
  { head: "Size", text: (s) => bytes(s.queue_bytes), number: true, wide: true, tone: (s) => (s.queue_bytes > 0 ? "" : "dim") },
  { head: "Node", text: nodeOf, wide: true },
];
