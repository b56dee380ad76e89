// The dialogs that change a setting. The broker validates each value, and changes nothing if it is invalid.

import { call } from "./api.js";
import { ask } from "./ask.js";
import { el } from "./dom.js";
import { field, formDialog, infoDialog } from "./form.js";
import { names } from "./state.js";

const masked = "********"; // stands for a secret in a value

// describe returns what the command describe says about a setting: doc, facts by name, and locked, the reason why it
// cannot be changed here.
export async function describe(key, signal) {
  const [, doc, ...lines] = (await call(["describe", key], signal)).text.split("\n").map((line) => line.trim());
  const facts = Object.fromEntries(lines.map((line) => /^(.*?): (.*)$/.exec(line)?.slice(1)).filter(Boolean));
  return { doc, facts, locked: facts["API keys cannot change it"] };
}

// edit asks for a new value of a row of the configuration. It resolves to the broker's report, or to undefined if the
// operator cancels.
export async function edit(setting) {
  const { doc, facts, locked } = await describe(setting.key);
  const about = el("p", { class: "dim" }, doc);
  if (locked) {
    return infoDialog(setting.key, [about, el("p", {}, `API keys cannot change this setting: ${locked}. Edit the configuration `,
      "file, or run ", el("code", {}, "lunemq-admin set"), " on the node.")]);
  }
  const content = [about, valueField(setting, facts), scopeFields(setting)];
  return formDialog(setting.key, content, "Apply", (values) => set(setting.key, values));
}

// add asks for the name and the value of a setting that may not exist yet, such as that of a new listener.
export function add() {
  const name = field("key", "Setting", { required: true, hint: "Any setting of the reference, such as topic_metric.NAME.filter." });
  return formDialog("Add a setting", [name, field("value", "Value"), scopeFields({})], "Apply", (v) => set(v.key.trim(), v));
}

// reset removes the value that was set at run time.
export function reset(setting) {
  const where = setting.everywhere ? "" : " on " + setting.nodes.join(", ");
  const text = `${setting.key} returns to its value in the configuration file, or to its default${where}.`;
  const targets = setting.everywhere ? [""] : setting.nodes;
  return ask("Reset this setting?", text, "Reset", async () => {
    const reports = [];
    for (const node of targets) reports.push(await change(["config", "reset", setting.key], node));
    return `${setting.key} was reset. ${reports.join("\n")}`.trim();
  });
}

function valueField(setting, facts) {
  const current = setting.after_restart && setting.reload === "restart" ? setting.after_restart : setting.value;
  const secret = current.includes(masked); // saving the mask would overwrite the secret
  const options = facts["one of"]?.split(", ");
  const choices = options?.includes(current) ? Object.fromEntries(options.map((o) => [o, o])) : undefined;
  const hint = [
    secret && "The current value contains a secret and is not shown: enter the whole value",
    options && !choices && "One of " + facts["one of"],
    facts.range && "Range: " + facts.range,
    "Default: " + (setting.default || "none"),
    "Takes effect " + facts["a change takes effect"],
  ].filter(Boolean).join(". ") + ".";
  return field("value", "Value", { value: secret ? "" : current, required: secret, choices, hint });
}

// scopeFields chooses the nodes, and whether the value survives a restart.
function scopeFields({ everywhere = true, nodes, reload }) {
  const choices = { "": "all nodes", ...Object.fromEntries(names().map((name) => [name, name])) };
  const needsRestart = reload === "restart";
  return [
    names().length > 1 && field("node", "Apply to", { choices, value: everywhere || nodes.length > 1 ? "" : nodes[0] }),
    field("persist", "Keep after a restart", { type: "checkbox", checked: true, disabled: needsRestart,
      hint: "The value is saved in runtime.conf in the data directory, and overrides the configuration file." }),
  ];
}

async function set(key, { value, node = "", persist }) {
  if (!/^[^-=\s][^=\s]*$/.test(key)) throw new Error(`"${key}" is not the name of a setting.`);
  const report = await change(["set", key + "=" + value.trim(), ...(persist ? ["--persist"] : [])], node);
  return `${key} was changed. ${report}`.trim();
}

// change runs a command on one node, or on all if node is "", and returns the remarks in the answer. It throws if a
// node refuses. A node that is down is no failure: it receives the change later.
async function change(words, node) {
  const answer = await call([...words, node ? "--node=" + node : "--all"]);
  const results = answer.table || [{ result: answer.text }];
  const notes = (answer.note || "").split("\n").filter(Boolean);
  const refusals = notes.filter((line) => !line.includes(": no answer"));
  if (results.length === 0) {
    const reasons = new Set(refusals.map((line) => line.replace(/^\S+@\S+: (conf: )?/, ""))); // mostly the same on all nodes
    throw new Error((reasons.size > 0 ? [...reasons] : notes).join("\n"));
  }
  if (refusals.length > 0) {
    throw new Error([...notes, "The change was applied on " + results.map((r) => r.node).join(", ") + "."].join("\n"));
  }
  const remarks = results.flatMap((r) => r.result.replace(/^Done(; )?/, "").split("\n"));
  const lines = [...new Set(remarks.filter(Boolean)), ...notes];
  return lines.map((line) => "\n" + line.replace(/; add --persist.*/, "").replace(/: no answer.*; it receives/, " is down and receives")).join("");
}
