// One topic of the explorer: its rate, retained message, latest messages and a chart.

import { access, call, rows } from "./api.js";
import { ask } from "./ask.js";
import { el, put } from "./dom.js";
import { Facts } from "./facts.js";
import { bytes, bytesPerSecond, clock, count, exact, perSecond, since } from "./format.js";
import { FieldChart, formatted, messageItem } from "./payload.js";
import { Section } from "./section.js";
import { historySection } from "./topichistory.js";
import { poll } from "./topictree.js";

const listed = 30; // latest messages
const charted = 1000;

// topicPanel returns the sections of a topic, which are updated until signal is aborted.
export function topicPanel(mountpoint, topic, signal) {
  const identity = ["topic=" + topic, "--mountpoint=" + mountpoint];
  let paused = false;
  const pause = el("button", { class: "small", onclick: togglePause }, "Pause");
  const section = new Section(topic, pause);
  const facts = new Facts();
  const chart = new FieldChart("live-field", charted, signal);
  const retained = new Retained(topic, identity);
  const live = access.mayChange() ? new Live(chart) : null;
  section.node.classList.add("card", "topic");
  poll(section, 1.5, signal, async () => {
    const [shown, messages] = await Promise.all([rows(["topic", "show", ...identity], signal),
      live && rows(["topic", "messages", ...identity], signal)]);
    if (paused) return "Paused.";
    const [row] = shown;
    section.show(facts.node, live?.latest, chart.node, retained.node, live ? live.node : readOnlyHint());
    facts.show(traffic(row));
    live?.show(messages);
    if (retained.show(row) && (!live || chart.points.length === 0)) chart.add({ ...row, at: Date.now() });
    const to = Math.max(Date.now(), chart.points.at(-1)?.at ?? 0);
    chart.draw(Math.min(to - 10000, chart.points[0]?.at ?? to), to);
    return shown.note.split("\n").filter((line) => line.includes("not measured")).join("\n"); // the tree names missing nodes
  });
  return [section.node, historySection(mountpoint, topic, signal)];

  function togglePause() {
    paused = !paused;
    pause.textContent = paused ? "Resume" : "Pause";
  }
}

const readOnlyHint = () => el("p", { class: "hint" }, "Payloads that are not retained need an API key with the scope mgmt.");

function traffic(row) {
  return {
    Rate: row.rate === null ? "–" : perSecond(row.rate),
    Throughput: row.rate === null ? "–" : bytesPerSecond(row.byte_rate),
    "Since selected": count(row.messages) + (row.messages === 1 ? " message" : " messages"),
    "Last message": row.last_seen ? { text: since(row.last_seen) + " ago", title: exact(row.last_seen) } : "none seen",
  };
}

// Retained shows the retained message.
class Retained {
  about = el("span", { class: "dim" });
  body = el("div");

  constructor(topic, identity) {
    const remove = () => ask("Delete the retained message?", topic + "\nNew subscribers will no longer receive it.", "Delete",
      () => call(["retain", "delete", ...identity]));
    this.remove = access.mayChange() ? el("button", { class: "small", onclick: remove }, "Delete") : null;
    this.node = el("div", { class: "retained-value" },
      el("div", { class: "bar" }, el("h3", {}, "Retained message"), this.about, this.remove), this.body);
  }

  // show reports whether there is a new message.
  show(row) {
    const id = JSON.stringify([row.payload, row.qos, row.publisher, row.expires]);
    if (id === this.id) return false;
    this.id = id;
    const exists = row.payload !== null;
    const about = [bytes(row.bytes), "QoS " + row.qos, row.content_type, row.publisher && "from " + row.publisher,
      row.expires && "expires " + exact(row.expires)];
    put(this.about, exists ? about.filter(Boolean).join(", ") : "none");
    put(this.body, exists && formatted(row));
    this.remove?.toggleAttribute("hidden", !exists);
    return exists;
  }
}

// Live shows the messages that arrive while the topic is selected.
class Live {
  known = new Set();
  latest = el("div", { class: "latest-value", hidden: true });
  list = el("ol", { class: "recent", tabindex: 0, "aria-label": "Recent messages", hidden: true });
  hint = el("p", { class: "hint" }, "Waiting for a message …");
  node = el("div", {}, el("h3", {}, "Recent messages"), this.hint, this.list);

  constructor(chart) {
    this.chart = chart;
  }

  show(list) {
    const id = (m) => [m.node, m.number, m.time_ms].join();
    const fresh = list.filter((m) => !this.known.has(id(m))).map((m) => ({ ...m, at: m.time_ms }));
    this.known = new Set([...[...this.known].slice(-500), ...list.map(id)]);
    if (fresh.length === 0) return;
    for (const m of fresh) this.chart.add(m);
    this.list.prepend(...fresh.slice(-listed).reverse().map(messageItem));
    for (const item of [...this.list.children].slice(listed)) if (!item.firstChild.open) item.remove();
    const last = fresh.at(-1);
    put(this.latest, el("div", { class: "bar" }, el("h3", {}, "Latest message"),
      el("span", { class: "dim" }, bytes(last.bytes) + ", at " + clock(new Date(last.at)))), formatted(last));
    this.latest.hidden = this.list.hidden = false;
    put(this.hint, "Messages are left out here and in the chart: each node keeps 10 per second, and always the last one.");
    this.hint.hidden = !hasGaps(list);
  }
}

// hasGaps reports whether the numbers of a node's messages are not consecutive.
function hasGaps(list) {
  const last = new Map();
  return list.some((m) => {
    const before = last.get(m.node);
    last.set(m.node, m.number);
    return before > 0 && m.number > before + 1;
  });
}
