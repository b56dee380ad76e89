// The state of the Graphite and SNMP exporters on each node.

import { rows } from "./api.js";
import { put } from "./dom.js";
import { flowTabs } from "./flows.js";
import { count } from "./format.js";
import { Listing } from "./listing.js";
import { nodeOf } from "./state.js";

export const title = "Exporters";

export function open(place, parameters, signal) {
  const graphite = targets("Graphite", "graphite", "Points sent", signal,
    "No metrics are sent to Graphite. To send them, set graphite_enabled = on and graphite_host.");
  const notifications = targets("SNMP notifications", "snmp", "Sent", signal,
    "No traps or informs are sent. To send alarms to a manager, set snmp.target.NAME.");
  put(place, flowTabs("flows/exporters"), graphite, agent(signal), notifications);
}

const counter = (head, key, tone = "") =>
  ({ head, text: (r) => count(r[key]), tone: (r) => (r[key] > 0 ? tone : "dim"), number: true });

function targets(heading, exporter, sent, signal, empty) {
  const list = new Listing(heading, [
    { head: "Target", text: (t) => t.target },
    { head: "Node", text: nodeOf },
    { head: "Address", text: (t) => t.address },
    { head: "State", text: (t) => t.state, tone: (t) => (t.state === "up" ? "good" : "bad") },
    counter(sent, "sent"), counter("Waiting", "waiting"), counter("Dropped", "dropped", "bad"), counter("Errors", "errors"),
    { head: "Error", text: (t) => t.error, grow: true },
  ], [], (t) => t.node + "\n" + t.target);
  list.start(signal, async (signal) => {
    const all = await rows(["exporter", "show"], signal);
    const found = all.filter((t) => t.exporter === exporter);
    return { rows: found, note: [found.length === 0 && empty, all.note] };
  });
  return list.node;
}

function agent(signal) {
  const list = new Listing("SNMP agent", [
    { head: "Address", text: (a) => a.address, grow: true },
    { head: "Node", text: nodeOf },
    { head: "State", text: (a) => a.state, tone: (a) => (a.state === "off" ? "dim" : "good") },
    counter("Requests", "requests"), counter("Responses", "responses"), counter("Refused", "refused", "bad"),
    { head: "Reasons", text: (a) => (a.reasons || "").trim().replaceAll("\n", ", "), grow: true },
  ], [], (a) => a.node);
  list.start(signal, async (signal) => {
    const all = await rows(["snmp", "show"], signal);
    const off = all.every((a) => a.state === "off");
    return { rows: off ? [] : all, note: [off &&
      "The agent is off. To let a manager poll the broker, set snmp.listen and a community or user.", all.note] };
  });
  return list.node;
}
