// One script or module: its editor, a test with sample events, its statistics and its versions.

import { access } from "./api.js";
import { el, put, setText } from "./dom.js";
import { formDialog } from "./form.js";
import { openWorkbench } from "./scriptedit.js";
import { change, isBinary, noHash, ScriptFile, toneOf, whereField } from "./scriptfile.js";
import { versionHistory } from "./scripthistory.js";
import { statistics } from "./scriptstats.js";
import { Section } from "./section.js";
import { cluster } from "./state.js";
import { trial } from "./trial.js";

export const title = "Script";

export function open(place, parameters, signal) {
  const name = parameters.get("name");
  if (name) openFile(place, new ScriptFile(name, signal), signal);
  else openNew(place, signal);
}

function openNew(place, signal) {
  const section = new Section("New script");
  put(place, section.node);
  section.once(signal, async () => {
    if (!access.mayChange()) return "Writing scripts needs an API key with the scope mgmt.";
    const bench = await openWorkbench(null, signal);
    section.show(bench.node);
    if (!signal.aborted) place.append(trial(bench, signal));
  });
}

function openFile(place, file, signal) {
  const outcome = el("p", { class: "notice outcome", role: "status" });
  const section = new Section(file.name, ...header(file, outcome));
  section.node.classList.add("name");
  put(place, section.node);
  let opened = false;
  section.keep(3, signal, async () => {
    const note = await file.refresh();
    if (!opened && file.primary) {
      const bench = access.mayChange() && !isBinary(file.name) ? await openWorkbench(file, signal) : null;
      if (signal.aborted) return;
      opened = true;
      section.show(outcome, bench?.node);
      place.append(...otherSections(file, bench, signal));
      if (bench) file.listeners.push(() => bench.follow());
      await bench?.follow();
    }
    return [explain(file), note].filter(Boolean).join("\n");
  });
}

function otherSections(file, bench, signal) {
  const { kind, editable } = file.primary;
  const report = (problems) => bench?.problems.set("Deployed version", bench.draft.changed ? [] : problems);
  return [
    bench && kind === "script" && trial(bench, signal),
    ...statistics(file, report, signal),
    editable && versionHistory(file, signal),
  ].filter(Boolean);
}

// explain returns what the operator should know about the state of a file.
function explain({ name, primary, rows }) {
  if (primary.hash === noHash) return "The file does not exist. To restore it, roll back to one of its versions.";
  const states = rows.map((row) => `${row.node}: ${row.hash === noHash ? "absent" : row.hash + ", " + row.status}`);
  const differ = rows.some((row) => row.hash !== primary.hash || row.status !== primary.status);
  return [
    differ && "The nodes differ. " + states.join("; ") + ".",
    primary.used_by && `Used by ${primary.used_by}.`,
    isBinary(name) && "A WebAssembly module cannot be edited here. Deploy it with lunemq-admin script deploy.",
  ].filter(Boolean).join(" ");
}

// overwriteWarning returns a warning if the nodes have different versions, which a change on all nodes does not keep.
function overwriteWarning({ rows }) {
  if (rows.every((row) => row.hash === rows[0].hash)) return null;
  return el("p", { class: "notice warn" }, `The nodes have different versions. "All nodes" also replaces them with that of ` +
    `${cluster.self}. To keep them, choose one node at a time.`);
}

// header returns the status and the buttons beside the title. outcome shows the results of the buttons.
function header(file, outcome) {
  const badge = el("span", { hidden: true });
  const buttons = Object.entries({
    enable: ["Enable", "This takes effect immediately."],
    disable: ["Disable", "The broker stops using it until you enable it, also after a restart. Its rules no longer apply."],
    undeploy: ["Delete", "The file is removed, and its rules no longer apply. You can restore it from its versions."],
  }).map(([command, [label, effect]]) => {
    const danger = command !== "enable";
    const onclick = async () => {
      const content = [el("p", { class: "text" }, effect), whereField(), command !== "undeploy" && overwriteWarning(file)];
      const done = await formDialog(`${label} ${file.name}?`, content, label,
        (values) => change([command, "path=" + file.name], values), { danger });
      if (!done) return;
      setText(outcome, done.note);
      await file.refresh().catch(() => {}); // the periodic refresh reports errors
    };
    return el("button", { class: danger ? "danger" : null, hidden: true, onclick }, label);
  });
  file.listeners.push(() => {
    const { status, editable } = file.primary;
    Object.assign(badge, { className: "badge " + toneOf(status), hidden: false });
    setText(badge, status);
    const existing = editable ? file.rows.filter((row) => row.hash !== noHash) : [];
    const disabled = existing.filter((row) => row.status === "disabled").length;
    [disabled > 0, disabled < existing.length, existing.length > 0].forEach((shown, i) => (buttons[i].hidden = !shown));
  });
  return [badge, access.mayChange() ? buttons : []].flat();
}
