// The versions of a script or module, and the rollback to one of them.

import { access, rows } from "./api.js";
import { diffView } from "./diff.js";
import { el } from "./dom.js";
import { formDialog } from "./form.js";
import { bytes, dayAndTime, exact } from "./format.js";
import { change, isBinary, whereField } from "./scriptfile.js";
import { Section } from "./section.js";
import { names } from "./state.js";
import { Table } from "./table.js";

// versionHistory returns the section for a ScriptFile.
export function versionHistory(file, signal) {
  const section = new Section("Versions");
  const outcome = el("p", { class: "notice outcome", role: "status" });
  const button = (v) => !v.current &&
    el("button", { class: "small", onclick: () => rollBack(v), "aria-label": "Roll back to " + v.hash }, "Roll back");
  const table = new Table("Versions", [
    { head: "Version", text: (v) => v.hash },
    { head: "Deployed", text: (v) => dayAndTime(v.time), title: (v) => exact(v.time) },
    { head: "Size", text: (v) => bytes(v.size), number: true, wide: true },
    { head: "Nodes", text: (v) => (v.node && v.nodes.length === names().length ? "all" : v.nodes.join(", ")) },
    { head: "State", text: stateOf, tone: (v) => v.current && "good", grow: true },
    access.mayChange() && { head: "Action", node: button },
  ].filter(Boolean), (v) => [v.index, v.hash, v.current].join(), "stacked");
  let shownFor;
  section.show(table.node, outcome);
  file.listeners.push(show);
  show();
  return section.node;

  // show reads the versions if the file has changed.
  function show() {
    const state = file.rows.map((row) => row.hash + row.modified).join();
    if (state === shownFor) return;
    return section.once(signal, async () => {
      const list = await rows(["script", "history", "path=" + file.name, "--all"], signal);
      if (!list.note) shownFor = state;
      table.show(merged(list, file.rows.length).map((v, index) => ({ ...v, index })));
      return list.note || (list.length === 0 ? "The file has no versions." : "");
    });
  }

  async function rollBack(version) {
    const hashes = [...new Set(file.rows.map((row) => row.hash))];
    let changes = null;
    try {
      if (!isBinary(file.name)) changes = diffView(await file.text(file.primary), await file.text(version));
    } catch (error) {
      return section.say(error.message, "bad");
    }
    const text = "The version is deployed again. The current one stays in the history." +
      (hashes.length > 1 ? ` The nodes differ; the changes above are those from ${file.primary.hash}.` : "");
    const words = ["rollback", "path=" + file.name, "version=" + version.hash, "--if-hash=" + hashes.join(",")];
    const content = [changes, el("p", { class: "text" }, text), whereField()];
    const done = await formDialog(`Roll back ${file.name} to ${version.hash}?`, content, "Roll back",
      (values) => change(words, values), { wide: true });
    if (!done) return;
    outcome.textContent = `Rolled back to ${version.hash}${done.where}. ${done.note}`;
    await file.refresh().catch(() => {}); // the periodic refresh reports errors
  }
}

const stateOf = (v) => (v.current ? "current" : v.currentOn.length > 0 ? "current on " + v.currentOn.join(", ") : "");

// merged joins the rows that nodes have for the same version, the newest first. A node may have deployed a version more than once.
function merged(list, nodeCount) {
  const versions = [];
  for (const row of list) {
    let v = versions.find((v) => v.hash === row.hash && !v.nodes.includes(row.node));
    if (!v) versions.push((v = { ...row, nodes: [], currentOn: [] }));
    v.nodes.push(row.node);
    if (row.time > v.time) v.time = row.time; // a node that had the version already has not deployed it again
    if (row.current) v.currentOn.push(row.node);
    v.current = v.currentOn.length >= nodeCount;
  }
  return versions.sort((a, b) => b.currentOn.length - a.currentOn.length || b.time.localeCompare(a.time));
}
