// ACL rules: those of roles, which are edited here, and those of the ACL file.

import { accessTabs, Directory } from "./access.js";
import { rows } from "./api.js";
import { ask } from "./ask.js";
import { el, put } from "./dom.js";
import { field, formDialog } from "./form.js";
import { count } from "./format.js";
import { address, args, changeColumn, isOn, Listing, mainButton, rowButton } from "./listing.js";
import { cluster, names } from "./state.js";

export const title = "ACL rules";

const most = 300; // rows that are shown
const accesses = { readwrite: "publish and subscribe", write: "publish", read: "subscribe" };

export function open(place, parameters, signal) {
  const directory = new Directory(parameters, "Search by role, user or topic", () => [list, file].forEach((l) => l?.turn()));
  const role = parameters.get("role");
  const all = role && el("a", { href: address("access/rules", { mountpoint: directory.mountpoint }) }, "Show all rules");
  const list = new Listing(role ? "Rules of the role " + role : "Rules of roles", [
    { head: "Role", text: (r) => r.role, grow: true },
    { head: "Effect", text: (r) => r.effect, tone: (r) => (r.effect === "allow" ? "good" : "bad") },
    { head: "Access", text: (r) => accesses[r.access] || r.access },
    { head: "Topic", text: (r) => r.topic, grow: true },
    { head: "Priority", text: (r) => r.priority, number: true },
    changeColumn((r) => [
      // Rules of the dynamic security protocol have more than the form has.
      r.access in accesses && !r.priority && rowButton("Edit", describe(r), () => edit(r)),
      rowButton("Remove", describe(r), () => remove(r)),
    ]),
  ], [all || null, directory.tools, mainButton("Add rule", () => addRule(list, directory, role))]);
  const file = role ? null : fileRules(directory.find, signal);
  put(place, accessTabs("access/rules", parameters), list.node, file?.node);
  list.start(signal, async (signal, after) => {
    const page = await directory.page("role", "role", after, signal, { role });
    const text = directory.find.value.trim().toLowerCase();
    const rules = page.rows.filter((r) => r.effect && (r.role + "\n" + r.topic).toLowerCase().includes(text));
    const empty = text ? "No rule of a role matches."
      : "There are no rules here yet. A rule belongs to a role, so add a role first.";
    const more = rules.length > most && `Showing ${most} of ${count(rules.length)} rules. Search to see others.`;
    const note = [rules.length === 0 && (role && !text ? "The role has no rules yet." : empty), more, ...page.note];
    return { ...page, rows: rules.slice(0, most), note, keep: page.rows.length > 0 };
  });

  function edit(r) {
    formDialog("Edit a rule of " + r.role, fields(r), "Save", (v) => {
      const words = ["role=" + r.role, "topic=" + v.topic, "access=" + v.access, "old-topic=" + r.topic,
        "old-access=" + r.access];
      return list.change(directory.command("role " + v.effect, ...words), `Changed the rule of ${r.role}.`);
    });
  }

  function remove(r) {
    const effect = r.effect === "allow"
      ? "Subscriptions that only this rule permits are removed." : "Other rules may then permit these topics.";
    const words = directory.command("role remove", "role=" + r.role, "topic=" + r.topic, "access=" + r.access);
    ask("Remove the rule?", describe(r) + "\n" + effect, "Remove", () => list.change(words, `Removed the rule from ${r.role}.`));
  }
}

const describe = (r) => `${r.role}: ${r.effect} ${r.access} ${r.topic}`;

// addRule asks for a new rule, and for its role unless that is given.
export function addRule(list, directory, role) {
  const known = el("datalist", { id: "known-roles" });
  if (!role) directory.names("role", "").then((found) => put(known, found.map((name) => el("option", {}, name))));
  const which = !role && [field("role", "Role", { required: true, list: known.id }), known];
  formDialog(role ? "Add a rule to " + role : "Add rule", [which, fields()], "Add rule", (v) => {
    const words = ["role=" + (role || v.role), "topic=" + v.topic, "access=" + v.access];
    return list.change(directory.command("role " + v.effect, ...words), `Added the rule to ${role || v.role}.`);
  });
}

function fields(r = {}) {
  const hint = "The levels %u and %c stand for the user name and client ID. A deny rule overrides the allow rules of all roles.";
  return [
    el("div", { class: "row" },
      field("effect", "Effect", { choices: { allow: "allow", deny: "deny" }, value: r.effect }),
      field("access", "Access", { choices: accesses, value: r.access })),
    field("topic", "Topic filter", { value: r.topic, required: true, placeholder: "devices/%u/#", hint }),
  ];
}

// fileRules lists the rules of this node's ACL files.
function fileRules(find, signal) {
  const list = new Listing("Rules of the ACL file", [
    { head: "Applies to", text: (r) => r.applies_to, grow: true },
    { head: "Rule", text: (r) => r.rule, grow: true },
    { head: "Listener", text: (r) => r.listener },
    { head: "Source", text: (r) => (r.line ? r.file + ":" + r.line : "acl.acl_file = " + r.file), tone: () => "dim",
      grow: true },
  ], []);
  list.start(signal, async (signal) => {
    if (!(await isOn("acl", signal))) return { rows: [], note: "No ACL file applies, because plugins.acl is off." };
    const found = await rows(["acl", "show", ...args({ "--search": find.value.trim() })], signal);
    const where = names().length > 1 ? ` This is the file of ${cluster.self}; each node has its own.` : "";
    const empty = found.length === 0 && (find.value ? "No rule of the file matches." : "The file has no rules.");
    const more = found.note && `Showing the first ${found.length} rules. Search to see others.`;
    return { rows: found, note: ["These apply where no role decides. To change them, edit the file." + where, empty, more] };
  }, 10);
  return list;
}
