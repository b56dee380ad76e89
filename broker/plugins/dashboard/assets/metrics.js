// The custom metrics: those that scripts and topic_metric define.

import { rows } from "./api.js";
import { el, put } from "./dom.js";
import { count, moment, since } from "./format.js";
import { Section } from "./section.js";
import { nodeOf } from "./state.js";
import { Table } from "./table.js";

export const title = "Metrics";

const most = 500; // rows that are shown
const decimal = new Intl.NumberFormat("en", { maximumSignificantDigits: 15 });
const mean = new Intl.NumberFormat("en", { maximumSignificantDigits: 6 });

function value(s) {
  if (typeof s.value !== "number") return "–";
  return s.kind === "histogram" ? "mean " + mean.format(s.value) : decimal.format(s.value);
}

export function open(place, parameters, signal) {
  const search = el("input", { type: "search", placeholder: "Name or label", "aria-label": "Name or label" });
  const section = new Section("Custom metrics", search);
  const table = new Table("Custom metrics", [
    { head: "Metric", text: (s) => s.name, grow: true },
    { head: "Labels", text: (s) => s.labels, title: (s) => s.labels, grow: true },
    { head: "Value", text: value, number: true },
    { head: "Unit", text: (s) => s.unit },
    { head: "Observations", text: (s) => (s.kind === "histogram" ? count(s.count) : ""), number: true, wide: true },
    { head: "Kind", text: (s) => s.kind, tone: () => "dim", wide: true },
    { head: "Updated", text: (s) => (moment(s.updated) ? since(s.updated) + " ago" : ""), wide: true },
    { head: "Defined by", text: (s) => s.source, wide: true },
    { head: "Node", text: nodeOf, wide: true },
  ], (s) => [s.node, s.name, s.labels].join("\n"));
  let all = [];
  const draw = () => {
    const wanted = search.value.toLowerCase();
    const list = all.filter((s) => (s.name + " " + s.labels).toLowerCase().includes(wanted));
    table.show(list.slice(0, most));
    if (all.length === 0) return all.note || "There are no custom metrics yet. Scripts and the topic_metric settings define them.";
    if (list.length === 0) return "No series matches the search.";
    return [list.length > most && `Showing ${most} of ${count(list.length)} series. Search to see others.`, all.note].filter(Boolean).join("\n");
  };
  search.addEventListener("input", () => section.say(draw()));
  put(place, section.node);
  section.keep(3, signal, async () => {
    all = await rows(["metrics", "custom"], signal);
    section.show(table.node);
    return draw();
  });
}
