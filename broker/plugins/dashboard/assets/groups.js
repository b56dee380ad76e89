// Groups, which give their roles to their users.

import { accessTabs, Directory, nameList, spaced } from "./access.js";
import { ask } from "./ask.js";
import { put } from "./dom.js";
import { field, formDialog } from "./form.js";
import { count } from "./format.js";
import { address, args, changeColumn, Listing, mainButton, rowButton } from "./listing.js";

export const title = "Groups";

export function open(place, parameters, signal) {
  const directory = new Directory(parameters, "Search by group name", () => list.turn());
  const list = new Listing("Groups", [
    { head: "Group", text: (g) => g.group, grow: true },
    { head: "Roles", text: (g) => spaced(g.roles), grow: true },
    { head: "Users", text: (g) => count(g.users),
      link: (g) => address("access", { group: g.group, mountpoint: directory.mountpoint }) },
    { head: "Includes", text: (g) => (g.anonymous ? "anonymous clients" : "") },
    { head: "Description", text: (g) => g.description, grow: true, wide: true },
    changeColumn((g) => [rowButton("Edit", g.group, () => edit(g)), rowButton("Delete", g.group, () => remove(g))]),
  ], [directory.tools, mainButton("Add group", add)], (g) => JSON.stringify([directory.mountpoint, { ...g, users: 0 }]));
  put(place, accessTabs("access/groups", parameters), list.node);
  list.start(signal, async (signal, after) => {
    const page = await directory.page("group", "group", after, signal);
    const empty = directory.find.value
      ? "No group matches." : "There are no groups here yet. A group gives its roles to all its users.";
    return { ...page, note: page.rows.length === 0 && empty };
  }, 10);

  function change(verb, name, words, done) {
    return list.change(directory.command("group " + verb, "group=" + name, ...words), done);
  }

  function fields(g = {}) {
    return [
      directory.namesField("role", "Roles", spaced(g.roles)),
      field("description", "Description", { value: g.description }),
      field("anonymous", "Clients without a user name are in this group", { type: "checkbox", checked: g.anonymous }),
    ];
  }

  function add() {
    formDialog("Add group", [field("group", "Name", { required: true }), fields()], "Add group",
      (v) => change("add", v.group, args(valuesOf(v)), `Added the group ${v.group}.`));
  }

  function edit(g) {
    formDialog("Edit " + g.group, fields(g), "Save", async (v) => {
      const words = await directory.changes("group", "group=" + g.group, valuesOf(v), valuesOf(g));
      if (words.length > 0) await change("set", g.group, words, `Changed the group ${g.group}.`);
    });
  }

  function remove(g) {
    ask(`Delete ${g.group}?`, "Its users remain, but lose its roles.", "Delete",
      () => change("delete", g.group, [], `Deleted the group ${g.group}.`));
  }
}

const valuesOf = (v) => ({ roles: nameList(v.roles), description: v.description, "--anonymous": v.anonymous });
