// The calls, errors and latency of a script's hooks, and its recent errors.

import { rows } from "./api.js";
import { count, exact, micros, since } from "./format.js";
import { problemIn } from "./scriptproblems.js";
import { Section } from "./section.js";
import { nodeOf } from "./state.js";
import { Table } from "./table.js";

const timed = (column) => (h) => (h.calls > 0 && h[column] !== null ? micros(h[column]) : "–");

const hookColumns = [
  { head: "Hook", text: (h) => h.hook },
  { head: "Node", text: nodeOf },
  { head: "Calls", text: (h) => count(h.calls), number: true },
  { head: "Errors", text: (h) => count(h.errors), number: true, tone: (h) => (h.errors > 0 ? "bad" : "dim") },
  { head: "Mean", text: timed("average_us"), number: true },
  { head: "p99", text: timed("p99_us"), number: true },
  { head: "Accepted", text: (h) => count(h.accepted), number: true, wide: true },
  { head: "Refused", text: (h) => count(h.refused), number: true, wide: true },
  { head: "Passed", text: (h) => count(h.next), number: true, wide: true },
  { head: "Version", text: (h) => h.hash, wide: true, tone: () => "dim" },
  { head: "Runs on", text: (h) => h.runs, wide: true, grow: true },
];

const errorColumns = [
  { head: "Error", text: (e) => e.error, tone: () => "bad", grow: true },
  { head: "Line", text: (e) => (e.line ? e.file + ":" + e.line : "") },
  { head: "Hook", text: (e) => e.hook },
  { head: "Client", text: (e) => e.client_id },
  { head: "Count", text: (e) => count(e.count), number: true },
  { head: "Last", text: (e) => since(e.time) + " ago", title: (e) => exact(e.time) },
  { head: "Node", text: nodeOf },
];

// statistics returns the sections of a ScriptFile. report receives the problems of the deployed version, with their lines.
export function statistics(file, report, signal) {
  const hooks = new Section("Hooks");
  const errors = new Section("Recent errors");
  const hookTable = new Table("Hooks", hookColumns, (h) => h.node + "\n" + h.hook);
  const errorId = (e) => [e.node, e.path, e.hook, e.line, e.error].join("\n");
  const errorTable = new Table("Recent errors", errorColumns, errorId, "stacked");
  let loadErrors = [];
  hooks.show(hookTable.node);
  errors.show(errorTable.node);
  hooks.node.hidden = file.primary.kind !== "script";
  if (!hooks.node.hidden) hooks.keep(3, signal, showHooks);
  errors.keep(3, signal, showErrors);
  return [hooks.node, errors.node];

  async function showHooks() {
    const own = (await rows(["script", "show", "--hooks"], signal)).filter((h) => h.path === file.name);
    hookTable.show(own.filter((h) => h.hook).sort((a, b) => a.hook.localeCompare(b.hook)));
    loadErrors = [...new Set(own.map((h) => h.problem).filter(Boolean))];
    if (own.length === 0) return "The script is not loaded.";
    return loadErrors.join("\n") || (own.some((h) => h.hook) ? "" : "The script has no hooks.");
  }

  async function showErrors() {
    const own = (await rows(["script", "show", "--errors"], signal)).filter((e) => e.path === file.name || e.file === file.name);
    errorTable.show(own);
    // The lines of errors from before the last change belong to another text.
    const current = (e) => file.rows.some((row) => row.node === e.node && row.hash === file.primary.hash &&
      row.status !== "old version" && new Date(e.time) >= new Date(row.modified));
    const atLines = own.filter((e) => e.file === file.name && e.line && current(e));
    report([...loadErrors.flatMap((text) => problemIn(file.name, text)),
      ...atLines.map((e) => ({ line: e.line, severity: "error", text: e.error }))]);
    return own.length === 0 ? "No errors." : "";
  }
}
