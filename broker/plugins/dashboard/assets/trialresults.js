// The results of "script try --table": input, decision and output of each call side by side.

import { el } from "./dom.js";

const verdicts = {
  ok: ["grant", "good"], changed: ["change and pass", ""], next: ["pass", "dim"], deny: ["refuse", "warn"],
  called: ["called", "dim"], error: ["error", "bad"],
};
const fieldOrder = ["client_id", "username", "topic", "topics", "payload"];
const blank = { mountpoint: "", properties: "{}" }; // values that are not worth showing
const maxShown = 500; // characters of a value

// difference describes how a call differs from that of the deployed version, or from what its event expects; "" = it does not.
function difference(call, deployed) {
  const old = call.event ? deployed.find((d) => d.event === call.event) : null;
  if (call.expected && call.expected !== call.verdict) return "expected: " + verdicts[call.expected][0];
  if (old && old.verdict !== call.verdict) return "deployed version: " + verdicts[old.verdict][0];
  return old && old.modifiers !== call.modifiers ? "output differs from the deployed version" : "";
}

export function summary(calls, deployed) {
  const parts = Object.entries(verdicts).map(([verdict, [word]]) => [word, calls.filter((c) => c.verdict === verdict).length]);
  parts.push(["different", calls.filter((c) => difference(c, deployed)).length]);
  const text = parts.filter(([, n]) => n > 0).map(([word, n]) => `${word}: ${n}`).join(", ");
  return el("p", { role: "status" }, `Calls: ${calls.length}` + (text && ` (${text})`));
}

// results returns the table. lines are those of the events.
export function results(calls, deployed, lines) {
  const rows = calls.map((call) => {
    const [word, tone] = verdicts[call.verdict];
    const differs = difference(call, deployed);
    return el("tr", {},
      el("td", {}, el("b", {}, call.hook), call.event && fields(JSON.parse(lines[call.event - 1]))),
      el("td", {}, el("span", { class: "badge " + tone }, word), call.note && el("p", { class: "dim" }, call.note),
        differs && el("p", { class: "warn" }, differs)),
      el("td", {}, output(call)));
  });
  const heads = ["Input", "Decision", "Output"].map((head) => el("th", { scope: "col" }, head));
  return el("div", { class: "table trial-results", role: "group", "aria-label": "Results", tabindex: 0 },
    el("table", {}, el("thead", {}, el("tr", {}, heads)), el("tbody", {}, rows)));
}

function output({ verdict, modifiers, error, log }) {
  if (!modifiers && !error && !log) return el("span", { class: "dim" }, verdict === "ok" ? "unchanged" : "–");
  return [
    modifiers && fields(JSON.parse(modifiers)),
    error && el("pre", { class: "bad" }, error),
    log && el("pre", {}, log.trimEnd()),
  ];
}

// fields returns the fields of an event or of modifiers, the most telling first.
function fields(object) {
  const rank = (name) => (fieldOrder.includes(name) ? fieldOrder.indexOf(name) : fieldOrder.length);
  const shown = Object.entries(object)
    .map(([name, value]) => [name, typeof value === "string" ? value : JSON.stringify(value)])
    .filter(([name, text]) => !["hook", "after", "expect"].includes(name) && blank[name] !== text);
  return el("dl", {}, shown.sort(([a], [b]) => rank(a) - rank(b)).map(([name, text]) =>
    el("div", {}, el("dt", {}, name), el("dd", {}, text.length > maxShown ? text.slice(0, maxShown) + " …" : text))));
}
