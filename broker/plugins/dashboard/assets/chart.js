// A chart: lines over time, and above them the values at one time. That is the latest time, or the one under the
// pointer or chosen with the arrow keys, which is the same in all charts.

import { timeTicks, valueTicks } from "./axes.js";
import { el, put, setText, svg } from "./dom.js";
import { clock } from "./format.js";

const charts = new Set();
let cursor = null; // a time in milliseconds, null = the latest

function point(at) {
  cursor = at;
  for (const c of charts) c.mark();
}

// em returns the font size of the page in pixels.
const em = () => parseFloat(getComputedStyle(document.documentElement).fontSize);

// Chart draws up to five series: [{name, value: (slot) => number or null}]. format turns a value into text.
export class Chart {
  slots = [];
  gap = 15000; // milliseconds between two samples up to which a line joins them; more in charts of long times
  fit = false; // whether the scale may leave out zero, so that small changes of large values show
  drawing = svg("svg", { "aria-hidden": "true" });
  line = svg("line", { class: "cursor" });
  when = el("span", { class: "when" });
  resizes = new ResizeObserver(() => this.x && this.draw(this.slots, this.from, this.to));

  constructor(title, format, series) {
    Object.assign(this, { title, format, series });
    this.figures = series.map(() => el("b", {}, "–"));
    const legend = series.map((s, i) => el("div", { class: "series" + i }, el("dt", {}, s.name), el("dd", {}, this.figures[i])));
    const props = { class: "chart", tabindex: 0, "aria-label": title, onkeydown: (e) => this.key(e), onblur: () => point(null) };
    this.node = el("figure", props, el("figcaption", {}, el("h3", {}, title), this.when, el("dl", {}, legend)), this.drawing);
    this.drawing.addEventListener("pointermove", (e) => point(this.at(e.offsetX)));
    this.drawing.addEventListener("pointerleave", () => point(null));
    this.resizes.observe(this.drawing);
    charts.add(this);
  }

  // remove must be called when the chart is no longer shown.
  remove() {
    this.resizes.disconnect();
    charts.delete(this);
  }

  at(x) {
    const share = (x - this.left) / Math.max(1, this.right - this.left);
    return this.from + share * (this.to - this.from);
  }

  key(e) {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[e.key];
    if (e.key === "Escape") point(null);
    if (!step || this.slots.length === 0) return;
    e.preventDefault();
    const now = this.slots.indexOf(this.chosen());
    point(this.slots[Math.min(this.slots.length - 1, Math.max(0, now + step))].at);
  }

  // chosen returns the slot nearest to the cursor, or the last one.
  chosen() {
    if (cursor === null) return this.slots.at(-1);
    return this.slots.reduce((best, s) => (Math.abs(s.at - cursor) < Math.abs(best.at - cursor) ? s : best), this.slots[0]);
  }

  // draw shows slots, objects with a time "at" in ascending order, between two times in milliseconds.
  draw(slots, from, to) {
    const values = this.series.map((s) => slots.map((slot) => s.value(slot)));
    const ticks = valueTicks(values.flat().filter(Number.isFinite), this.fit);
    const labels = ticks.map((v) => this.format(v).replace("/s", ""));
    Object.assign(this, { slots, from, to });
    this.measure(labels);
    const [low, high] = [ticks[0], ticks.at(-1)];
    const x = (at) => this.left + Math.max(0, Math.min(1, (at - from) / (to - from))) * (this.right - this.left);
    const y = (v) => this.bottom - Math.min(1, (v - low) / (high - low)) * (this.bottom - this.top);
    const gap = Math.max(this.gap, 3.5 * ((to - from) / 120));
    this.x = x;
    put(this.drawing, ticks.map((v, i) => this.valueTick(y(v), labels[i])), this.timeAxis(),
      values.map((list, i) => path(slots, list, x, y, gap, "line series" + i)), this.line);
    this.mark();
  }

  // measure sets the edges of the plot, leaving room for the labels of the values.
  measure(labels) {
    const size = em();
    const { width, height } = this.drawing.getBoundingClientRect();
    this.character = size * 0.5; // width of a digit in a label
    this.left = (Math.max(4, ...labels.map((text) => text.length)) + 1.5) * this.character;
    this.right = Math.max(width, size * 10) - 1;
    this.top = size * 0.7;
    this.bottom = Math.max(height, size * 4) - size * 1.6;
    this.foot = this.bottom + size * 1.3;
  }

  valueTick(y, label) {
    return [
      svg("line", { class: "grid", x1: this.left, x2: this.right, y1: y, y2: y }),
      svg("text", { class: "scale", x: this.left - 6, y, dy: "0.35em", "text-anchor": "end" }, label),
    ];
  }

  timeAxis() {
    return timeTicks(this.from, this.to, (this.right - this.left) / this.character).map(({ at, label }) => {
      const x = this.x(at);
      const fits = x + (label.length / 2) * this.character <= this.right;
      return [
        svg("line", { class: "grid time", x1: x, x2: x, y1: this.top, y2: this.bottom + 4 }),
        fits && svg("text", { class: "scale time", x, y: this.foot, "text-anchor": "middle" }, label),
      ];
    });
  }

  // mark shows the values at the chosen time.
  mark() {
    const slot = this.slots.length > 0 ? this.chosen() : null;
    this.series.forEach((s, i) => {
      const value = (slot && s.value(slot)) ?? null;
      setText(this.figures[i], value === null ? "–" : this.format(value));
    });
    setText(this.when, cursor !== null && slot ? clock(new Date(slot.at)) : "");
    const at = cursor !== null && slot && this.x ? this.x(slot.at) : -10;
    const ends = { x1: at, x2: at, y1: this.top || 0, y2: this.bottom || 0 };
    for (const [name, value] of Object.entries(ends)) this.line.setAttribute(name, value);
  }
}

// path joins the values that are at most gap milliseconds apart. A value without neighbours is a dot.
function path(slots, values, x, y, gap, name) {
  let d = "";
  let before = null;
  slots.forEach((slot, i) => {
    if (typeof values[i] !== "number" || Number.isNaN(values[i])) return;
    const joined = before !== null && slot.at - before <= gap;
    d += (joined ? "L" : "M") + x(slot.at).toFixed(1) + " " + y(values[i]).toFixed(1) + (joined ? "" : "h0");
    before = slot.at;
  });
  return svg("path", { class: name, d });
}
