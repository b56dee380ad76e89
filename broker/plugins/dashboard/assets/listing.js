// What the lists under Access and Data flows have in common: tabs, paging, buttons in rows, and the result of an action.

import { access, call, rows } from "./api.js";
import { el, put, setText } from "./dom.js";
import { Section } from "./section.js";
import { Table } from "./table.js";

// address returns the address of a view. Empty parameters are left out.
export function address(path, parameters = {}) {
  const query = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)));
  return "#/" + path + (query && "?" + query);
}

// tabs links to sibling views, given as {path: text}. carried returns the parameters that the links pass on.
export function tabs(label, views, current, carried = () => ({})) {
  const links = Object.entries(views).map(([path, text]) => {
    const link = el("a", { href: address(path, carried()), "aria-current": path === current ? "page" : null }, text);
    link.addEventListener("click", () => (link.href = address(path, carried())));
    return link;
  });
  const nav = el("nav", { class: "tabs", "aria-label": label }, links);
  const selected = links.find((link) => link.ariaCurrent);
  requestAnimationFrame(() => selected &&
    (nav.scrollLeft = selected.offsetLeft - nav.clientWidth / 2 + selected.offsetWidth / 2));
  return nav;
}

// args returns NAME=VALUE for each value that is not empty.
export const args = (values) => Object.entries(values).filter(([, value]) => value).map(([name, value]) => name + "=" + value);

// changedArgs returns NAME=VALUE for each value that differs from before, so that an edit keeps a colleague's change
// of another field.
export function changedArgs(values, before) {
  return Object.entries(values).filter(([name, value]) => value !== before[name]).map(([name, value]) => name + "=" + value);
}

// isOn reports whether a plugin is enabled on this node. Asking first keeps failed commands out of the audit log.
export async function isOn(plugin, signal) {
  const settings = await rows(["config", "show", "plugins." + plugin], signal);
  return settings.some((s) => s.key === "plugins." + plugin && s.value === "on");
}

// mainButton returns the button that adds to a list, or null for a read-only key.
export const mainButton = (text, onclick) => (access.mayChange() ? el("button", { class: "first", onclick }, text) : null);

// rowButton returns a button for one row. subject tells screen readers which.
export function rowButton(text, subject, onclick) {
  const danger = /^(Delete|Remove|Lift)/.test(text);
  return el("button", { class: danger ? "small danger" : "small", "aria-label": text + " " + subject, onclick }, text);
}

// buttonColumn returns a column with the elements that buttons(row) returns.
export const buttonColumn = (buttons) =>
  ({ head: "Actions", number: true, node: (row) => el("div", { class: "actions" }, buttons(row)) });

// changeColumn is buttonColumn for keys that may change things, and otherwise no column.
export const changeColumn = (buttons) => access.mayChange() && buttonColumn(buttons);

// Listing is a section with a table that refreshes itself. A row is replaced when any of its values changes, unless
// id tells rows apart.
export class Listing extends Section {
  outcome = el("p", { class: "notice outcome", role: "status", hidden: true });
  pager = el("div", { class: "buttons pager" });
  starts = []; // for each page after the first, the name after which it begins

  constructor(title, columns, tools, id = JSON.stringify) {
    super(title, tools);
    this.table = new Table(title, columns.filter(Boolean), (row) => id(row), "stacked listing");
    this.previous = el("button", { hidden: true, onclick: () => this.turn(this.starts.slice(0, -1)) }, "Previous page");
    this.next = el("button", { hidden: true, onclick: () => this.turn([...this.starts, this.last]) }, "Next page");
    put(this.pager, this.previous, this.next);
    this.notice.before(this.outcome);
    this.show(this.table.node, this.pager);
  }

  // start calls load(signal, after) every few seconds. It returns {rows, note}, and last if another page follows. A
  // page that has become empty leads back to the previous one, unless keep is set.
  start(signal, load, seconds = 5) {
    this.refresh = () => {
      this.refusal = null;
      this.keep(seconds, signal, (signal) => this.fill(load, signal));
    };
    this.refresh();
  }

  async fill(load, signal) {
    if (Date.now() < this.refusal?.until) throw this.refusal.error;
    const { rows, note, last, keep } = await load(signal, this.starts.at(-1)).catch((error) => {
      if (error.kind === "refused" && !signal.aborted) {
        this.refusal = { error, until: Date.now() + 60000 }; // the broker logs each failed command
        this.table.show([]);
      }
      throw error;
    });
    if (signal.aborted) return;
    if (rows.length === 0 && this.starts.length > 0 && !keep) return this.turn(this.starts.slice(0, -1));
    this.table.show(rows);
    this.last = last;
    this.previous.hidden = this.starts.length === 0;
    this.next.hidden = last === undefined;
    return [note].flat().filter(Boolean).join("\n");
  }

  turn(starts = []) {
    this.starts = starts;
    this.refresh();
  }

  // change runs a command that answers with a text, reports it as done, and refreshes the list.
  async change(words, done) {
    const { text } = await call(words);
    this.report(done, text.match(/^not reached: .*/m)?.[0]);
  }

  // report shows the result of an action, with a warning if a node has missed it.
  report(done, warning) {
    setText(this.outcome, [done, warning && warning[0].toUpperCase() + warning.slice(1)].filter(Boolean).join("\n"));
    this.outcome.className = "notice outcome " + (warning ? "warn" : "good");
    this.outcome.hidden = false;
    this.refresh();
  }
}
