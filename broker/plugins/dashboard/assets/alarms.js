// The active alarms. Each has one line for all nodes and subjects, which opens to its causes and its remedy.

import { arrange, el, put, setText } from "./dom.js";
import { exact, moment, since } from "./format.js";
import { sessionLink } from "./question.js";
import { byAlarm, nodeOf } from "./state.js";

const most = 20; // causes that are shown for one alarm

// views are the parts of the page that show what a command shows.
const views = [
  [/ explain last\b/, "explain", "Refused and dropped"],
  [/ FROM queues\b/, "queues", "Queues"],
  [/ FROM retain_srv\b/, "retained", "Retained messages"],
  [/ script show\b/, "scripts", "Scripts"],
  [/ listener (show|restart)\b/, "listeners", "Listeners"],
  [/ cluster show\b/, "cluster", "Cluster"],
];

// AlarmList has an item for each alarm. Items that stay keep their elements, and with them focus and selection.
export class AlarmList {
  items = new Map();
  node = el("ul", { class: "alarms", "aria-label": "Alarms" });

  // show takes the rows of alarm show and alarm clients.
  show(list, clients) {
    const groups = byAlarm(list);
    const before = this.items;
    const roomy = groups.length === 1 && matchMedia("(width > 60rem) and (height > 45rem)").matches;
    this.items = new Map();
    for (const rows of groups) {
      const item = before.get(rows[0].alarm) || new Item(rows[0], roomy);
      item.show(rows, clients.filter((c) => c.alarm === rows[0].alarm));
      this.items.set(rows[0].alarm, item);
    }
    arrange(this.node, [...this.items.values()].map((item) => item.node));
  }
}

class Item {
  about = el("span", { class: "about" });
  age = el("span", { class: "dim age" });
  body = el("div", { class: "causes" });

  constructor({ alarm, severity }, open) {
    const tone = severity === "warning" ? "warn" : "bad";
    const name = alarm.replaceAll("_", " ");
    const summary = el("summary", {}, el("b", { class: tone }, name), el("span", { class: "badge wide " + tone }, severity),
      this.about, this.age);
    const runbook = { class: "button small", href: "#/runbook?" + new URLSearchParams({ alarm }), "aria-label": "Runbook for " + name };
    this.node = el("li", { class: tone + "-edge" }, el("details", { open }, summary, this.body), el("a", runbook, "Runbook"));
  }

  show(rows, clients) {
    const first = rows.reduce((a, b) => (moment(b.since) < moment(a.since) ? b : a));
    const subjects = distinct(rows.map((a) => a.subject)).sort();
    const nodes = distinct(rows.map(nodeOf));
    const where = nodes.length > 1 ? "on " + nodes.length + " nodes" : nodes.length === 1 && "on " + nodes[0];
    setText(this.about, [subjects.join(", ") || first.text, where].filter(Boolean).join(" · "));
    setText(this.age, "for " + since(first.since));
    this.age.title = "since " + exact(first.since);
    const state = JSON.stringify([rows, clients]);
    if (state === this.state || this.inUse()) return;
    this.state = state;
    put(this.body, causes(rows, clients), remedy(first, clients[0]));
  }

  // inUse reports whether an update would take the focus or the selection from the operator.
  inUse() {
    const selection = getSelection();
    return this.body.contains(document.activeElement) || (!selection.isCollapsed && this.body.contains(selection.anchorNode));
  }
}

const distinct = (list) => [...new Set(list.filter(Boolean))];

// causes describes the rows of an alarm. Those that several nodes report in the same words are combined.
function causes(rows, clients) {
  const list = [...Map.groupBy(rows, (a) => JSON.stringify([a.subject, a.text, a.limit, a.cost])).values()];
  return [
    list.slice(0, most).map((same) => cause(same, clients.filter((c) => same.some((a) => belongs(c, a))))),
    list.length > most && el("p", { class: "dim" }, list.length - most + " more are not shown; lunemq-admin alarm show lists all."),
  ];
}

const belongs = (client, alarm) => client.node === alarm.node && (client.subject || "") === (alarm.subject || "");

function cause(same, clients) {
  const [a] = same;
  const links = clients.length > 0 && clients.map((c, i) => [i > 0 && ", ", link(c)]);
  return el("div", {}, el("p", {}, a.subject && el("b", {}, a.subject, ": "), a.text),
    el("dl", {}, fact("Limit", a.limit), fact("Impact", a.cost), fact("Clients", links),
      fact("Reported by", distinct(same.map(nodeOf)).join(", "))));
}

function remedy(a, worst) {
  const [, path, label] = views.find(([command]) => command.test(a.command || "")) || [];
  const query = path === "explain" && worst ? "?" + new URLSearchParams({ client: worst.client_id }) : "";
  return [
    el("p", {}, el("b", {}, "What to do: "), a.remedy, "."),
    el("p", { class: "actions" }, path && el("a", { href: "#/" + path + query, class: "button small" }, label),
      a.command && el("code", { title: "Click to select the whole command" }, a.command)),
  ];
}

const fact = (name, value) => (value ? el("div", {}, el("dt", {}, name), el("dd", {}, value)) : null);

const link = (c) => [el("a", { href: sessionLink(c) }, c.client_id), c.events > 0 && " (" + c.events + ")"];
