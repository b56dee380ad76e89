// The runbook of an alarm, which the broker provides as Markdown.

import { call } from "./api.js";
import { el, put } from "./dom.js";
import { Section } from "./section.js";

export const title = "Runbook";

export function open(place, parameters, signal) {
  const alarm = parameters.get("alarm") || "";
  const section = new Section("Runbook: " + alarm.replaceAll("_", " "), el("a", { href: "#/" }, "Back to the overview"));
  put(place, section.node);
  section.once(signal, async () => {
    const { text } = await call(["alarm", "runbook", alarm], signal);
    section.show(el("article", { class: "card runbook" }, blocks(text)));
    return "Run the commands on the node that has raised the alarm.";
  });
}

// blocks renders the Markdown that runbooks use: paragraphs and fenced code.
function blocks(text) {
  return text.split(/^```.*$/m).map((part, i) => {
    if (i % 2 === 1) return el("pre", {}, part.trim());
    return part.split(/\n\s*\n/).filter((p) => p.trim()).map((p) => el("p", {}, inline(p.trim())));
  });
}

// inline renders code, bold text and links. Splitting leaves them at the odd positions.
function inline(text) {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*|\[[^\]]+\]\([^)]+\))/).map((part, i) => {
    if (i % 2 === 0) return part;
    if (part.startsWith("`")) return el("code", {}, part.slice(1, -1));
    if (part.startsWith("*")) return el("b", {}, inline(part.slice(2, -2)));
    const [label, target] = part.slice(1, -1).split("](");
    return link(inline(label), target);
  });
}

// link leads to another runbook. Other pages of the documentation are not in the broker, so it names them.
function link(label, target) {
  if (target.startsWith("#")) return el("a", { href: "#/runbook?" + new URLSearchParams({ alarm: target.slice(1) }) }, label);
  return [label, el("span", { class: "dim" }, " (docs/" + target.split("#")[0] + ")")];
}
