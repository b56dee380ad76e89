// The figures of all nodes, asked for every two seconds as long as the page is open: views
// come and go, what they draw has been gathered before. What was before the page was opened
// the nodes tell themselves.

import { call, csv } from "./api.js";
import { History } from "./history.js";

const every = 2000; // milliseconds

const plain = [
  "active_mqtt_connections", "active_mqttws_connections", "sessions_offline", "mqtt_connect_received",
  "mqtt_publish_received", "mqtt_publish_sent", "messages_refused", "messages_dropped", "deliveries_queued", "deliveries_inflight",
  "bytes_received", "bytes_sent", "system_utilization", "process_resident_memory_bytes", "system_wallclock",
];
const timed = [
  "store_commit_microseconds", "hook_latency", "script_latency",
  "connect_latency_microseconds", "puback_latency_microseconds", "delivery_latency_microseconds",
];

export const history = new History();

const followed = new Map(); // by node: what ends its loop

// follow gathers the figures of these nodes, and no longer of others.
export function follow(nodes) {
  for (const [node, stop] of followed) {
    if (!nodes.includes(node)) {
      stop.abort();
      followed.delete(node);
    }
  }
  for (const node of nodes) {
    if (followed.has(node)) continue;
    const stop = new AbortController();
    followed.set(node, stop);
    gather(node, stop.signal);
  }
}

// recall puts what a node has kept before what was heard of it.
async function recall(node, signal) {
  const [names, ...lines] = await csv(["metrics", "history", "--node=" + node], signal);
  const now = Date.now();
  const ago = names.indexOf("seconds_ago");
  history.precede(node, lines.map((cells) => ({ at: now - cells[ago] * 1000, values: Object.fromEntries(names.map((name, i) => [name, Number(cells[i])])) })));
}

async function gather(node, signal) {
  recall(node, signal).catch(() => {}); // then the charts begin now
  while (!signal.aborted) {
    const began = Date.now();
    try {
      const answer = await call(["metrics", "show", ...plain, ...timed, "--node=" + node], signal);
      history.add(node, Date.now(), read(answer.text));
    } catch {
      // The gap in the charts shows it, and the state of the page says why.
    }
    await new Promise((done) => setTimeout(done, Math.max(200, began + every - Date.now())));
  }
}

// read takes lines such as "counter.bytes_sent = 17".
function read(text) {
  const values = {};
  for (const line of text.split("\n")) {
    const [, name, value] = /^\w+\.(\w+) = (-?\d+)$/.exec(line) || [];
    if (name) values[name] = Number(value);
  }
  return values;
}
