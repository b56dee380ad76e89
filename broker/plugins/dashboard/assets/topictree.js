// The tree of the topic explorer. Each open level asks the broker for one page of its names, so the size of the tree
// does not matter.

import { access, rows } from "./api.js";
import { el, setText } from "./dom.js";
import { count, perSecond } from "./format.js";

const pageSize = 100;

// poll repeats work for a section while the browser's tab is in the foreground. Unlike Section.keep it does not slow down
// after a slow answer, because the broker stops sampling, and forgets the live topics, when it is not asked.
export async function poll(section, seconds, signal, work) {
  while (!signal.aborted) {
    if (!document.hidden) await section.once(signal, work);
    await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
  }
}

export class Tree {
  selected = null;

  constructor(mountpoint, signal, select) {
    Object.assign(this, { mountpoint, signal, select });
    this.root = new Level(this, "", 0);
    this.node = el("div", { class: "tree", role: "group", "aria-label": "Topic tree", onkeydown: (e) => this.key(e) },
      el("div", { class: "branch head", "aria-hidden": "true" }, el("span", { class: "label" }, "Topic"),
        el("span", { class: "retained" }, "Retained"), el("span", { class: "rate" }, "Messages")),
      this.root.node);
  }

  // refresh updates the levels that are in sight, and returns the broker's notes about them.
  async refresh() {
    const frame = this.node.getBoundingClientRect();
    const inSight = (level) => {
      const box = level.node.getBoundingClientRect();
      return level === this.root || (box.bottom >= frame.top && box.top <= frame.bottom);
    };
    const levels = this.root.levels().filter(inSight);
    await Promise.all(levels.map((level) => level.refresh()));
    const notes = levels.flatMap((level) => level.notes);
    return [...new Map(notes.map((note) => [note.replace(/1 in \d+/, ""), note])).values()];
  }

  // reveal opens the levels down to a topic. Where a name is not on the page, the level is filtered by it.
  async reveal(topic) {
    let level = this.root;
    const names = topic.split("/");
    for (const [i, name] of names.entries()) {
      const last = i === names.length - 1;
      await level.search("");
      if (last && name === "") return;
      if (!level.branches.has(level.prefix + name)) await level.search(name);
      const branch = level.branches.get(level.prefix + name);
      (branch || level).node.scrollIntoView({ block: "nearest" });
      if (!branch || last) return;
      level = branch.expand();
    }
  }

  mark(topic) {
    this.selected = topic;
    for (const level of this.root.levels()) for (const branch of level.branches.values()) branch.mark();
  }

  // key moves the focus with the arrow keys.
  key(e) {
    const labels = [...this.node.querySelectorAll("button.label")];
    const at = labels.indexOf(e.target);
    if (at < 0 || !e.key.startsWith("Arrow")) return;
    e.preventDefault();
    const toggle = e.target.previousSibling;
    const expanded = toggle.ariaExpanded === "true";
    if (e.key === "ArrowDown" || e.key === "ArrowUp") labels[at + (e.key === "ArrowDown" ? 1 : -1)]?.focus();
    else if (expanded === (e.key === "ArrowLeft") && !toggle.disabled) toggle.click();
    else if (e.key === "ArrowLeft") e.target.closest("ul").closest("li")?.querySelector("button.label").focus();
  }
}

// Level is one page of the names below a prefix.
class Level {
  branches = new Map();
  pages = []; // the last topic of each earlier page
  notes = [];
  filter = "";
  list = el("ul");
  empty = el("p", { class: "dim empty" }, "Loading …");

  constructor(tree, prefix, depth) {
    Object.assign(this, { tree, prefix, depth });
    const name = prefix || "the first level";
    this.field = el("input", { placeholder: "Names that begin with …", "aria-label": "Filter " + name, spellcheck: "false",
      autocomplete: "off", oninput: () => this.act(() => this.search(this.field.value)) });
    const turn = (text, change) => el("button",
      { class: "small", "aria-label": text + " page of " + name, onclick: () => this.turn(change) }, text);
    this.previous = turn("Previous", () => this.pages.pop());
    this.next = turn("Next", () => this.pages.push([...this.branches.keys()].at(-1)));
    this.pager = el("div", { class: "pager", hidden: true }, this.field, this.previous, this.next);
    this.node = el("div", { class: "level" }, this.pager, this.empty, this.list);
    this.node.style.setProperty("--depth", Math.min(depth, 10));
  }

  // levels returns this level and the open ones below it.
  levels() {
    return [this, ...[...this.branches.values()].flatMap((branch) => branch.level?.levels() ?? [])];
  }

