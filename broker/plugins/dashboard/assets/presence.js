// Which clients are online, and when and why the others left.

import { rows } from "./api.js";
import { explained } from "./disconnects.js";
import { put } from "./dom.js";
import { exact, since } from "./format.js";
import { args, Listing, tabs } from "./listing.js";
import { sessionLink } from "./question.js";
import { search } from "./search.js";

export const title = "Presence";

const most = 200;
const tones = { online: "good", missing: "warn" };
const views = { presence: "All", "presence?state=offline": "Offline", "presence?state=missing": "Missing" };

// The reasons that session history names differently.
const historyReasons = { normal: "client_disconnect", keepalive_timeout: "keep_alive_timeout", kicked: "administrative_action",
  takenover: "session_taken_over", discarded: "session_taken_over" };

const columns = [
  { head: "Client", text: (c) => c.client_id, link: sessionLink, grow: true },
  { head: "State", text: (c) => c.state, tone: (c) => tones[c.state] || "" },
  { head: "Last seen", text: (c) => (c.state === "online" ? "now" : since(c.since) + " ago"),
    title: (c) => (c.state === "online" ? "Connected since " : "") + exact(c.since) },
  { head: "Why it left", text: (c) => explained(historyReasons[c.reason] || c.reason), title: (c) => c.reason, grow: true },
  { head: "Mountpoint", text: (c) => c.mountpoint, wide: true },
  { head: "Node", text: (c) => c.last_node, wide: true },
];

export function open(place, parameters, signal) {
  const state = parameters.get("state");
  const find = search(parameters, "client", "Client identifier", () => list.turn());
  const list = new Listing("Presence", columns, [find], (c) => c.mountpoint + "\n" + c.client_id);
  put(place, tabs("State", views, state ? "presence?state=" + state : "presence"), list.node);
  list.start(signal, async (signal) => {
    const filters = args({ "--state": state, "--search": find.value });
    const found = await rows(["presence", "show", "--limit=" + most, ...filters], signal);
    if (found.note.includes("more clients;")) return { rows: found, note: `Showing the first ${most}. Search to see others.` };
    return { rows: found, note: found.note || (found.length === 0 && "No client matches.") };
  });
}
