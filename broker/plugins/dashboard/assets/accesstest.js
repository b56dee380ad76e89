// The form "may this client do that?". The broker's explain commands answer it; nothing is connected or published.

import { accessTabs } from "./access.js";
import { access, rows } from "./api.js";
import { el, put } from "./dom.js";
import { field, form } from "./form.js";
import { args } from "./listing.js";
import { Steps } from "./reception.js";

export const title = "Test access";

const anyClient = "test-client";
const actions = { publish: "publish to a topic", subscribe: "subscribe to a topic filter", connect: "connect" };

export function open(place, parameters) {
  const verdict = el("div", { role: "status" });
  const steps = new Steps();
  const question = form(fields(parameters), "Test", async (v) => {
    put(verdict);
    steps.show(Object.assign([], { note: "" }));
    const found = await rows(command(v));
    const [tone, answer, reason] = judge(found, v);
    put(verdict, el("div", { class: "verdict " + tone }, el("b", {}, answer), el("p", {}, reason),
      changes(found).map((text) => el("p", {}, text))));
    steps.show(found);
  });
  question.classList.add("card");
  question.addEventListener("change", () => adapt(question.elements));
  adapt(question.elements);
  const content = access.mayChange()
    ? [question, verdict, steps.node] : el("p", { class: "notice" }, "This needs a key with the scope mgmt.");
  put(place, accessTabs("access/test", parameters),
    el("section", { class: "access-test", "aria-label": title }, el("h2", {}, "May this client do that?"), content));
}

function fields(parameters) {
  const given = (name) => parameters.get(name) || "";
  return [
    el("div", { class: "row" },
      field("username", "User name", { value: given("username"), placeholder: "anonymous" }),
      field("password", "Password", { type: "password", hint: "Only needed to test the login." }),
      field("client", "Client ID", { value: given("client"), placeholder: anyClient,
        hint: "On its own: a connected client." })),
    el("div", { class: "row" },
      field("action", "Action", { choices: actions }),
      field("topic", "Topic", { value: given("topic"), required: true }),
      field("qos", "QoS", { choices: { 0: "0", 1: "1", 2: "2" } })),
    el("details", { open: given("mountpoint") !== "" }, el("summary", {}, "More options"), el("div", { class: "form" },
      el("div", { class: "row" },
        field("address", "IP address"),
        field("listener", "Listener", { placeholder: "the first" }),
        field("mountpoint", "Mountpoint", { value: given("mountpoint"), placeholder: "that of the listener" }),
        field("protocol", "MQTT version", { choices: { 4: "3.1.1", 5: "5.0", 3: "3.1" } })),
      field("payload", "Payload", { hint: "For scripts and webhooks that check it." }),
      field("retain", "Retain the message", { type: "checkbox" }),
      field("live", "Call webhooks, databases and other servers, with their side effects", { type: "checkbox" }))),
  ];
}

// adapt disables the controls that the action does not use.
function adapt({ action, topic, qos, payload, retain }) {
  topic.disabled = qos.disabled = action.value === "connect";
  payload.disabled = retain.disabled = action.value !== "publish";
}

function command(v) {
  return ["explain", v.action, "client-id=" + (v.client || anyClient), ...args({
    username: v.username, address: v.address.trim(), "--password": v.password, "--listener": v.listener.trim(),
    "--mountpoint": v.mountpoint.trim(), "--protocol": v.protocol, "--live": v.live, "--limit": 10,
    ...(v.action !== "connect" && { topic: v.topic, "--qos": v.qos }),
    ...(v.action === "publish" && { "--payload": v.payload, "--retain": v.retain }),
  })];
}

// changes returns a sentence for each hook that has changed the request without granting it, and for the result.
function changes(steps) {
  return steps.flatMap(({ step, answer, rule, reason }) => {
    if (answer === "changed") return `${rule || step} changes the request, but does not grant it.`;
    return step === "rewritten" ? `Rewritten to ${[answer, reason].filter(Boolean).join(": ")}.` : [];
  });
}

// judge returns the tone, the answer and the reason for the steps of an explanation.
function judge(steps, v) {
  const [connect, decision] = ["connect", v.action].map((name) => steps.findLast((s) => s.step === name));
  const why = (step) => [step.rule, step.reason].filter(Boolean).join(": ");
  const what = v.action === "connect" ? "connect" : `${v.action} to ${v.topic}`;
  const undecided = (step) => ["warn", "Undecided: another server would be asked.",
    why(step) + "\nAllow that under More options."];
  if (decision.answer === "undecided") return undecided(decision);
  if (decision.answer !== "accepted") return ["bad", `No, this client may not ${what}.`, why(decision)];
  if (!connect || connect.answer === "accepted") return ["good", `Yes, this client may ${what}.`, why(decision)];
  if (connect.answer === "undecided") return undecided(connect);
  if (v.password || !v.username) return ["bad", "No, this client may not connect.", why(connect)];
  return ["warn", `This user may ${what}, if its login is accepted.`,
    `${why(decision)}\nWithout a password the login is refused: ${why(connect)}`];
}
