// The line in the page's head: how the nodes are, whether there are alarms, and whether the
// broker still answers. It also tells who asks which nodes there are.

import { access, call, checkKey } from "./api.js";
import { el, put, setText } from "./dom.js";
import { clock } from "./format.js";
import { follow } from "./samples.js";

const every = 3000; // milliseconds

// cluster is what was heard last: rows of node show, alarm show and alarm clients, and why a node
// did not answer.
export const cluster = { nodes: [], alarms: [], clients: [], silent: [], self: "" };

const listeners = new Set();

// heard calls f now and after each answer, until signal ends.
export function heard(signal, f) {
  listeners.add(f);
  signal.addEventListener("abort", () => listeners.delete(f));
  if (cluster.nodes.length > 0) f();
}

// names are those of all nodes, also of those that do not answer.
export const names = () => [...cluster.nodes.map((n) => n.node), ...cluster.silent.map((s) => s.node)];

// nodeOf names the node of a row, where there is more than one.
export const nodeOf = (row) => (names().length > 1 ? row.node || cluster.self : "");

// watch keeps the line up to date; lost is called when the key is no longer good.
export async function watch(place, lost) {
  for (let last = new Date(); ; ) {
    try {
      await (access.tenant ? checkKey() : ask());
      last = new Date();
      summarize(place);
      place.className = "";
      for (const f of listeners) f();
    } catch (error) {
      if (error.kind === "key") return lost();
      put(place, el("span", { class: "bad" }, "No response since " + clock(last)));
      place.className = "lost";
    }
    await new Promise((done) => setTimeout(done, every));
  }
}

async function ask() {
  const [nodes, alarms] = await Promise.all([call(["node", "show"]), call(["alarm", "show", "--all"])]);
  cluster.nodes = nodes.table;
  cluster.self = nodes.table[0].node;
  const clients = alarms.table.some((a) => a.clients) ? (await call(["alarm", "clients", "--all"])).table : [];
  [cluster.alarms, cluster.clients] = [alarms.table, clients].map((list) => list.map((a) => ({ node: cluster.self, ...a })));
  cluster.silent = (nodes.note || "").split("\n").filter(Boolean).map((line) => {
    const [node, ...why] = line.split(": ");
    return { node, why: why.join(": ") };
  });
  follow(cluster.nodes.map((n) => n.node));
}

// byAlarm groups the rows of alarm show by alarm, critical ones first.
export function byAlarm(list) {
  const groups = [...Map.groupBy(list, (a) => a.alarm).values()];
  return groups.sort(([a], [b]) => (a.severity === "warning") - (b.severity === "warning") || a.alarm.localeCompare(b.alarm));
}

// summarize updates the two links of the header in place, so that they keep the focus.
function summarize(place) {
  if (access.tenant) return put(place, el("span", {}, "Tenant " + access.tenant));
  const { nodes, silent } = cluster;
  const alarms = byAlarm(cluster.alarms);
  const all = nodes.length + silent.length;
  const well = nodes.filter((n) => n.status === "running").length;
  if (place.childElementCount !== 2) put(place, el("a", { href: "#/cluster" }), el("a", { href: "#/" }));
  const [health, count] = place.children;
  setText(health, all === 1 ? nodes[0].node + (well ? " is running" : " is not ready") : `${well} of ${all} nodes running`);
  health.className = well === all ? "good" : "bad";
  setText(count, alarms.length === 1 ? "1 alarm" : (alarms.length || "no") + " alarms");
  count.className = "alarm-count " + (alarms.length === 0 ? "dim" : alarms[0][0].severity === "warning" ? "warn" : "bad");
}
