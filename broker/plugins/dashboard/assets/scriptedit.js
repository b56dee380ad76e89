// Editing and deploying a script: the draft, the syntax check, and conflicts with versions that others have deployed.

import { call, rows } from "./api.js";
import { ask } from "./ask.js";
import { completer, parseStubs } from "./completion.js";
import { diffView, merge } from "./diff.js";
import { el, put, setText } from "./dom.js";
import { openEditor } from "./editor.js";
import { field, formDialog } from "./form.js";
import { Draft } from "./scriptdraft.js";
import { change, noHash, scriptLink, whereField } from "./scriptfile.js";
import { problemIn, Problems } from "./scriptproblems.js";

const template = `compatibility = "lunemq" -- no implicit grants, even on a broker in VerneMQ mode

-- Return false to refuse a message, a table to change it, or nothing to pass it on.
-- The ACL still decides, unless you return true: that grants the message.
local function check(m)
  if m.topic:match("^secret/") then return false end
end

hooks = { auth_on_publish = check }
`;

// openWorkbench returns the Workbench of a ScriptFile, whose state must have been read, or with null that of a new script.
export async function openWorkbench(file, signal) {
  const bench = new Workbench(file, signal);
  const { draft } = bench;
  if (!draft.baseHash) {
    if (file) draft.reset(file.primary.hash, await file.text(file.primary), bench.hashes);
    else draft.reset(noHash, template, [noHash]);
  }
  bench.stubs = parseStubs((await call(["script", "stubs"], signal)).text);
  const options = { readOnly: bench.readOnly, changed: () => bench.edited(), complete: completer(bench.stubs) };
  bench.mount(await openEditor(draft.text, options));
  return bench;
}

class Workbench {
  node = el("div", { class: "workbench" });
  status = el("p", { class: "draft-status", role: "status" });
  conflictText = el("p", { role: "status" });
  conflict = el("div", { class: "conflict", hidden: true }, this.conflictText,
    el("button", { onclick: () => this.review() }, "Review"));
  discardButton = el("button", { onclick: () => this.discard() }, "Discard draft");
  unseen = null; // the row of a version that the draft does not know

  constructor(file, signal) {
    Object.assign(this, { file, signal, draft: new Draft(file?.name ?? ""), readOnly: file?.primary.editable === false });
    signal.addEventListener("abort", () => clearTimeout(this.timer));
  }

  get name() {
    return this.file?.name ?? (this.draft.fileName || "new.lua");
  }

  get hashes() {
    return this.file?.rows.map((row) => row.hash) ?? [noHash];
  }

  mount(editor) {
    Object.assign(this, { editor, problems: new Problems(editor) });
    const deploy = el("button", { class: "first", onclick: () => this.deploy() }, "Deploy");
    const hint = this.readOnly ? "This script comes with the broker. To change it, copy it to a new script." : editor.hint;
    put(this.node, !this.file && this.nameField(), this.conflict, editor.node, this.problems.node,
      !this.readOnly && el("div", { class: "draft-bar" }, this.status, this.discardButton, deploy),
      el("p", { class: "hint" }, hint));
    this.node.addEventListener("keydown", (e) => {
      if (!(e.ctrlKey || e.metaKey) || e.key !== "s" || this.readOnly) return;
      e.preventDefault();
      this.deploy();
    });
    this.show();
  }

  nameField() {
    const oninput = (e) => {
      this.draft.fileName = e.target.value.trim();
      this.edited();
    };
    const hint = "For example first.lua, or lib/util.lua for a module.";
    return field("path", "File name", { value: this.draft.fileName, hint, oninput });
  }

  edited() {
    this.draft.edit(this.editor.text);
    this.show();
  }

