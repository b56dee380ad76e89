// A dry run of the draft with sample events: live ones, recorded calls of the deployed script, or events written by hand.

import { call, follow, rows } from "./api.js";
import { hookNames } from "./completion.js";
import { el, put, setText } from "./dom.js";
import { field } from "./form.js";
import { problemIn } from "./scriptproblems.js";
import { Section } from "./section.js";
import { results, summary } from "./trialresults.js";

const example = '{"hook":"auth_on_publish","client_id":"one","topic":"secret/door","payload":"open"}\n';
const maxEvents = 30; // of one capture
const maxLength = 200_000; // of all events, so that they fit into a request
const recordSeconds = 10;
const unsampled = /^on_(auth|start|stop)/;

// trial returns the section for a Workbench of scriptedit.js.
export const trial = (bench, signal) => new Trial(bench, signal).section.node;

class Trial {
  events = el("textarea", { "aria-label": "Events, one JSON object per line", rows: 4, spellcheck: "false", wrap: "off" });
  output = el("div", { class: "trial-output" });
  captureButton = el("button", { onclick: () => this.capture() }, "Capture live events");
  recordButton = el("button", { onclick: () => this.record() }, `Record calls for ${recordSeconds} s`);
  filters = [field("topic", "Topic filter", { placeholder: "any" }), field("client_id", "Client ID", { placeholder: "any" })];
  source = el("p", { class: "notice trial-source", role: "status" }); // about capturing and recording
  capturing = null; // an AbortController
  running = false;
  again = false;

  constructor(bench, signal) {
    Object.assign(this, { bench, signal, key: "lunemq-events:" + (bench.file?.name ?? "") });
    this.events.value = sessionStorage.getItem(this.key) ?? example;
    this.events.addEventListener("input", () => this.setEvents(this.events.value));
    this.recordButton.hidden = !bench.file;
    const run = el("button", { class: "first", onclick: () => this.run() }, "Run");
    const clear = el("button", { onclick: () => this.setEvents("") }, "Clear");
    this.section = new Section("Test with sample events");
    this.section.say("A dry run of the text above: nothing is published, and no database or HTTP server is called.");
    const hint = el("p", { class: "hint" }, "One JSON object per line. Passwords and tokens are removed from captured events.");
    this.section.show(el("div", { class: "trial" },
      el("div", { class: "trial-bar" }, this.filters, this.captureButton, this.recordButton), this.source, this.events,
      el("div", { class: "draft-bar" }, hint, clear, run),
      this.output));
  }

  setEvents(text) {
    if (this.events.value !== text) this.events.value = text;
    try {
      sessionStorage.setItem(this.key, text);
    } catch {
      // The storage is full. The events stay until the page is left.
    }
  }

  append(lines) {
    const kept = this.events.value === example ? "" : this.events.value.replace(/([^\n])$/, "$1\n");
    this.setEvents(kept + lines.join("\n") + "\n");
    this.run();
  }

  // flags returns the filters with these names that are filled in.
  flags(...names) {
    const inputs = this.filters.map((f) => f.querySelector("input"));
    return inputs.filter((input) => input.value && names.includes(input.name)).map((input) => `--${input.name}=${input.value}`);
  }

  async capture() {
    if (this.capturing) return this.capturing.abort();
    const stop = (this.capturing = new AbortController());
    this.signal.addEventListener("abort", () => stop.abort(), { signal: stop.signal });
    const hooks = hookNames(this.bench.stubs, this.bench.draft.text).filter((name) => !unsampled.test(name));
    const points = [...new Set(hooks.map((name) => name.replace(/_m5$/, "")))];
    const words = ["script", "sample", ...(points.length > 0 ? ["--hook=" + points] : []), ...this.flags("topic", "client_id")];
    const notes = new Set();
    let captured = 0;
    const say = (text) => setText(this.source, [text, ...notes].join("\n"));
    setText(this.captureButton, "Stop capturing");
    await follow(words, stop.signal, (line) => {
      const event = /^(?:\S+ )?(\{.*)/.exec(line)?.[1]; // in a cluster, lines begin with their node
      if (stop.signal.aborted) return;
      if (event) this.append([event]);
      else if (!/^(\S+ )?#/.test(line)) notes.add(line);
      if (event && (++captured >= maxEvents || this.events.value.length > maxLength)) stop.abort();
      say(`Waiting for events of ${points.join(", ") || "logins, messages and subscriptions"}: ${captured} of ${maxEvents}.`);
    }).catch((error) => error.name !== "AbortError" && notes.add(error.message));
    stop.abort();
    this.capturing = null;
    setText(this.captureButton, "Capture live events");
    say(`Events captured: ${captured}.`);
  }

  async record() {
    if (this.recordButton.ariaDisabled) return;
    this.recordButton.ariaDisabled = "true";
    setText(this.source, "Recording the calls of the deployed script on this node …");
    try {
      const words = ["script", "record", "path=" + this.bench.name, "--seconds=" + recordSeconds, "--limit=" + maxEvents];
      const lines = (await call([...words, ...this.flags("client_id")], this.signal)).text.split("\n").slice(1);
      if (lines.length > 0) this.append(lines);
      setText(this.source, `Calls recorded on this node: ${lines.length}.`);
    } catch (error) {
      setText(this.source, error.message);
    }
    this.recordButton.ariaDisabled = null;
  }

  // run tries the draft. Calls during a run cause one more run.
  async run() {
    this.again = true;
    if (this.running) return;
    this.running = true;
    while (this.again && !this.signal.aborted) {
      this.again = false;
      await this.runOnce();
    }
    this.running = false;
  }

  async runOnce() {
    const { name, draft, problems, file } = this.bench;
    const [text, events] = [draft.text, this.events.value];
    const attempt = (source) =>
      rows(["script", "try", "path=" + name, "source=" + source, "events=" + events, "--table"], this.signal);
    let found;
    try {
      if (events.trim() === "") throw new Error("There are no events. Capture some, or write one such as " + example);
      const calls = await attempt(text);
      const deployed = file && draft.changed && draft.baseText ? await attempt(draft.baseText).catch(() => []) : [];
      const lines = events.split("\n");
      put(this.output, summary(calls, deployed), results(calls, deployed, lines));
      found = calls.filter((c) => c.line && c.file === name.split("/").pop())
        .map((c) => ({ line: c.line, severity: "error", text: c.error }));
    } catch (error) {
      put(this.output, el("p", { class: "notice bad", role: "alert" }, error.message));
      found = problemIn(name, error.message);
    }
    if (text === draft.text) problems.set("Test", found);
  }
}
