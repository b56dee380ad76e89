// The kinds of data flows, and how the rows of their commands become one row for each flow.

import { rows } from "./api.js";
import { moment } from "./format.js";
import { isOn } from "./listing.js";
import { names } from "./state.js";

// kinds has for each kind its command, its plugin if that can be off, the settings that define one, and a function that
// maps a node's row to common names. spool is the name of the flow's spool, if it has dead letters.
export const kinds = {
  Sink: {
    command: "sink show", settings: "sink.NAME.url",
    part: (r) => ({ name: r.name, target: r.target, state: r.state, backlog: r.backlog, dropped: r.dropped,
      spool: "sink." + r.name }),
  },
  Source: {
    command: "source show", settings: "source.NAME.url",
    part: (r) => ({ name: r.name, target: r.servers, state: r.state, spool: "source." + r.name }),
  },
  Bridge: {
    command: "bridge show", plugin: "bridge", settings: "bridge.tcp.NAME",
    part: (r) => ({
      name: r.name, target: r.endpoint, state: r.state, backlog: r.buffer_size + r.mqtt_process_mailbox_len,
      dropped: r.buffer_dropped_msgs, spool: "bridge." + r.name,
    }),
  },
  Webhook: {
    command: "webhooks show --all", plugin: "webhooks", settings: "webhooks.NAME.endpoint",
    part: (r) => ({ name: r.hook, key: r.hook + " " + r.endpoint, target: r.endpoint,
      state: r.state === "unused" ? "idle" : r.state,
      backlog: r.waiting, dropped: r.dropped }),
  },
  Stream: {
    command: "stream show", settings: "stream.NAME.topic",
    part: (r) => ({ name: r.name, target: r.topic, state: r.state === "unused" ? "not configured" : "up", backlog: r.messages,
      dropped: r.dropped }),
  },
  "Work queue": {
    command: "queue list", settings: "queue.NAME.topic",
    part: (r) => ({ name: r.name, target: r.topic, state: "up", workers: r.subscribers, backlog: r.waiting + r.in_progress,
      dropped: r.dropped, spool: "queue." + r.name }),
  },
};

// states has the tone of each state, from the best to the worst.
export const states = {
  idle: "dim", up: "good", starting: "warn", "no workers": "warn", "not configured": "warn", degraded: "warn", failing: "bad",
  down: "bad", full: "bad",
};

export const sum = (list, key) => list.reduce((total, row) => total + (row[key] || 0), 0);

// loadFlows returns all flows, the kinds of which there is none, and notes about nodes that have not answered.
export async function loadFlows(signal) {
  const [spools, ...answers] = await Promise.all([{ command: "spool show" }, ...Object.values(kinds)]
    .map((k) => read(k, signal)));
  const flows = Object.entries(kinds).flatMap(([kind, { part }], i) => {
    const parts = answers[i].map((row) => ({ ...part(row), row }));
    return [...Map.groupBy(parts, (p) => p.key || p.name)].map(([key, list]) => combine(kind, key, list, spools));
  });
  const notes = [spools, ...answers].flatMap((a) => (a.note || "").split("\n")).filter((line) => line && !disabled.test(line));
  return { flows: [...flows, ...leftovers(spools)], absent: Object.keys(kinds).filter((_, i) => answers[i].length === 0),
    notes: [...new Set(notes)] };
}

const disabled = /the plugin \w+ is disabled/;

async function read({ command, plugin }, signal) {
  const off = plugin && names().length <= 1 && !(await isOn(plugin, signal)); // in a cluster it may be on elsewhere
  return off ? [] : rows(command.split(" "), signal);
}

// combine returns a flow with the sums of its parts, their worst state and their latest error.
function combine(kind, key, parts, allSpools) {
  const { name, target, spool } = parts[0];
  const spools = allSpools.filter((s) => [spool, spool + ".initial", spool + ".incoming"].includes(s.name));
  const rank = (p) => Object.keys(states).indexOf(p.state);
  const worst = parts.reduce((a, b) => (rank(b) > rank(a) ? b : a));
  const affected = parts.filter((p) => p.state === worst.state);
  const failed = parts.map((p) => p.row).filter((r) => r.last_error)
    .sort((a, b) => moment(b.last_error_at) - moment(a.last_error_at))[0];
  const flow = {
    kind, key, name, target, state: worst.state, rows: parts.map((p) => p.row), backlog: sum(parts, "backlog"),
      dropped: sum(parts, "dropped"),
    nodes: states[worst.state] !== "good" && affected.length < parts.length ? affected.map((p) => p.row.node) : [],
    oldest: [...spools, ...parts.map((p) => p.row)].map((r) => r.oldest).filter(Boolean).sort()[0],
    deadLetters: spool ? sum(spools, "dead_letters") : null, spool: spools.find((s) => s.dead_letters > 0)?.name,
    error: worst.row.error || failed?.last_error, errorAt: worst.row.error ? null : failed?.last_error_at,
  };
  if (kind === "Work queue" && sum(parts, "workers") === 0) flow.state = "no workers";
  if (spools.some((s) => s.state === "full")) flow.state = "full";
  return flow;
}

// leftovers returns the spools that still have messages of a flow that was removed from the configuration.
function leftovers(spools) {
  const parts = spools.filter((s) => s.state === "unused" && !s.name.startsWith("stream."))
    .map((row) => ({ name: row.name, state: "not configured", backlog: row.entries, spool: row.name, row }));
  return [...Map.groupBy(parts, (p) => p.name)].map(([name, list]) => combine("Spool", name, list, spools));
}