  // show brings the editor and the status up to date with the draft, and checks the syntax after a pause.
  show() {
    const { draft } = this;
    this.editor.text = draft.text;
    this.problems.clear();
    this.discardButton.hidden = !draft.changed;
    if (!draft.stored) this.say("The browser cannot store this draft. It is lost if you leave the page.", "bad");
    else if (this.outcome?.about === draft.text) this.say(this.outcome.message, this.outcome.tone);
    else if (draft.changed) this.say("Draft saved in this browser. Not deployed yet.");
    else this.say(draft.baseHash === noHash ? "" : "No changes.");
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.lint(), 400);
  }

  // report shows the result of an action until the text changes.
  report(message, tone) {
    this.outcome = { about: this.draft.text, message, tone };
    this.say(message, tone);
  }

  say(text, tone = "dim") {
    setText(this.status, text);
    this.status.className = "draft-status " + tone;
  }

  async lint() {
    const { text } = this.draft;
    const list = text === "" ? [] : await rows(["script", "lint", "path=" + this.name, "source=" + text], this.signal)
      .catch((error) => [{ severity: "warning", problem: "not checked: " + error.message }]);
    if (text === this.draft.text) this.problems.set("Syntax", list.map((p) => ({ ...p, text: p.problem })));
  }

  // follow compares the draft with the files of the nodes. Without changes it follows a new version. With changes it
  // reports that version as a conflict.
  async follow() {
    const { draft, file } = this;
    const { primary, rows: known } = file;
    const isDraft = (text) => text.trimEnd() === draft.text.trimEnd();
    const everywhere = known.every((row) => row.hash === primary.hash);
    if (primary.hash !== draft.baseHash && (everywhere || !draft.accepted.includes(primary.hash))) {
      const text = await file.text(primary);
      if (known !== file.rows) return;
      if (everywhere && isDraft(text)) this.restart(primary.hash, draft.text);
      else if (!draft.changed) this.restart(primary.hash, text);
    }
    let unseen = null;
    for (const row of known.filter((r) => !draft.accepted.includes(r.hash))) {
      const text = await file.text(row);
      if (known !== file.rows) return;
      if (isDraft(text)) draft.accepted.push(row.hash); // it was deployed on some nodes only
      else unseen ??= row;
    }
    this.conflict.hidden = !(this.unseen = unseen);
    if (unseen) setText(this.conflictText, describe(unseen) + " Review the change before you deploy.");
  }

  restart(hash, text) {
    this.draft.reset(hash, text, this.hashes);
    this.show();
  }

  async review() {
    const { draft, unseen: row } = this;
    const theirs = await this.file.text(row); // follow has read it
    const choices = { merge: "Merge these changes into my draft", mine: "Keep my draft and overwrite them" };
    if (row.hash === noHash) delete choices.merge;
    const content = [el("p", { class: "text" }, describe(row)), diffView(draft.baseText, theirs),
      field("action", "Action", { choices })];
    const merged = await formDialog("Review the other version", content, "Continue", ({ action }) => {
      const result = action === "merge" ? merge(draft.baseText, draft.text, theirs) : { text: draft.text, conflicts: 0 };
      draft.rebase(row.hash, theirs, result.text, this.hashes);
      return result;
    }, { wide: true });
    if (!merged) return;
    this.conflict.hidden = true;
    this.show();
    if (merged.conflicts > 0) this.report("Both versions change the same lines. Resolve the places marked with <<<<<<<.", "warn");
  }

  async discard() {
    const { draft, file } = this;
    await ask("Discard the draft?", "Your changes that are not deployed will be lost.", "Discard", async () => {
      if (file) this.restart(file.primary.hash, await file.text(file.primary));
      else this.restart(noHash, draft.baseText);
    });
    await this.refresh();
  }

  async deploy() {
    const { draft, file, name } = this;
    if (!file && !draft.fileName) {
      this.say("Enter a file name, such as first.lua.", "bad");
      return this.node.querySelector("[name=path]").focus();
    }
    const words = ["deploy", "path=" + name, "source=" + draft.text, "--if-hash=" + draft.accepted.join(",")];
    const disabled = file?.primary.status === "disabled";
    const effect = disabled ? "It stays disabled." : "It is checked first, and then takes effect immediately.";
    const content = [diffView(file ? draft.baseText : "", draft.text), el("p", { class: "text" }, effect), whereField()];
    const done = await formDialog(`Deploy ${name}?`, content, "Deploy", (values) => change(words, values).catch((error) => {
      this.problems.set("Deployment", problemIn(name, error.message));
      throw error;
    }), { wide: true });
    if (done && !file) {
      draft.reset(noHash, template, [noHash]);
      return void (location.hash = scriptLink(name));
    }
    if (done) this.report(`Deployed${done.where}. ${done.note}`.trim(), done.note ? "warn" : "good");
    await this.refresh();
  }

  // refresh reads the state of the file now. The periodic refresh reports errors.
  async refresh() {
    await this.file?.refresh().catch(() => {});
  }
}

function describe(row) {
  const where = row.node ? " on " + row.node : "";
  if (row.hash === noHash) return `The file has been deleted${where}.`;
  return `Another version, ${row.hash}, was deployed${where} at ${new Date(row.modified).toLocaleString()}.`;
}