  // act runs a request that the operator has caused, and shows its failure in the level.
  act(request) {
    request().catch((error) => {
      setText(this.empty, error.message);
      this.empty.hidden = false;
    });
  }

  turn(change) {
    change();
    this.next.disabled = true;
    this.act(() => this.refresh());
  }

  search(filter) {
    if (this.field.value !== filter) this.field.value = filter;
    this.filter = filter.replace(/[/#+].*/, "");
    this.pages = [];
    return this.refresh();
  }

  words() {
    const after = this.pages.length > 0 ? ["--after=" + this.pages.at(-1)] : [];
    return ["topic", access.mayChange() ? "values" : "tree", "prefix=" + this.prefix + this.filter, "--limit=" + pageSize,
      ...after, "--mountpoint=" + this.tree.mountpoint];
  }

  async refresh() {
    const words = this.words();
    const list = await rows(words, this.tree.signal);
    if (words.join("\n") === this.words().join("\n")) this.show(list);
  }

  show(list) {
    const last = list.at(-1);
    const paging = "more rows follow; --after=" + last?.topic + " shows the next page";
    const more = list.note.startsWith(paging);
    this.notes = list.note.slice(more ? paging.length : 0).split("\n").filter(Boolean);
    this.pager.hidden = !more && this.pages.length === 0 && this.field.value === "" && document.activeElement !== this.field;
    this.previous.disabled = this.pages.length === 0;
    this.next.disabled = !more;
    this.empty.hidden = list.length > 0;
    setText(this.empty, this.emptyText());

    const before = this.branches;
    this.branches = new Map(list.map((row) => [row.topic, before.get(row.topic) || new Branch(this, row.topic)]));
    for (const [topic, branch] of before) if (!this.branches.has(topic)) branch.node.remove();
    list.forEach((row, i) => {
      const branch = this.branches.get(row.topic);
      branch.update(row);
      if (this.list.children[i] !== branch.node) this.list.insertBefore(branch.node, this.list.children[i] ?? null);
    });
  }

  emptyText() {
    if (this.filter) return "No name begins with “" + this.filter + "”.";
    if (this.depth > 0) return "No retained messages and no recent traffic.";
    return "No retained messages, and no traffic yet. Topics appear here as soon as a client publishes.";
  }
}

// Branch is one row, with the level below it while that is open.
class Branch {
  level = null;
  value = el("span", { class: "value" });
  retained = el("span", { class: "retained" });
  rate = el("span", { class: "rate" });

  constructor(parent, topic) {
    Object.assign(this, { parent, topic });
    const name = topic.slice(parent.prefix.length);
    this.toggle = el("button", { class: "toggle", tabindex: -1, "aria-label": "Topics below " + topic, "aria-expanded": "false",
      onclick: () => (this.level ? this.collapse() : this.open()) });
    this.label = el("button", { class: "label", title: topic, onclick: () => this.choose() },
      el("span", { class: name ? "level-name" : "level-name dim" }, name || "(empty)"), this.value);
    this.line = el("div", { class: "branch", "data-topic": topic }, this.toggle, this.label, this.retained, this.rate);
    this.node = el("li", {}, this.line);
    this.mark();
  }

  update(row) {
    this.row = row;
    this.toggle.disabled = !row.children && !this.level;
    setText(this.value, row.payload === null ? "" : (row.encoding === "hex" ? "0x" : "") + row.payload);
    setText(this.retained, row.retained > 0 ? count(row.retained) + (row.retained_capped ? "+" : "") : "");
    setText(this.rate, row.rate === null ? "–" : (row.estimated ? "≈ " : "") + perSecond(row.rate));
    this.rate.classList.toggle("active", row.rate > 0);
    this.rate.title = row.rate === null ? "Not measured yet" : count(row.messages) + " messages since sampling began";
  }

  mark() {
    this.label.ariaCurrent = this.parent.tree.selected === this.topic ? "true" : null;
  }

  // choose opens a branch, and selects its topic unless that only leads to others.
  choose() {
    const onlyLeads = this.row.children && this.row.payload === null;
    if (onlyLeads && this.level) return this.collapse();
    if (this.row.children && !this.level) this.open();
    if (!onlyLeads) this.parent.tree.select(this.topic);
  }

  open() {
    const level = this.expand();
    level.act(() => level.refresh());
  }

  expand() {
    if (!this.level) {
      this.level = new Level(this.parent.tree, this.topic + "/", this.parent.depth + 1);
      this.node.append(this.level.node);
      this.toggle.ariaExpanded = "true";
    }
    return this.level;
  }

  collapse() {
    this.level.node.remove();
    this.level = null;
    this.toggle.ariaExpanded = "false";
  }
}
