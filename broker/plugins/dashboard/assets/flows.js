// Sinks, bridges, webhooks, streams and work queues, with their state, backlog and last error.

import { access, call } from "./api.js";
import { el, put } from "./dom.js";
import { kinds, loadFlows, states } from "./flowkinds.js";
import { infoDialog } from "./form.js";
import { count, exact, since } from "./format.js";
import { address, buttonColumn, Listing, rowButton, tabs } from "./listing.js";
import { choice, search } from "./search.js";
import { Table } from "./table.js";

export const title = "Data flows";

export function flowTabs(current) {
  return tabs("Data flows", { flows: "Flows", "flows/dead-letters": "Dead letters", "flows/exporters": "Exporters" }, current);
}

const id = (f) => f.kind + "\n" + f.key;
const zero = (key) => (f) => (f[key] > 0 ? "" : "dim");

export function open(place, parameters, signal) {
  let latest = [];
  const find = search(parameters, "find", "Search by name or target", () => list.turn());
  const kind = choice(parameters, "kind", "Kind",
    { "": "all kinds", ...Object.fromEntries(Object.keys(kinds).map((k) => [k, k + "s"])) },
    () => list.turn());
  const list = new Listing("Data flows", [
    { head: "Name", text: (f) => f.name, title: (f) => f.name },
    { head: "Kind", text: (f) => f.kind },
    { head: "Target or topics", text: (f) => f.target, title: (f) => f.target, wide: true },
    { head: "State", text: (f) => [f.state, f.nodes.join(", ")].filter(Boolean).join(" on "), tone: (f) => states[f.state] },
    { head: "Backlog", text: (f) => count(f.backlog) + (f.kind === "Stream" ? " stored" : ""), tone: zero("backlog"),
      number: true },
    { head: "Oldest", text: (f) => f.oldest && since(f.oldest), title: (f) => exact(f.oldest), number: true },
    { head: "Dead letters", text: (f) => (f.deadLetters > 0 ? count(f.deadLetters) : ""), number: true,
      link: (f) => f.spool && address("flows/dead-letters", { spool: f.spool }) },
    { head: "Dropped", text: (f) => (f.dropped > 0 ? count(f.dropped) : ""), tone: () => "bad", number: true },
    { head: "Last error", text: (f) => f.error && (f.errorAt ? since(f.errorAt) + " ago: " : "") + f.error,
      tone: (f) => (f.errorAt ? "dim" : ""), grow: true },
    buttonColumn((f) => [
      f.kind === "Bridge" && access.mayChange() && rowButton("Reconnect", f.name, () => reconnect(f)),
      rowButton("Details", "of " + f.name, () => details(latest.find((x) => id(x) === id(f)) || f)),
    ]),
  ], [find, kind], id);
  const help = el("p", { class: "hint" });
  list.node.classList.add("flows");
  list.node.append(help);
  put(place, flowTabs("flows"), list.node);
  list.start(signal, async (signal) => {
    const { flows, absent, notes } = await loadFlows(signal);
    const text = find.value.trim().toLowerCase();
    const shown = flows.filter((f) => (!kind.value || f.kind === kind.value) &&
      (f.name + "\n" + f.target).toLowerCase().includes(text));
    latest = flows;
    if (help.dataset.absent !== String(absent)) put(help, absent.length > 0 && howToAdd(absent));
    help.dataset.absent = absent;
    return { rows: shown, note: [shown.length === 0 &&
      (flows.length > 0 ? "No flow matches." : "There are no data flows yet."), ...notes] };
  }, 4);

  async function reconnect(f) {
    try {
      const { note } = await call(["bridge", "start", "name=" + f.name, "--all"]);
      list.report(`If the bridge ${f.name} is disconnected, it tries again now.`, note);
    } catch (error) {
      list.report("", error.message);
    }
  }
}

function howToAdd(absent) {
  return ["Add flows with settings, in the file or under ", el("a", { href: "#/configuration" }, "Configuration"), ": ",
    absent.map((kind, i) => [i > 0 && ", ", el("code", {}, kinds[kind].settings), " for a " + kind.toLowerCase()]), "."];
}

// details shows all that the flow's command says, with a column for each node.
function details(f) {
  const names = [...new Set(f.rows.flatMap(Object.keys))].filter((name) => name !== "node");
  const table = new Table("Details", [
    { head: "Column", text: (name) => name, tone: () => "dim" },
    ...f.rows.map((row) => ({ head: f.rows.length > 1 ? row.node : "Value", text: (name) => row[name], grow: true })),
  ], (name) => name, "stacked");
  table.show(names.filter((name) => f.rows.some((row) => (row[name] ?? "") !== "")));
  const source = el("p", { class: "hint" }, "From ",
    el("code", {}, "lunemq-admin " + (kinds[f.kind]?.command || "spool show")), ". Times are in UTC.");
  infoDialog(f.kind + " " + f.name, [table.node, source], { wide: f.rows.length > 1 });
}
