// Charts of custom metrics: one for each series, with a line for each node. They start from the broker's history, and
// continue with the values that the view reads.

import { rows } from "./api.js";
import { Chart } from "./chart.js";
import { el, put } from "./dom.js";
import { names } from "./state.js";

export const mostCharts = 12;

const mostLines = 4; // of a chart; further nodes get another one
const mostPoints = 20000; // of a line
const slotCount = 120;
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });
const meanings = { gauge: "value", counter: "per second", histogram: "mean" };

export class SeriesCharts {
  node = el("div", { class: "charts series-charts" });
  charts = new Map();

  constructor(signal) {
    this.signal = signal;
    signal.addEventListener("abort", () => this.charts.forEach((c) => c.chart.remove()));
  }

  // show draws the first series of a list of rows, which were read at a time, over a span in milliseconds. It returns
  // the number of charts that are left out.
  show(list, readAt, span) {
    const groups = [...Map.groupBy(list.filter((s) => typeof s.value === "number"),
      (s) => s.name + "\n" + s.labels).values()].flatMap(chunks);
    const before = this.charts;
    this.charts = new Map(groups.slice(0, mostCharts).map((group) => {
      const id = JSON.stringify([group[0].name, group[0].labels, group[0].kind, group.map((s) => s.node)]);
      const chart = before.get(id) || new SeriesChart(group, this.signal);
      chart.add(group, readAt);
      return [id, chart];
    }));
    for (const [id, c] of before) if (!this.charts.has(id)) c.chart.remove();
    const nodes = [...this.charts.values()].map((c) => c.chart.node);
    if (nodes.length !== this.node.children.length || nodes.some((n, i) => n !== this.node.children[i])) put(this.node, nodes);
    this.charts.forEach((c) => c.draw(span));
    return groups.length - this.charts.size;
  }
}

const chunks = (list) => Array.from({ length: Math.ceil(list.length / mostLines) },
  (_, i) => list.slice(i * mostLines, (i + 1) * mostLines));

class SeriesChart {
  constructor(group, signal) {
    const { name, labels, kind, unit } = group[0];
    this.kind = kind;
    this.lines = group.map((s) => ({ node: s.node, points: [] }));
    const meaning = [unit, (kind !== "gauge" || !unit) && meanings[kind]].filter(Boolean).join(kind === "counter" ? " " : ", ");
    const several = names().length > 1;
    const title = [name, labels && `{${labels}}`, several && meaning !== "value" && `(${meaning})`].filter(Boolean).join(" ");
    this.chart = new Chart(title, (v) => compact.format(v),
      group.map((s, i) => ({ name: several ? s.node : meaning, value: (slot) => slot.values[i] })));
    this.loadHistory(name, labels, signal).catch(() => {}); // the chart then starts now, and the view reports a lost broker
  }

  async loadHistory(name, labels, signal) {
    const past = await rows(["metrics", "series", "name=" + name, "labels=" + labels], signal);
    const now = Date.now();
    for (const line of this.lines) {
      const own = past.filter((p) => p.node === line.node)
        .map((p) => ({ at: now - p.seconds_ago * 1000, value: p.value, count: p.count }));
      line.points.unshift(...own.filter((p) => p.at < line.points[0].at - 1000));
    }
    this.draw(this.span);
  }

  add(group, at) {
    this.lines.forEach(({ points }, i) => {
      if (points.at(-1)?.at !== at) points.push({ at, value: group[i].value, count: group[i].count });
      if (points.length > mostPoints) points.shift();
    });
  }

  draw(span) {
    this.span = span;
    const to = this.lines[0].points.at(-1).at;
    const step = span / slotCount;
    const slots = Array.from({ length: slotCount + 1 }, (_, i) => {
      const at = to - (slotCount - i) * step;
      return { at, values: this.lines.map((line) => valueAt(this.kind, line.points, at, step, to - at)) };
    });
    this.chart.draw(slots, to - span, to);
  }
}

// valueAt returns a gauge's value at a time, a counter's rate or a histogram's mean in the step before it, or null.
function valueAt(kind, points, at, step, age) {
  const i = points.findLastIndex((p) => p.at <= at);
  const spacing = age > 3000_000 ? 420_000 : 45_000; // the broker keeps fewer values of earlier times
  if (i < 0 || at - points[i].at > spacing) return null;
  const p = points[i];
  if (kind === "gauge") return p.value;
  const q = points.findLast((x) => x.at <= p.at - Math.max(step, 9000)) || points[0];
  if (kind === "counter") return q !== p && p.value >= q.value ? ((p.value - q.value) * 1000) / (p.at - q.at) : null;
  return p.count > q.count ? (p.value * p.count - q.value * q.count) / (p.count - q.count) : null;
}
