// Payloads in the topic explorer: formatted text, a list of messages, and a chart of a numeric field. A message is
// {at, payload, encoding, bytes}, with the time in milliseconds since 1970 and the encoding "text" or "hex".

import { Chart } from "./chart.js";
import { el, put } from "./dom.js";
import { bytes, clock } from "./format.js";
import { indented } from "./message.js";

const jsonToken = /("(?:[^"\\]|\\.)*":?|-?\d[\d.eE+-]*|true|false|null)/;

function parse(m) {
  try {
    return m.encoding === "text" ? JSON.parse(m.payload) : undefined;
  } catch {
    return undefined;
  }
}

function highlighted(json) {
  const kind = (token) => (token.endsWith(":") ? "json-key" : token[0] === '"' ? "json-string" : "json-number");
  return json.split(jsonToken).map((part, i) => (i % 2 ? el("span", { class: kind(part) }, part) : part));
}

// formatted returns a payload as indented JSON, text or hexadecimal bytes.
export function formatted(m) {
  if (m.bytes === 0) return el("p", { class: "dim" }, "The payload is empty.");
  const shown = m.encoding === "hex" ? m.payload.length / 2 : new TextEncoder().encode(m.payload).length;
  const text = m.encoding === "hex" ? m.payload.replace(/..(?=.)/g, "$& ") : m.payload;
  return [
    el("pre", { class: "payload", tabindex: 0 }, parse(m) === undefined ? text : highlighted(indented(text))),
    shown < m.bytes && el("p", { class: "hint" }, "The first " + bytes(shown) + " of " + bytes(m.bytes) + " are shown."),
  ];
}

// messageItem returns a list item that shows a message in one line, and formats it on request.
export function messageItem(m) {
  const date = new Date(m.at);
  const day = date.toDateString() === new Date().toDateString() ? "" : date.toLocaleDateString() + " ";
  const summary = el("summary", {}, el("time", { title: date.toISOString() }, day + clock(date)),
    el("code", {}, (m.encoding === "hex" ? "0x" : "") + m.payload.slice(0, 200)));
  const details = el("details", {}, summary);
  details.addEventListener("toggle", () => details.append(el("div", {}, formatted(m))), { once: true });
  return el("li", {}, details);
}

const wholePayload = "(payload)";
const mostFields = 100;

// numbers returns the numeric fields of a message by their paths. Booleans count as 0 and 1.
function numbers(m) {
  const found = new Map();
  const visit = (value, path, depth) => {
    if (found.size >= mostFields || value === null || depth > 8) return;
    if (typeof value === "object") {
      const below = (key) => (Array.isArray(value) ? `${path}[${key}]` : path ? path + "." + key : key);
      for (const [key, child] of Object.entries(value)) visit(child, below(key), depth + 1);
    } else if (typeof value !== "string" || /^\s*[+-]?\d+(\.\d+)?\s*$/.test(value)) {
      if (Number.isFinite(Number(value))) found.set(path || wholePayload, Number(value));
    }
  };
  if (m.encoding === "text") visit(parse(m) ?? m.payload, "", 0);
  return found;
}

const number = (n) => (Math.abs(n) >= 1e9 ? n.toExponential(2) : String(Number(n.toPrecision(7))));

// FieldChart charts one numeric field of messages, which the operator chooses. It is hidden until there are two values.
export class FieldChart {
  points = [];
  fields = new Set();
  chart = null;
  place = el("div");

  constructor(name, most, signal) {
    this.most = most;
    this.choice = el("select", { name, onchange: () => this.draw(this.from, this.to) });
    this.node = el("div", { class: "field-chart", hidden: true }, el("label", {}, "Chart of ", this.choice), this.place);
    signal.addEventListener("abort", () => this.chart?.remove());
  }

  add(m) {
    const values = numbers(m);
    if (values.size === 0) return;
    this.points.push({ at: m.at, values });
    if (this.points.length > this.most) this.points.shift();
    for (const field of values.keys()) {
      if (this.fields.has(field) || this.fields.size >= mostFields) continue;
      this.fields.add(field);
      this.choice.append(el("option", { value: field }, field));
    }
  }

  // draw shows the points between two times.
  draw(from, to) {
    Object.assign(this, { from, to });
    this.node.hidden = this.points.length < 2;
    if (this.node.hidden) return;
    const field = this.choice.value;
    if (this.field !== field) {
      this.chart?.remove();
      this.chart = Object.assign(new Chart(field, number, [{ name: "value", value: (p) => p.values.get(field) }]),
        { fit: true, gap: Infinity });
      this.field = field;
      put(this.place, this.chart.node);
    }
    this.chart.draw(this.points.filter((p) => p.at >= from && p.values.has(field)).sort((a, b) => a.at - b.at), from, to);
  }
}
