// Dead letters: the messages that a sink, bridge or work queue has given up on, with their reasons.

import { access, rows } from "./api.js";
import { ask } from "./ask.js";
import { el, put, setText } from "./dom.js";
import { sum } from "./flowkinds.js";
import { flowTabs } from "./flows.js";
import { infoDialog } from "./form.js";
import { bytes, count, exact, since } from "./format.js";
import { args, changeColumn, Listing, mainButton, rowButton } from "./listing.js";
import { indented } from "./message.js";
import { choice, search } from "./search.js";
import { nodeOf } from "./state.js";

export const title = "Dead letters";

const most = 100; // of each node
const none = "There are no dead letters. They appear when a sink, bridge or work queue gives up on a message.";

export function open(place, parameters, signal) {
  let spools = new Map(); // their rows by name
  const first = parameters.get("spool") || "";
  const which = choice(parameters, "spool", "Flow", first ? { [first]: first } : {}, () => list.turn());
  const find = search(parameters, "find", "Search by topic, client or reason", () => list.turn());
  const forAll = el("div", { class: "buttons", hidden: true }, mainButton("Retry all", () => retry(which.value)),
    access.mayChange() && el("button", { class: "danger", onclick: () => remove(which.value) }, "Delete all"));
  const list = new Listing("Dead letters", [
    { head: "Topic", text: (m) => m.topic, grow: true },
    { head: "Arrived", text: (m) => since(m.arrived) + " ago", title: (m) => exact(m.arrived) },
    { head: "Reason", text: (m) => m.reason, grow: true },
    { head: "Payload", text: preview, grow: true },
    { head: "Client", text: (m) => m.client_id, wide: true },
    { head: "Node", text: nodeOf, wide: true },
    changeColumn((m) => [
      rowButton("Inspect", m.topic, () => inspect(m).catch((error) => list.report("", error.message))),
      rowButton("Retry", m.topic, () => retry(m.spool, m)),
      rowButton("Delete", m.topic, () => remove(m.spool, m)),
    ]),
  ], [which, access.mayChange() && find, forAll], (m) => [m.spool, m.node, m.id].join("\n"));
  put(place, flowTabs("flows/dead-letters"), list.node);
  list.start(signal, async (signal) => {
    const all = await rows(["spool", "show"], signal);
    spools = Map.groupBy(all, (s) => s.name);
    offer(which, [...spools.keys()].filter((name) => total(name) > 0), total);
    const spool = which.value;
    forAll.hidden = total(spool) === 0;
    find.hidden = which.hidden = !spool;
    if (total(spool) === 0) return { rows: [], note: [which.length > 1 ? spool + " has no dead letters." : none, all.note] };
    if (!access.mayChange()) return { rows: [],
      note: ["Dead letters contain payloads, so they need a key with the scope mgmt.", all.note] };
    const found = await rows(["spool", "list", `name=${spool}.rejected`, "--limit=" + most,
      ...args({ "--search": find.value.trim() })], signal);
    const more = /more messages/.test(found.note) && `Showing the oldest ${count(found.length)}. Search to see others.`;
    return { rows: found.map((m) => ({ ...m, spool })),
      note: [found.length === 0 && "No dead letter matches.", more, problems(found)] };
  });

  function total(name) {
    return sum(spools.get(name) || [], "dead_letters");
  }

  // retry asks whether to retry the dead letter m, or all of the spool.
  function retry(spool, m) {
    ask(`Retry ${subject(spool, m)}?`,
      "Messages return to the end of the backlog. Fix the cause first, or they become dead letters again.",
      "Retry", () => apply(["spool", "retry", "name=" + spool], m, "Retried"), { danger: false });
  }

  function remove(spool, m) {
    ask(`Delete ${subject(spool, m)}?`, "Deleted messages are never delivered. This cannot be undone.", "Delete",
      () => apply(["spool", "purge", `name=${spool}.rejected`], m, "Deleted"));
  }

  function subject(spool, m) {
    return m ? "the dead letter for " + m.topic : `all dead letters of ${spool} (${count(total(spool))})`;
  }

  async function apply(words, m, verb) {
    const answer = await rows([...words, ...args({ id: m?.id })]);
    const n = sum(answer, "messages");
    if (n === 0) throw new Error(problems(answer) || "Nothing was found. Someone else may have retried or deleted it.");
    list.report(`${verb} ${count(n)} ${n === 1 ? "dead letter" : "dead letters"}.`, problems(answer));
  }
}

function preview(m) {
  if (/[\0\ufffd]/.test(m.payload.slice(0, 80))) return "binary, " + bytes(m.size);
  return m.payload.slice(0, 80) + (m.payload.length > 80 ? " …" : "");
}

// problems returns the notes of an answer that are about nodes which have failed or not answered.
const problems = (answer) => answer.note.split("\n").filter((line) => !/more messages|no spool "/.test(line)).join("\n");

// offer adds options for the spools that have dead letters, and updates the counts. The choice stays.
function offer(select, names, total) {
  const known = [...select.options].map((option) => option.value);
  select.append(...names.filter((name) => !known.includes(name)).map((value) => el("option", { value })));
  for (const option of select.options) setText(option, `${option.value} (${count(total(option.value))})`);
}

async function inspect({ spool, id }) {
  const found = await rows(["spool", "list", `name=${spool}.rejected`, "id=" + id]);
  const [m] = found;
  if (!m) throw new Error(problems(found) || "The dead letter is no longer there.");
  const facts = {
    Arrived: exact(m.arrived), Client: m.client_id, Mountpoint: m.mountpoint, QoS: String(m.qos), Size: bytes(m.size),
    Node: nodeOf(m), ID: m.id,
  };
  const binary = m.encoding === "base64";
  const cut = m.size > 2 ** 20 && "first MiB";
  infoDialog(m.topic, [
    el("p", { class: "notice bad problem" }, m.reason),
    el("dl", { class: "facts" }, Object.entries(facts).filter(([, value]) => value)
      .map(([name, value]) => el("div", {}, el("dt", {}, name), el("dd", {}, value)))),
    m.properties ? block("Properties", m.properties) : null,
    block(["Payload", binary && "hexadecimal", cut].filter(Boolean).join(", "), binary ? hex(m.payload) : indented(m.payload)),
  ], { wide: true });
}

const block = (heading, text) => el("div", {}, el("h3", {}, heading), el("pre", { class: "output", tabindex: 0 }, text));
const hex = (base64) => Array.from(atob(base64), (c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join(" ");
