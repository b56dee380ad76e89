// The entry point of the bundle: the parts of CodeMirror that assets/codeeditor.js uses.

import { lua as legacy } from "@codemirror/legacy-modes/mode/lua";

export { autocompletion, closeBrackets, closeBracketsKeymap } from "@codemirror/autocomplete";
export { defaultKeymap, history, historyKeymap, indentWithTab } from "@codemirror/commands";
export { bracketMatching, indentOnInput, indentUnit, StreamLanguage, syntaxHighlighting, syntaxTree } from "@codemirror/language";
export { lintGutter, setDiagnostics } from "@codemirror/lint";
export { searchKeymap } from "@codemirror/search";
export { EditorState } from "@codemirror/state";
export { EditorView, highlightActiveLine, highlightActiveLineGutter, keymap, lineNumbers } from "@codemirror/view";
export { classHighlighter } from "@lezer/highlight";

const inCode = legacy.startState().cur;

// lua is CodeMirror's Lua mode with two corrections, see findings/codemirror-lua-*.sh.
export const lua = {
  ...legacy,
  languageData: { ...legacy.languageData, commentTokens: { line: "--", block: { open: "--[[", close: "]]" } } },
  token(stream, state) {
    const open = !state.long && state.cur === inCode && stream.match(/^(--)?\[(=*)\[/);
    if (open) state.long = { close: `]${open[2]}]`, style: open[1] ? "comment" : "string" };
    if (!state.long) return legacy.token(stream, state);
    const { close, style } = state.long;
    if (stream.skipTo(close)) {
      stream.match(close);
      state.long = null;
    } else {
      stream.skipToEnd();
    }
    return style;
  },
};
