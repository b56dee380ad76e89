// Recent log lines of all nodes, newest first.

import { access, rows } from "./api.js";
import { el, put } from "./dom.js";
import { clock, exact, moment } from "./format.js";
import { choice, search } from "./search.js";
import { Section } from "./section.js";
import { nodeOf } from "./state.js";
import { Table } from "./table.js";

export const title = "Log";

const most = 200; // lines
const levels = { "": "all levels", info: "info and above", warning: "warnings and errors", error: "errors" };
const components = { "": "all components", clients: "clients", access: "access", plugins: "plugins", store: "store",
  cluster: "cluster", broker: "broker" };
const tones = { debug: "dim", info: "dim", notice: "dim", warning: "warn" };

const columns = [
  { head: "Time", text: (line) => timeOf(moment(line.time)), title: (line) => exact(line.time), tone: () => "dim" },
  { head: "Level", text: (line) => line.level, tone: (line) => tones[line.level] || "bad" },
  { head: "Node", text: nodeOf, tone: () => "dim" },
  { head: "Component", text: (line) => line.component, tone: () => "dim", wide: true },
  { head: "Message", node: (line) => [line.message, " ", el("code", { class: "dim" }, line.details)], grow: true },
];

export function open(place, parameters, signal) {
  const filters = {
    search: search(parameters, "find", "Text, such as a client identifier", load),
    level: choice(parameters, "level", "Level", levels, load),
    component: choice(parameters, "component", "Component", components, load),
  };
  const follow = el("input", { type: "checkbox", name: "follow", checked: true, onchange: load });
  const section = new Section("Log", Object.values(filters), el("label", { class: "switch" }, follow, "Follow"));
  const table = new Table("Log", columns, (line) => line.id, "log");
  put(place, section.node);
  load();

  function load() {
    const flags = Object.entries(filters).filter(([, f]) => f.value.trim()).map(([name, f]) => `--${name}=${f.value.trim()}`);
    let loaded = false;
    section.keep(3, signal, async (signal) => {
      if (loaded && !follow.checked) return section.notice.textContent;
      const list = await rows(["log", "tail", "--limit=" + most, ...flags], signal);
      loaded = true;
      section.show(table.node);
      table.show(identified(list).reverse().slice(0, most));
      return [remark(list.length, flags.length > 0), !access.mayChange() && "Read-only logins do not see the lines of scripts.", list.note].filter(Boolean).join("\n");
    });
  }
}

function remark(lines, filtered) {
  if (lines >= most) return `Showing the latest ${most} lines. Search or filter to see earlier ones.`;
  if (lines > 0) return "";
  return filtered ? "No recent line matches." : "Nothing has been logged. The settings log.console and log.console.level decide what is.";
}

// identified gives each line an id that stays the same from one answer to the next, also among equal lines.
function identified(list) {
  const seen = new Map();
  return list.map((line) => {
    const text = JSON.stringify(line);
    seen.set(text, (seen.get(text) || 0) + 1);
    return { ...line, id: text + seen.get(text) };
  });
}

function timeOf(date) {
  const today = date.toDateString() === new Date().toDateString();
  return (today ? "" : date.toLocaleDateString("en", { month: "short", day: "numeric" }) + " ") + clock(date);
}
