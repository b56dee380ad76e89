// The settings: what differs from the default, what a restart changes, and changes at run time.

import { access, rows } from "./api.js";
import { el, put, setText } from "./dom.js";
import { choice, search } from "./search.js";
import { Section } from "./section.js";
import { add, describe, edit, reset } from "./setting.js";
import { cluster } from "./state.js";
import { Table } from "./table.js";

export const title = "Configuration";

const selections = { "": "not the default", restart: "changed by a restart", all: "all settings" };
const effects = { live: "immediately", "new sessions": "for new sessions", restart: "after a restart" };
const empty = { "": "All settings have their default values.", restart: "A restart changes nothing." };

export function open(place, parameters, signal) {
  let settings = null;
  let note = "";
  const find = search(parameters, "find", "Search all settings and values", () => section.say(show()));
  const which = choice(parameters, "which", "Settings", selections, () => section.say(show()));
  const addButton = access.mayChange() && el("button", { onclick: () => act(add) }, "Add a setting");
  const section = new Section("Configuration", find, which, addButton);
  const report = el("p", { class: "notice report", role: "status", hidden: true });
  const table = new Table("Configuration", columns(signal, act), idOf, "stacked settings");
  put(place, section.node);
  load();

  function load() {
    section.keep(30, signal, async (signal) => {
      const list = await rows(["config", "show", "--all"], signal);
      [settings, note] = [combined(list), list.note];
      section.show(report, table.node);
      return show();
    });
  }

  function show() {
    if (!settings) return "";
    const text = find.value.trim().toLowerCase();
    const changed = new Set(settings.filter((s) => s.value !== s.default || s.after_restart || atRunTime(s)).map((s) => s.key));
    const selected = { "": (s) => text || changed.has(s.key), restart: (s) => s.after_restart, all: () => true }[which.value];
    const found = settings.filter((s) => selected(s) && (s.key + "\n" + s.value).toLowerCase().includes(text));
    table.show(found);
    return [found.length === 0 && (text ? "No matching setting." : empty[which.value]), note].filter(Boolean).join("\n");
  }

  // act opens a dialog, and reports what it has changed.
  async function act(dialog) {
    const [text, tone] = await dialog().then((done) => [done, "good"], (error) => [error.message, "bad"]);
    if (!text) return;
    setText(report, text);
    report.className = "notice report " + tone;
    report.hidden = false;
    report.scrollIntoView({ block: "nearest" });
    load();
  }
}

// idOf changes with the state of a row, because its buttons keep the row that they were made for.
const idOf = (s) => JSON.stringify(s);

const atRunTime = (s) => s.origin === "set" || /(^|\/)runtime\.conf:\d+$/.test(s.origin);

// combined returns one row for the nodes that have the same value of a setting.
function combined(list) {
  const answered = new Set(list.map((s) => s.node)).size;
  const groups = Map.groupBy(list, (s) => JSON.stringify([s.key, s.value, s.after_restart, atRunTime(s)]));
  return [...groups.values()]
    .map((same) => ({ ...same[0], nodes: same.map((s) => s.node || cluster.self), everywhere: same.length === answered }))
    .sort((a, b) => a.key.localeCompare(b.key, "en"));
}

function columns(signal, act) {
  return [
    { head: "Setting", node: (s) => explained(s.key, signal) },
    { head: "Value", text: (s) => s.value, tone: (s) => (s.value === s.default ? "dim" : ""), grow: true },
    { head: "Default", text: (s) => s.default, tone: () => "dim", grow: true },
    { head: "After a restart", text: (s) => s.after_restart, tone: () => "warn", grow: true },
    { head: "Only on", text: (s) => (s.everywhere ? "" : s.nodes.join("\n")) },
    { head: "Origin", text: originOf, title: (s) => s.origin, tone: () => "dim", wide: true },
    { head: "Takes effect", text: (s) => effects[s.reload], tone: () => "dim", wide: true },
    ...(access.mayChange() ? [{ head: "Change", node: (s) => buttons(s, act) }] : []),
  ];
}

const originOf = (s) => (atRunTime(s) ? "set at run time" : s.origin.replace(/^.*\//, ""));

function buttons(setting, act) {
  const button = (name, dialog) =>
    el("button", { class: "small", "aria-label": name + " " + setting.key, onclick: () => act(() => dialog(setting)) }, name);
  return el("span", { class: "row-buttons" }, button("Edit", edit), atRunTime(setting) && button("Reset", reset));
}

// explained returns the name of a setting, which opens to its description. The name may wrap after a dot or an underscore.
function explained(key, signal) {
  const text = el("p", { class: "dim" });
  const load = async () => {
    if (!text.textContent) setText(text, await describe(key, signal).then((d) => d.doc, (error) => error.message));
  };
  const name = key.split(/(?<=[._])/).map((part) => [part, el("wbr")]);
  return el("details", { ontoggle: load }, el("summary", {}, name), text);
}
