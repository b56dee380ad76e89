// Roles: named sets of ACL rules.

import { accessTabs, Directory } from "./access.js";
import { ask } from "./ask.js";
import { put } from "./dom.js";
import { field, formDialog } from "./form.js";
import { count } from "./format.js";
import { address, args, changeColumn, changedArgs, Listing, mainButton, rowButton } from "./listing.js";
import { addRule } from "./rules.js";

export const title = "Roles";

const noRoles = "There are no roles here yet. Add one, give it ACL rules, and then give it to users or groups.";

export function open(place, parameters, signal) {
  const directory = new Directory(parameters, "Search by role or topic", () => list.turn());
  const link = (path) => (r) => address(path, { role: r.role, mountpoint: directory.mountpoint });
  const list = new Listing("Roles", [
    { head: "Role", text: (r) => r.role, grow: true },
    { head: "Rules", text: (r) => r.summary, link: link("access/rules"), grow: true },
    { head: "Given to", text: (r) => (r.everyone ? "all clients" : "Show users"),
      link: (r) => !r.everyone && link("access")(r) },
    { head: "Description", text: (r) => r.description, grow: true, wide: true },
    changeColumn((r) => [
      rowButton("Add rule", "to " + r.role, () => addRule(list, directory, r.role)),
      rowButton("Edit", r.role, () => edit(r)),
      rowButton("Delete", r.role, () => remove(r)),
    ]),
  ], [directory.tools, mainButton("Add role", add)]);
  put(place, accessTabs("access/roles", parameters), list.node);
  list.start(signal, async (signal, after) => {
    const page = await directory.page("role", "role", after, signal);
    const roles = [...Map.groupBy(page.rows, (r) => r.role).values()].map(roleOf);
    return { ...page, rows: roles, note: [roles.length === 0 && (directory.find.value ? "No role matches." : noRoles),
      ...page.note] };
  });

  function change(verb, name, words, done) {
    return list.change(directory.command("role " + verb, "role=" + name, ...words), done);
  }

  function add() {
    formDialog("Add role", [field("role", "Name", { required: true }), fields()], "Add role",
      (v) => change("add", v.role, args(valuesOf(v)), `Added the role ${v.role}. It permits nothing until you add a rule.`));
  }

  function edit(r) {
    formDialog("Edit " + r.role, fields(r), "Save", async (v) => {
      const words = changedArgs(valuesOf(v), valuesOf(r));
      if (words.length > 0) await change("set", r.role, words, `Changed the role ${r.role}.`);
    });
  }

  function remove(r) {
    ask(`Delete ${r.role}?`, "All users and groups lose the role, and subscriptions that only it permits are removed.", "Delete",
      () => change("delete", r.role, [], `Deleted the role ${r.role}.`));
  }
}

// roleOf combines the rows that role show has for one role.
function roleOf(rows) {
  const { role, everyone, description } = rows[0];
  const rules = rows.filter((r) => r.effect);
  const shown = rules.slice(0, 2).map((r) => `${r.effect} ${r.access} ${r.topic}`).join(", ");
  const summary = rules.length > 2 ? `${shown} and ${count(rules.length - 2)} more` : shown || "none";
  return { role, everyone, description, summary };
}

const valuesOf = (v) => ({ description: v.description, "--everyone": v.everyone });

function fields(r = {}) {
  const hint = "That includes anonymous clients and the users of other plugins.";
  return [
    field("description", "Description", { value: r.description }),
    field("everyone", "All clients of the mountpoint have this role", { type: "checkbox", checked: r.everyone, hint }),
  ];
}
