// Why clients disconnected, also those whose sessions have ended.

import { rows } from "./api.js";
import { put } from "./dom.js";
import { count, duration, exact, since } from "./format.js";
import { sessionLink } from "./question.js";
import { search } from "./search.js";
import { Section } from "./section.js";
import { nodeOf } from "./state.js";
import { Table } from "./table.js";

export const title = "Disconnects";

const most = 200;

const reasons = {
  client_disconnect: "The client sent DISCONNECT",
  connection_closed: "The client or a proxy closed the connection without DISCONNECT",
  connection_lost: "The network connection failed",
  tcp_closed: "The connection ended without DISCONNECT",
  node_lost: "Its node crashed or failed over",
  keep_alive_timeout: "Keep alive timeout",
  session_taken_over: "Another connection used the same client identifier",
  administrative_action: "An operator, a script or a time limit closed the connection",
  not_authorized: "It was banned or is no longer authorized",
  max_connect_time: "Its credentials expired",
  server_shutting_down: "The node shut down",
  use_another_server: "The node left the cluster or was cut off",
  protocol_error: "The client violated the protocol",
  malformed_packet: "The client sent a malformed packet",
  packet_too_large: "The client sent a packet that is too large",
};

// explained returns the reason of a disconnect in words.
export const explained = (reason) => reasons[reason] || reason.replaceAll("_", " ");

// toneOf marks the reasons that are not part of normal operation.
export const toneOf = (reason) => (/^(client_disconnect|administrative_action|server_shutting_down)$/.test(reason) ? "" : "warn");

const columns = [
  { head: "Client", text: (d) => d.client_id, link: sessionLink, grow: true },
  { head: "When", text: (d) => since(d.time) + " ago", title: (d) => exact(d.time) },
  { head: "Reason", text: (d) => explained(d.reason), title: (d) => d.reason, tone: (d) => toneOf(d.reason), grow: true },
  { head: "Detail", text: (d) => d.detail, grow: true },
  { head: "Connected for", text: (d) => duration(d.connected_seconds), number: true },
  { head: "Disconnects", text: (d) => count(d.times), number: true },
  { head: "Address", text: (d) => d.peer_host, wide: true },
  { head: "Node", text: nodeOf, wide: true },
];

export function open(place, parameters, signal) {
  const find = search(parameters, "client", "Client identifier", again);
  const section = new Section("Recent disconnects", find);
  const table = new Table("Recent disconnects", columns, (d) => [d.node, d.mountpoint, d.client_id].join("\n"), "stacked");
  put(place, section.node);
  again();

  function again() {
    section.keep(4, signal, async (signal) => {
      const list = await rows(["session", "history", "--limit=" + most, ...(find.value ? ["client-id=" + find.value] : [])],
        signal);
      section.show(table.node);
      table.show(list.slice(-most).reverse());
      const none = find.value ? "No disconnect is known of a client with exactly this identifier."
        : "No client has disconnected since the start.";
      return [list.length === 0 && none, list.note].filter(Boolean).join("\n");
    });
  }
}
