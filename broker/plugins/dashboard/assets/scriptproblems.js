// The errors and warnings of the text in an editor: marks at their lines, and a list below it.

import { el, put } from "./dom.js";

// problemIn returns the problem that a message of the broker reports at a line of a file, as a list of one or none.
export function problemIn(name, message) {
  const line = parseInt(message.split(name.split("/").pop() + ":")[1]);
  return line > 0 ? [{ line, severity: "error", text: message.split("\n")[0] }] : [];
}

export class Problems {
  node = el("ul", { class: "problems", "aria-label": "Problems", "aria-live": "polite" });
  bySource = new Map();
  shown = "";

  constructor(editor) {
    this.editor = editor;
  }

  // set replaces the problems of one source, such as "Syntax". Each is {line, severity, text}.
  set(source, problems) {
    this.bySource.set(source, new Map(problems.map((p) => [p.line + p.text, { ...p, source }])));
    const all = [...this.bySource.values()].flatMap((some) => [...some.values()]);
    if (JSON.stringify(all) === this.shown) return;
    this.shown = JSON.stringify(all);
    this.editor.mark(all);
    put(this.node, all.slice(0, 10).map((p) => el("li", {},
      p.line > 0 && el("button", { class: "small", onclick: () => this.editor.goTo(p.line) }, "Line " + p.line),
      el("span", { class: p.severity === "error" ? "bad" : "warn" }, p.source + ": " + p.text))));
  }

  // clear removes all problems, because the text has changed.
  clear() {
    this.bySource.clear();
    this.set("", []);
  }
}
