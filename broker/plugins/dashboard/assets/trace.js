// What clients send and get, while it happens.

import { access, follow } from "./api.js";
import { el, put } from "./dom.js";
import { Section } from "./section.js";

export const title = "Trace";

const most = 5000; // lines that are kept
const fields = { "client-id": "Client", topic: "Topic or filter", address: "Address or network" };
const tones = { RECV: "received", SEND: "sent", HOOK: "dim", DROP: "bad", REFUSED: "bad", CLOSED: "warn" };

export function open(place, parameters, signal) {
  let running = null;
  const pending = []; // lines that are not shown yet
  const inputs = Object.entries(fields).map(([name, hint]) => el("input", { type: "search", name, placeholder: hint, "aria-label": hint, value: parameters.get(name) || "", spellcheck: "false", autocomplete: "off", onkeydown: key }));
  const button = access.mayChange() ? el("button", { class: "first", onclick: () => (running ? stop() : start()) }, "Start") : null;
  const section = new Section("Trace", inputs, button);
  const lines = el("ol", { class: "trace", tabindex: 0, "aria-label": "Events" });
  section.show(lines);
  section.say("Enter a client, an address or a topic; Enter starts, Esc stops. Passwords are not shown.");
  put(place, section.node);
  signal.addEventListener("abort", stop);

  function key(e) {
    if (e.key === "Enter") start();
    if (e.key === "Escape") stop();
  }

  function stop() {
    running?.abort();
    running = null;
    if (button) button.textContent = "Start";
  }

  async function start() {
    const words = inputs.filter((i) => i.value.trim()).map((i) => i.name + "=" + i.value.trim());
    if (words.length === 0) {
      section.say("Fill in at least one field.", "bad");
      return inputs[0].focus();
    }
    stop();
    const mine = new AbortController();
    running = mine;
    if (button) button.textContent = "Stop";
    put(lines);
    pending.length = 0;
    let ended = "The trace has stopped.";
    await section.once(mine.signal, async () => {
      let nodes = 0; // that have confirmed the trace
      section.say("Starting the trace.");
      await follow(["trace", "client", ...words, "--rate-max=100"], mine.signal, (text) => {
        for (const line of text.split("\n")) {
          // In a cluster each line begins with the name of its node.
          if (/^(\S+ )?tracing;/.test(line)) {
            nodes++;
            if (lines.childElementCount + pending.length === 0) section.say(`Tracing${nodes > 1 ? ` on ${nodes} nodes` : ""}. No events yet.`);
            continue;
          }
          section.say("");
          if (line.startsWith("trace stopped")) ended = line;
          else add(line);
        }
      });
      return ended;
    });
    if (running === mine) stop();
    else if (running === null) section.say("Ended.");
  }

  // add shows lines in batches: with a layout for each line, a busy client would freeze the page.
  function add(line) {
    if (pending.push(line) === 1) setTimeout(flush, 200);
  }

  function flush() {
    const below = lines.scrollHeight - lines.scrollTop - lines.clientHeight < 40;
    lines.append(...pending.splice(0).slice(-most).map(item));
    for (let extra = lines.childElementCount - most; extra > 0; extra--) lines.firstChild.remove();
    if (below) lines.scrollTop = lines.scrollHeight;
  }

  function item(line) {
    const word = line.split(/:? /).find((w) => Object.hasOwn(tones, w));
    const tone = /^\S+ (trace stopped|no answer)/.test(line) ? "warn" : tones[word];
    return el("li", { class: tone || null }, line);
  }
}
