// The file of a script or module on all nodes: its state, its versions, and the commands that change it.

import { call, rows } from "./api.js";
import { field } from "./form.js";
import { cluster, names } from "./state.js";

export const noHash = "none"; // of a file that does not exist

export const scriptLink = (name) => "#/script?" + new URLSearchParams({ name });

export const isBinary = (name) => name.endsWith(".wasm");

const tones = { loaded: "good", "in use": "good", failed: "bad", "old version": "bad", disabled: "warn", unloaded: "warn" };

export const toneOf = (status) => tones[status] ?? "dim";

// primary chooses the row that stands for a file: that of the node which serves the page, unless only others have the file.
export function primary(list) {
  const existing = list.filter((row) => row.hash !== noHash);
  return existing.find((row) => row.node === cluster.self) ?? existing[0] ?? list[0];
}

export class ScriptFile {
  rows = []; // of "script files", one for each node that has answered
  listeners = [];
  texts = new Map([[noHash, ""]]); // by hash
  requests = 0;

  constructor(name, signal) {
    Object.assign(this, { name, signal });
  }

  // refresh reads the state again and awaits the listeners. It returns a note about nodes that have not answered.
  async refresh() {
    const request = ++this.requests;
    const list = await rows(["script", "files", "path=" + this.name], this.signal);
    if (request !== this.requests) return list.note; // it may be older than the next answer
    if (list.length === 0) return list.note || "There is no such file.";
    this.rows = list;
    this.primary = primary(list);
    await Promise.all(this.listeners.map((listener) => listener()));
    return list.note;
  }

  // text returns a version, which is a row of "script files" or "script history", with line feeds as line ends.
  async text({ hash, node, editable = true }) {
    if (!this.texts.has(hash)) {
      const words = ["script", "source", "path=" + this.name, editable && "--version=" + hash, node && "--node=" + node];
      this.texts.set(hash, (await call(words.filter(Boolean), this.signal)).text.replace(/\r\n?/g, "\n") + "\n");
    }
    return this.texts.get(hash);
  }
}

// whereField returns the choice of nodes for a dialog, or null if there is only one node.
export function whereField() {
  if (names().length < 2) return null;
  const choices = { "--all": "All nodes", ...Object.fromEntries(names().map((n) => ["--node=" + n, "Only " + n])) };
  return field("where", "Nodes", { choices });
}

// change runs a command on the nodes that whereField has chosen. It throws if no node has run it, and otherwise returns
// {where, note}: " on NODE" if one node was chosen, and a note about nodes that have not run it.
export async function change(words, { where = "--all" }) {
  const answer = await call(["script", ...words, where]);
  const failed = (answer.table ?? []).filter((row) => row.result.startsWith(row.node + ": "));
  const note = [...failed.map((row) => row.result), answer.note].filter(Boolean).join("\n");
  if (answer.table?.length === failed.length) throw new Error(note);
  return { where: where === "--all" ? "" : where.replace("--node=", " on "), note };
}
