// CodeMirror behind the interface that editor.js describes.
//
// It lives in a shadow root: there it adopts constructed style sheets, which the Content-Security-Policy permits, whereas
// in a document it would insert a style element. codeeditor.css replaces its data: images for the same reason.

import { el } from "./dom.js";

export class CodeEditor {
  node = el("div", { class: "code-editor" });
  hint = "Ctrl+Space completes, Ctrl+F searches, Ctrl+S deploys. Esc, then Tab leaves the editor.";
  assigning = false;

  // cm is the bundle.
  constructor(cm, text, { readOnly, changed, complete }) {
    const root = this.node.attachShadow({ mode: "open" });
    root.append(el("link", { rel: "stylesheet", href: "/page/codeeditor.css", onload: () => this.view.requestMeasure() }));
    const extensions = [
      cm.lintGutter(), cm.lineNumbers(), cm.highlightActiveLine(), cm.highlightActiveLineGutter(), cm.history(),
      cm.StreamLanguage.define(cm.lua), cm.syntaxHighlighting(cm.classHighlighter),
      cm.indentUnit.of("  "), cm.indentOnInput(), cm.bracketMatching(), cm.closeBrackets(),
      cm.autocompletion({ override: [(context) => completions(cm, context, complete)], icons: false }),
      cm.keymap.of([...cm.closeBracketsKeymap, ...cm.defaultKeymap, ...cm.searchKeymap, ...cm.historyKeymap, cm.indentWithTab]),
      cm.EditorState.readOnly.of(readOnly),
      cm.EditorView.contentAttributes.of({ "aria-label": "Source", tabindex: "0" }),
      cm.EditorView.updateListener.of((update) => update.docChanged && !this.assigning && changed()),
    ];
    this.cm = cm;
    this.view = new cm.EditorView({ doc: text, extensions, parent: root, root });
  }

  get text() {
    return this.view.state.doc.toString();
  }

  set text(text) {
    if (text === this.text) return;
    this.assigning = true;
    this.view.dispatch({ changes: { from: 0, to: this.view.state.doc.length, insert: text } });
    this.assigning = false;
  }

  line(number) {
    const { doc } = this.view.state;
    return doc.line(Math.min(number, doc.lines));
  }

  mark(problems) {
    const diagnostics = problems.filter((p) => p.line > 0).map((p) => {
      const { from, to, text } = this.line(p.line);
      return { from: from + Math.max(0, text.search(/\S/)), to, severity: p.severity, message: p.text };
    });
    this.view.dispatch(this.cm.setDiagnostics(this.view.state, diagnostics));
  }

  goTo(line) {
    this.view.dispatch({ selection: { anchor: this.line(line).from }, scrollIntoView: true });
    this.view.focus();
  }
}

function completions(cm, context, complete) {
  const name = context.matchBefore(/[\w.:]*/);
  const [, owner = "", word] = /(?:(\w+[.:]))?(\w*)$/.exec(name.text);
  const inText = /comment|string/.test(cm.syntaxTree(context.state).resolveInner(context.pos, -1).name);
  if (inText || /^\d/.test(owner + word) || (!context.explicit && owner + word === "")) return null;
  return { from: context.pos - word.length, options: complete(owner, context.state.doc.toString()), validFor: /^\w*$/ };
}
