// The list of scripts, and that of the modules and other files that they use.

import { access, rows } from "./api.js";
import { el, put } from "./dom.js";
import { bytes, count, exact, micros, since } from "./format.js";
import { hasDraft } from "./scriptdraft.js";
import { noHash, primary, scriptLink, toneOf } from "./scriptfile.js";
import { Section } from "./section.js";
import { Table } from "./table.js";

export const title = "Scripts";

const leading = [
  { head: "File", text: (f) => f.path, link: (f) => scriptLink(f.path), grow: true },
  { head: "Status", text: (f) => f.status, tone: (f) => toneOf(f.status) },
  { head: "Draft", text: (f) => (access.mayChange() && hasDraft(f.path) ? "not deployed" : ""), tone: () => "warn" },
  { head: "Version", text: (f) => (f.differs ? "differs between nodes" : f.hash), tone: (f) => (f.differs ? "warn" : "dim") },
  { head: "Changed", text: (f) => (f.modified ? since(f.modified) + " ago" : ""), title: (f) => exact(f.modified), wide: true },
];

const scriptColumns = [
  ...leading,
  { head: "Hooks", text: (s) => s.hooks.join(", "), wide: true, grow: true },
  { head: "Calls", text: (s) => count(s.calls), number: true, wide: true },
  { head: "Mean", text: (s) => (s.calls > 0 ? micros(s.time / s.calls) : "–"), number: true, wide: true },
  { head: "Refused", text: (s) => count(s.refused), number: true, wide: true },
  { head: "Errors", text: (s) => count(s.errors), number: true, tone: (s) => (s.errors > 0 ? "bad" : "dim") },
  { head: "Problem", text: (s) => s.problem, tone: () => "bad", grow: true },
];

const moduleColumns = [
  ...leading,
  { head: "Size", text: (f) => bytes(f.size), number: true, wide: true },
  { head: "Used by", text: (f) => f.used_by, grow: true },
];

export function open(place, parameters, signal) {
  const create = access.mayChange() &&
    el("a", { class: "button first", href: "#/script" }, hasDraft("") ? "Continue new script" : "New script");
  const scripts = list("Scripts", scriptColumns, create);
  const modules = list("Modules, schemas and keys", moduleColumns);
  const deleted = list("Deleted files", leading.slice(0, 1));
  put(place, scripts.section.node, modules.section.node, deleted.section.node);
  modules.section.say("");
  deleted.section.say("Open a file to restore one of its versions.");
  modules.section.node.hidden = deleted.section.node.hidden = true;
  scripts.section.keep(3, signal, async () => {
    const [files, hooks] = await Promise.all([rows(["script", "files"], signal), rows(["script", "show", "--hooks"], signal)]);
    const all = summarize(files, hooks);
    const existing = all.filter((f) => f.status !== "absent");
    scripts.table.show(existing.filter((f) => f.kind === "script"));
    modules.table.show(existing.filter((f) => f.kind !== "script"));
    deleted.table.show(all.filter((f) => f.status === "absent"));
    for (const { section, table } of [modules, deleted]) section.node.hidden = table.node.hidden;
    const empty = "There are no scripts yet. A script can authenticate clients, and check or change their messages.";
    return files.note || (scripts.table.node.hidden ? empty : "");
  });
}

function list(name, columns, tool) {
  const section = new Section(name, tool);
  const table = new Table(name, columns, (f) => f.path);
  section.show(table.node);
  return { section, table };
}

// summarize returns a row for each file, with the statistics of all its hooks on all nodes. Scripts are in calling order.
function summarize(files, hooks) {
  const nodes = new Set([...files, ...hooks].map((row) => row.node)).size;
  return [...new Set([...hooks, ...files].map((row) => row.path))].flatMap((path) => {
    const [copies, own] = [files, hooks].map((all) => all.filter((row) => row.path === path));
    if (copies.length === 0) return [];
    const file = primary(copies);
    const sum = (value) => own.reduce((total, h) => total + value(h), 0);
    const same = (row) => row.hash === file.hash && (row.status === "disabled") === (file.status === "disabled");
    return {
      ...file, differs: file.hash !== noHash && (copies.length < nodes || !copies.every(same)),
      hooks: [...new Set(own.map((h) => h.hook).filter(Boolean))], problem: own.find((h) => h.problem)?.problem,
      calls: sum((h) => h.calls), time: sum((h) => h.calls * h.average_us),
      refused: sum((h) => h.refused), errors: sum((h) => h.errors),
    };
  });
}
