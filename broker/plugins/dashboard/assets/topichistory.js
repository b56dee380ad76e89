// The history of a topic, from a stream that covers it.

import { access, lines, rows } from "./api.js";
import { el, put } from "./dom.js";
import { count } from "./format.js";
import { FieldChart, messageItem } from "./payload.js";
import { Section } from "./section.js";

const ranges = { 900: "Last 15 minutes", 3600: "Last hour", 86400: "Last 24 hours", 604800: "Last 7 days" }; // by seconds
const mostMessages = 5000; // of one page
const mostBytes = 16e6;
const listed = 100;

// matches reports whether a topic filter matches a topic name.
function matches(filter, topic) {
  if (topic.startsWith("$") && /^[#+]/.test(filter)) return false;
  const [wanted, names] = [filter.split("/"), topic.split("/")];
  const all = wanted.at(-1) === "#" && wanted.pop();
  return (all ? names.length >= wanted.length : names.length === wanted.length) &&
    wanted.every((w, i) => w === "+" || w === names[i]);
}

// historySection returns a section that reads the history on request, because that reads the stream from disk.
export function historySection(mountpoint, topic, signal) {
  const section = new Section("History");
  section.node.classList.add("card", "history");
  section.once(signal, async () => {
    const streams = await rows(["stream", "show", "--mountpoint=" + mountpoint], signal);
    const covering = streams.filter((s) => s.state === "ok" && s.topic.split(",").some((f) => matches(f, topic)));
    const names = [...new Set(covering.map((s) => s.name))];
    if (names.length === 0) return "No stream covers this topic. To keep its history, add it to the setting stream.NAME.topic.";
    if (!access.mayChange()) return "The stream " + names[0] + " has the history. Reading it needs the scope mgmt.";
    section.show(reader(section, names, ["topic=" + topic, "--mountpoint=" + mountpoint], signal));
  });
  return section.node;
}

function reader(section, names, identity, outer) {
  const select = (label, options) => el("select", { "aria-label": label },
    options.map(([value, text]) => el("option", { value }, text)));
  const stream = select("Stream", names.map((name) => [name, "Stream " + name]));
  const range = select("Period", Object.entries(ranges));
  const result = el("div", { class: "history-result" });
  let reading = new AbortController();
  outer.addEventListener("abort", () => reading.abort());
  const onclick = () => load("-" + range.value + "s");
  return [el("div", { class: "bar" }, stream, range, el("button", { onclick }, "Load history")), result];

  function load(from) {
    reading.abort();
    const { signal } = (reading = new AbortController());
    put(result);
    section.say("Reading …");
    section.once(signal, async () => {
      const words = ["stream", "read", "name=" + stream.value, "from=" + from, "--partial", "--limit=" + (mostMessages + 1),
        ...identity];
      const page = await readPage(words, signal);
      const parts = await rows(["stream", "show", "name=" + stream.value], signal);
      const missing = parts.note ? "Messages of these nodes are missing:\n" + parts.note : "";
      if (page.messages.length > 0) show(page, signal);
      const none = page.messages.length === 0 && "The stream has no message of this topic in that period.";
      return [none, page.error, missing].filter(Boolean).join("\n");
    });
  }

  function show({ messages, next }, signal) {
    const chart = new FieldChart("history-field", mostMessages, signal);
    for (const m of messages) chart.add(m);
    const amount = (next ? "The first " : "") + count(messages.length) + (messages.length === 1 ? " message" : " messages");
    put(result,
      el("div", { class: "bar" }, el("span", { class: "dim" },
        amount + (messages.length > listed ? "; the list has the last " + listed + "." : ".")),
        next && el("button", { class: "small", onclick: () => load(next) }, "Later messages")),
      chart.node,
      el("ol", { class: "recent", tabindex: 0, "aria-label": "History" }, messages.slice(-listed).reverse().map(messageItem)));
    const to = messages.at(-1).at;
    chart.draw(Math.min(messages[0].at, to - 10000), to);
  }
}

// readPage returns the first messages of stream read. If there are more, next is the time at which they begin.
async function readPage(words, signal) {
  const page = { messages: [], next: "", error: "" };
  let size = 0;
  for await (const line of lines(words, signal)) {
    if (line.error) page.error = line.error;
    else if (page.messages.length === mostMessages || size > mostBytes) return { ...page, next: String(line.ts) };
    else page.messages.push(messageOf(line));
    size += line.payload?.length ?? 0;
  }
  return page;
}

function messageOf({ ts, payload, encoding }) {
  const at = ts / 1000;
  if (encoding === "plain") return { at, payload, encoding: "text", bytes: new TextEncoder().encode(payload).length };
  const raw = atob(payload);
  const hex = [...raw.slice(0, 16384)].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join("");
  return { at, payload: hex, encoding: "hex", bytes: raw.length };
}
