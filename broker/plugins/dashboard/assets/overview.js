// The overview: alarms, nodes and charts.

import { AlarmList } from "./alarms.js";
import { Chart } from "./chart.js";
import { arrange, el, put, setText } from "./dom.js";
import { amount, bytes, bytesPerSecond, count, micros, percent, perSecond, since } from "./format.js";
import { history } from "./samples.js";
import { Section } from "./section.js";
import { cluster, heard, names } from "./state.js";

export const title = "Overview";

// panels are the charts: title, format, and the lines by name.
const panels = [
  ["Clients", amount, { connected: (s) => s.gauge("active_mqtt_connections") + s.gauge("active_mqttws_connections"), "offline sessions": (s) => s.gauge("sessions_offline") }],
  ["Messages", perSecond, { received: (s) => s.rate("mqtt_publish_received"), sent: (s) => s.rate("mqtt_publish_sent") }],
  ["Traffic", bytesPerSecond, { received: (s) => s.rate("bytes_received"), sent: (s) => s.rate("bytes_sent") }],
  ["Queued messages", amount, { waiting: (s) => s.gauge("deliveries_queued"), "in flight": (s) => s.gauge("deliveries_inflight") }],
  ["Not delivered", perSecond, { dropped: (s) => s.rate("messages_dropped"), refused: (s) => s.rate("messages_refused") }],
  ["New connections", perSecond, { connects: (s) => s.rate("mqtt_connect_received") }],
  ["Latency (p99)", micros, { login: (s) => s.p99("connect_latency_microseconds"), PUBACK: (s) => s.p99("puback_latency_microseconds"), delivery: (s) => s.p99("delivery_latency_microseconds") }],
  ["Commit latency", micros, { mean: (s) => s.mean("store_commit_microseconds"), p99: (s) => s.p99("store_commit_microseconds") }],
  ["Time in plugins", micros, { mean: (s) => s.mean("hook_latency"), p99: (s) => s.p99("hook_latency") }],
  ["Time in scripts", micros, { mean: (s) => s.mean("script_latency"), p99: (s) => s.p99("script_latency") }],
  ["CPU", percent, { "of all cores": (s) => s.gauge("system_utilization") / s.pairs.length }],
  ["Memory", bytes, { resident: (s) => s.gauge("process_resident_memory_bytes") }],
];

const spans = { "5 min": 300, "1 h": 3600, "12 h": 43200 };

export function open(place, parameters, signal) {
  const alarms = alarmSection();
  const nodes = nodeStrip();
  const span = el("select", { "aria-label": "Time range", onchange: draw }, Object.entries(spans).map(([name, s]) => el("option", { value: s }, name)));
  const only = el("select", { "aria-label": "Node", onchange: draw }, el("option", { value: "" }, "all nodes"));
  const charts = panels.map(([name, format, lines]) => new Chart(name, format, Object.entries(lines).map(([n, value]) => ({ name: n, value }))));
  const load = new Section("Load", only, span);
  load.node.classList.add("load");
  load.show(el("div", { class: "charts" }, charts.map((c) => c.node)));
  put(place, alarms.node, nodes.node, load.node);

  function draw() {
    const to = Date.now();
    const from = history.begin(to, span.value * 1000);
    const slots = history.slots(from, to, 120, only.value);
    load.say(slots.length === 0 ? "The charts appear after the second sample." : "");
    for (const c of charts) c.draw(slots, from, to);
  }
  heard(signal, () => {
    alarms.update();
    nodes.update();
    if (only.options.length !== names().length + 1) {
      const chosen = only.value;
      put(only, el("option", { value: "" }, "all nodes"), names().map((n) => el("option", { value: n }, n)));
      only.value = chosen;
    }
    only.hidden = names().length < 2;
  });
  const timer = setInterval(draw, 2000);
  signal.addEventListener("abort", () => {
    clearInterval(timer);
    charts.forEach((c) => c.remove());
  });
  draw();
}

function alarmSection() {
  const none = el("span", { class: "dim", hidden: true }, "No active alarms.");
  const section = new Section("Alarms", none, el("a", { href: "#/explain" }, "Why does a client get no messages?"));
  const list = new AlarmList();
  section.show(list.node);
  return {
    node: section.node,
    update() {
      list.show(cluster.alarms, cluster.clients);
      none.hidden = cluster.alarms.length > 0;
      section.node.classList.toggle("quiet", !none.hidden);
      section.say("");
    },
  };
}

// nodeStrip shows the nodes in one row, however many there are. Those with problems come first.
function nodeStrip() {
  const node = el("ul", { class: "nodes", "aria-label": "Nodes" });
  let cards = new Map();
  return {
    node,
    update() {
      const list = [...cluster.nodes, ...cluster.silent.map((s) => ({ node: s.node, status: "no answer", problems: s.why }))];
      list.sort((a, b) => (a.status === "running") - (b.status === "running") || a.node.localeCompare(b.node));
      cards = new Map(list.map((n) => [n.node, cards.get(n.node) || nodeCard(n.node)]));
      for (const n of list) cards.get(n.node).update(n);
      arrange(node, [...cards.values()].map((card) => card.node));
    },
  };
}

function nodeCard(name) {
  const status = el("span");
  const facts = el("p", { class: "dim" });
  return {
    node: el("li", { class: "card" }, el("p", { class: "head" }, el("a", { href: "#/cluster" }, name), status), facts),
    update(n) {
      setText(status, n.status);
      status.className = "badge " + (n.status === "running" ? "good" : "bad");
      facts.title = n.problems?.replace(/^no answer: /, "") || `${count(n.connections)} connected · up ${since(n.started)}`;
      setText(facts, facts.title);
    },
  };
}
