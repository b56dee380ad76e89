// The cluster: what is down, what the next failure would cost, and the state of each node.

import { rows } from "./api.js";
import { clusterMap, legend } from "./clustermap.js";
import { el, put } from "./dom.js";
import { bytes, count, exact, since } from "./format.js";
import { Section } from "./section.js";
import { cluster } from "./state.js";
import { Table } from "./table.js";

export const title = "Cluster";

const lists = ["runs", "replicas", "missing_replicas", "links", "broken_links"];
const impacts = { none: ["good", "no impact"], failover: ["good", "failover"], outage: ["bad", "outage"] };

export function open(place, parameters, signal) {
  put(place, machineSection(signal), nodeSection(signal));
}

function machineSection(signal) {
  const section = new Section("Cluster");
  const verdict = el("div", { role: "status" });
  const map = el("div", { class: "map", tabindex: 0, role: "group", "aria-label": "Machines, replicas and links" });
  const costs = el("ul", { class: "costs" });
  const cards = el("div", { class: "cluster" },
    el("div", { class: "card" }, el("h3", {}, "Machines, replicas and links"), map, legend()),
    el("div", { class: "card" }, el("h3", {}, "What the next failure would cost"), costs));
  let shown = "";
  section.keep(3, signal, async () => {
    const list = await rows(["cluster", "machines"], signal);
    section.show(verdict, cards);
    if (shown !== JSON.stringify(list)) {
      shown = JSON.stringify(list);
      const machines = list.map(withArrays);
      put(verdict, summary(machines));
      put(map, clusterMap(machines));
      put(costs, machines.map((m, i) => cost(m, i, machines)));
    }
    return list.note;
  });
  return section.node;
}

const withArrays = (m) => ({ ...m, ...Object.fromEntries(lists.map((name) => [name, m[name] ? m[name].split(", ") : []])) });

const are = (names) => names.join(", ") + (names.length === 1 ? " is" : " are");

// summary says in a few sentences what is wrong, and whether one more failure is tolerated.
function summary(machines) {
  const up = machines.filter((m) => m.state === "up");
  const down = machines.filter((m) => m.state !== "up").map((m) => m.machine);
  const offline = machines.map((m) => m.machine).filter((node) => !up.some((m) => m.runs.includes(node)));
  const problems = [
    down.length > 0 && are(down) + " down.",
    offline.length > 0 && "The persistent sessions of " + offline.join(", ") + " are unavailable.",
    up.flatMap((a, i) => up.slice(i + 1).filter((b) => a.broken_links.includes(b.machine))
      .map((b) => `There is no link between ${a.machine} and ${b.machine}.`)),
    up.some((m) => m.missing_replicas.length > 0) && "Some replicas on running machines are not current.",
  ].flat().filter(Boolean);
  if (machines.length === 1 && problems.length === 0) {
    return el("p", { class: "outlook" }, el("b", {}, "This is a single node. "),
      "With three nodes, sessions and queued messages have replicas, and survive the loss of a machine.");
  }
  const critical = up.filter((m) => m.impact === "outage").length;
  const which = critical === up.length ? "One more failure" : `The failure of ${critical} of the running machines`;
  const outlook = critical > 0 ? which + " would cause an outage." : "The cluster tolerates the failure of any one running machine.";
  const tone = problems.length > 0 ? "bad" : critical > 0 ? "warn" : "good";
  return el("p", { class: "outlook " + tone }, el("b", {}, problems.join(" ") || `All ${machines.length} machines are up.`), " ", outlook);
}

function cost(m, index, machines) {
  const [tone, label] = impacts[m.impact] || ["dim", "down"];
  const host = machines.find((other) => other.runs.includes(m.machine));
  const everyone = machines.length > 1 ? machines.map((other) => other.machine).join(", ") : "all nodes";
  const already = host ? "Its node has failed over to " + host.machine + "." : "Its node is not running on any machine.";
  return el("li", {},
    el("p", { class: "head" }, el("b", {}, "Machine " + (index + 1)), el("span", { class: "dim" }, m.machine),
      el("span", { class: "badge " + tone }, label)),
    (m.if_lost ? m.if_lost.replaceAll(everyone, "all nodes").split("; ").map(sentence) : [already]).map((text) => el("p", {}, text)));
}

const sentence = (text) => text.replace(/^(?!etcd)./, (c) => c.toUpperCase()) + ".";

function nodeSection(signal) {
  const section = new Section("Nodes");
  const table = new Table("Nodes", [
    { head: "Node", text: (n) => n.Node },
    { head: "Status", text: (n) => n.status || "no answer", tone: (n) => (n.status === "running" ? "good" : "bad") },
    { head: "Connections", text: (n) => (n.status ? count(n.connections) : ""), number: true },
    { head: "Sessions", text: (n) => (n.status ? count(n.sessions) : ""), number: true, wide: true },
    { head: "Replicas", text: (n) => n.Replicas },
    { head: "Backlog", text: backlog, title: () => "Messages that " + cluster.self + " has queued for this node", number: true },
    { head: "Uptime", text: (n) => (n.status ? since(n.started) : ""), title: (n) => exact(n.started), number: true, wide: true },
    { head: "Version", text: (n) => n.version || n.Version, wide: true },
    { head: "Problems", text: (n) => [n.problems, n.Problem].filter(Boolean).join("; "), tone: () => "warn", grow: true },
  ], (n) => n.Node, "stacked words");
  section.keep(3, signal, async () => {
    const list = await rows(["cluster", "show"], signal);
    section.show(table.node);
    table.show(list.map((n) => ({ ...n, ...cluster.nodes.find((known) => known.node === n.Node) })));
    return list.note;
  });
  return section.node;
}

const backlog = (n) => (n.Waiting > 0 ? count(n.Waiting) + (n.Logged > 0 ? " (" + bytes(n.Logged) + " on disk)" : "") : "");
