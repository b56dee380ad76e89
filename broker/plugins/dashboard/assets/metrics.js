// The custom metrics: those that scripts and topic_metric define.

import { rows } from "./api.js";
import { el, put } from "./dom.js";
import { count, moment, since } from "./format.js";
import { choice } from "./search.js";
import { Section } from "./section.js";
import { mostCharts, SeriesCharts } from "./seriescharts.js";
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
  const span = choice(parameters, "minutes", "Time range", { 5: "5 minutes", 60: "1 hour", 720: "12 hours" },
    () => section.say(draw()));
  const section = new Section("Custom metrics", search, span);
  const charts = new SeriesCharts(signal);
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
  let readAt;
  const draw = () => {
    const wanted = search.value.toLowerCase();
    const list = all.filter((s) => (s.name + " " + s.labels).toLowerCase().includes(wanted));
    table.show(list.slice(0, most));
    const uncharted = charts.show(list, readAt, span.value * 60000);
    if (all.length === 0) return all.note ||
      "There are no custom metrics yet. Scripts and the topic_metric settings define them.";
    if (list.length === 0) return "No series matches the search.";
    const more = [uncharted > 0 && `${mostCharts} of ${count(mostCharts + uncharted)} charts`,
      list.length > most && `${most} of ${count(list.length)} rows`];
    return [more.some(Boolean) && `Showing ${more.filter(Boolean).join(" and ")}. Search to see others.`, all.note]
      .filter(Boolean).join("\n");
  };
  search.addEventListener("input", () => section.say(draw()));
  put(place, section.node);
  section.keep(3, signal, async () => {
    all = await rows(["metrics", "custom"], signal);
    readAt = Date.now();
    section.show(charts.node, table.node);
    return draw();
  });
}
