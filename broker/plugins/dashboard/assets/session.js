// One session: what is known of it, its subscriptions and its messages.

import { access, call, rows } from "./api.js";
import { ask as confirm } from "./ask.js";
import { el, put } from "./dom.js";
import { field, formDialog } from "./form.js";
import { bytes, count, moment } from "./format.js";
import { ask, quote } from "./question.js";
import { receptionSection } from "./reception.js";
import { Section } from "./section.js";
import { fields, SessionFacts } from "./sessionfacts.js";
import { Table } from "./table.js";

export const title = "Session";

export function open(place, parameters, signal) {
  const client = parameters.get("client") || "";
  const mountpoint = parameters.get("mountpoint") || access.tenant;
  const where = `WHERE client_id = ${quote(client)} AND mountpoint = ${quote(mountpoint)}`;
  const identity = ["client-id=" + client, "--mountpoint=" + mountpoint];
  const known = { client, mountpoint }; // what a ban can name
  const outcome = el("p", { class: "notice good outcome", role: "status", hidden: true });
  const buttons = access.mayChange() ? actions(known, identity, outcome) : {};
  const trace = access.tenant ? null : el("a", { href: "#/trace?" + new URLSearchParams({ "client-id": client }) }, "Trace");
  const about = new Section(client, trace, Object.values(buttons));
  about.node.classList.add("name");
  const facts = new SessionFacts();
  about.keep(3, signal, async () => {
    const [list, history] = await Promise.all([ask(`SELECT ${fields} FROM sessions ${where}`, signal),
      rows(["session", "history", ...identity], signal)]);
    const session = list.find((s) => s.is_online) || list[0];
    const last = history.at(-1);
    known.user = session ? session.user : last?.user;
    known.host = session?.last_peer_host ?? last?.peer_host;
    known.certificate = session?.cert_fingerprint;
    about.show(outcome, facts.node);
    facts.show(session, history);
    buttons.disconnect?.toggleAttribute("hidden", !session?.is_online);
    for (const button of [buttons.end, buttons.drop]) button?.toggleAttribute("hidden", !session);
    if (session) return "";
    if (list.silent.length > 0) return ["No node that answers has this session.", ...list.silent].join("\n");
    return "There is no such session: it has ended or never existed.";
  });
  put(place, about.node, access.tenant ? null : receptionSection(identity, parameters, signal), subscriptions(where, signal),
    messages(identity, signal));
}

function actions(known, identity, outcome) {
  const { client } = known;
  const button = (name, text, words) =>
    el("button", { onclick: () => confirm(name + "?", client + ": " + text, name, () => call(words)) }, name);
  const drop = async () => {
    const { note } = await call(["queue", "drop", ...identity]).catch((error) => ({ note: error.message }));
    confirm("Drop messages?", client + ": " + note.replace(/; .*--yes.*/, "."), "Drop messages",
      () => call(["queue", "drop", ...identity, "--yes"]));
  };
  const banClient = async () => {
    const answer = await ban(known);
    if (answer) put(outcome, answer.text).hidden = false;
  };
  return {
    disconnect: button("Disconnect", "its connection is closed. It can reconnect and resume its session.",
      ["session", "disconnect", ...identity]),
    ban: el("button", { onclick: banClient }, "Ban"),
    end: button("End session", "its connection is closed, and its subscriptions and messages are deleted.",
      ["session", "disconnect", ...identity, "--cleanup"]),
    drop: el("button", { onclick: drop }, "Drop messages"),
  };
}

// ban asks what to ban. Names are banned in the client's mountpoint only, addresses and certificates in all.
function ban({ client, mountpoint, user, host, certificate }) {
  const scope = "mountpoint=" + (mountpoint || "off");
  const targets = Object.entries({
    client: { text: "This client identifier", words: ["client-id=" + client, scope] },
    user: user && { text: "All clients of the user " + user, words: ["username=" + user, scope] },
    address: host && { text: "All clients from " + host, words: ["network=" + host] },
    certificate: certificate && { text: "All clients with this certificate", words: ["certificate=" + certificate] },
  }).filter(([, target]) => target);
  const content = [
    el("p", { class: "text" }, "Matching clients are disconnected, and refused until the ban ends. Their sessions stay."),
    field("target", "Ban", { choices: Object.fromEntries(targets.map(([name, target]) => [name, target.text])) }),
    field("duration", "Duration", { value: "1h",
      hint: "Such as 90s, 10min, 12h or 7d. Leave it empty for a ban that lasts until it is deleted." }),
    field("reason", "Reason", { hint: "A note for operators. Clients do not see it." }),
  ];
  const run = ({ target, duration, reason }) => call(["ban", "add", ...Object.fromEntries(targets)[target].words,
    ...(duration.trim() ? ["duration=" + duration.trim()] : []), ...(reason ? ["reason=" + reason] : [])]);
  return formDialog("Ban " + client + "?", content, "Ban", run, { danger: true });
}

function subscriptions(where, signal) {
  const section = new Section("Subscriptions");
  const table = new Table("Subscriptions", [
    { head: "Topic filter", text: (s) => s.topic, grow: true },
    { head: "QoS", text: (s) => s.qos, number: true },
    { head: "Options", text: (s) => [s.no_local && "no local", s.rap && "retain as published"].filter(Boolean).join(", "),
      wide: true },
  ], (s) => s.topic);
  section.keep(5, signal, async () => {
    const list = await ask(`SELECT topic, qos, rap, no_local FROM subscriptions ${where} LIMIT 500`, signal);
    section.show(table.node);
    table.show(list);
    return list.length === 0 ? "No subscriptions." : list.more > 0 ? count(list.more) + " more are not shown." : "";
  });
  return section.node;
}

function messages(identity, signal) {
  const section = new Section("Queued messages");
  const table = new Table("Messages", [
    { head: "Topic", text: (m) => m.topic, grow: true },
    { head: "Payload", text: (m) => m.payload, title: (m) => m.payload, grow: true },
    { head: "State", text: (m) => m.state, wide: true },
    { head: "QoS", text: (m) => m.qos, number: true, wide: true },
    { head: "Size", text: (m) => bytes(m.bytes), number: true },
    { head: "Expires", text: (m) => (m.expires ? moment(m.expires).toLocaleString() : "never"), wide: true },
    { head: "Properties", text: (m) => m.properties, wide: true },
  ], (m) => m.msg);
  section.keep(4, signal, async () => {
    const [list, peek] = await Promise.all(
      ["show", "peek"].map((word) => rows(["queue", word, ...identity, "--limit=50"], signal)));
    const said = new Map(peek.map((m) => [m.msg, m]));
    section.show(table.node);
    table.show(list.map((m) => ({ ...m, ...said.get(m.msg) })));
    return list.length === 0 ? "None." : list.note ? "The first " + list.length + " are shown." : "";
  });
  return section.node;
}
