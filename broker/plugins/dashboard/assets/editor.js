// Editors for source text: CodeMirror if the broker was built with it, otherwise a text area with line numbers. Both have
//
//   node           the element
//   text           the text, which can be assigned
//   mark(list)     shows problems, {line, severity, text}, at their lines
//   goTo(line)     moves the cursor and the focus to a line

import { CodeEditor } from "./codeeditor.js";
import { el, put } from "./dom.js";

// openEditor returns an editor. Options: readOnly; changed is called after each change by the operator; complete is a
// completion function as completer in completion.js returns it.
export async function openEditor(text, options) {
  const library = await import("./codemirror.js").catch(() => ({}));
  return library.EditorView ? new CodeEditor(library, text, options) : new PlainEditor(text, options);
}

class PlainEditor {
  field = el("textarea", {
    "aria-label": "Source", spellcheck: "false", autocomplete: "off", autocapitalize: "off", wrap: "off", rows: 18,
  });
  numbers = el("div", { class: "numbers", "aria-hidden": "true" });
  node = el("div", { class: "editor" }, this.numbers, this.field);
  hint = "Ctrl+S deploys. This build has the plain editor, without highlighting and completion.";

  constructor(text, { readOnly, changed }) {
    this.text = text;
    this.field.readOnly = readOnly;
    this.field.addEventListener("input", () => {
      this.countLines();
      changed();
    });
    this.field.addEventListener("scroll", () => (this.numbers.scrollTop = this.field.scrollTop));
  }

  get text() {
    return this.field.value;
  }

  set text(text) {
    if (this.field.value !== text) this.field.value = text;
    this.countLines();
  }

  mark(problems) {
    for (const number of this.numbers.querySelectorAll("[class]")) number.removeAttribute("class");
    for (const p of problems) this.numbers.children[p.line - 1]?.classList.add(p.severity === "error" ? "bad" : "warn");
  }

  goTo(line) {
    const at = this.text.split("\n", line - 1).reduce((sum, text) => sum + text.length + 1, 0);
    this.field.setSelectionRange(at, at);
    this.field.focus();
    this.field.scrollTop = (this.numbers.children[line - 1]?.offsetTop ?? 0) - this.field.clientHeight / 2;
  }

  countLines() {
    const lines = this.text.split("\n").length;
    if (this.numbers.childElementCount !== lines) {
      put(this.numbers, Array.from({ length: lines }, (_, i) => el("span", {}, String(i + 1))));
    }
    this.numbers.scrollTop = this.field.scrollTop;
  }
}
