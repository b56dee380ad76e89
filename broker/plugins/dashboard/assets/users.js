// Users: searched and paged by the broker, since there may be millions.

import { accessTabs, Directory, nameList, spaced } from "./access.js";
import { ask } from "./ask.js";
import { el, put } from "./dom.js";
import { field, formDialog } from "./form.js";
import { address, args, changeColumn, Listing, mainButton, rowButton } from "./listing.js";

export const title = "Access";

const logins = { none: "no password", password: "password", "password,scram": "password, SCRAM", "password,weak": "password, weak hash" };
const noUsers = "There are no users here yet. Users of a password file are not listed; lunemq-admin user import adds them.";

export function open(place, parameters, signal) {
  const directory = new Directory(parameters, "Search by user name", () => list.turn());
  const only = { role: parameters.get("role"), group: parameters.get("group") };
  const heading = ["Users", only.role && "with the role " + only.role, only.group && "in the group " + only.group]
    .filter(Boolean).join(" ");
  const all = (only.role || only.group) &&
    el("a", { href: address("access", { mountpoint: directory.mountpoint }) }, "Show all users");
  const list = new Listing(heading, [
    { head: "User", text: (u) => u.username, grow: true },
    { head: "State", text: (u) => (u.enabled ? "enabled" : "disabled"), tone: (u) => (u.enabled ? "good" : "warn") },
    { head: "Roles", text: (u) => spaced(u.roles), grow: true },
    { head: "Groups", text: (u) => spaced(u.groups), grow: true },
    { head: "Login", text: (u) => logins[u.login], wide: true },
    { head: "Client ID", text: (u) => u.client_id, wide: true },
    { head: "Description", text: (u) => u.description, grow: true, wide: true },
    changeColumn(buttons),
  ], [all || null, directory.tools, mainButton("Add user", add)], (u) => JSON.stringify([directory.mountpoint, u]));
  put(place, accessTabs("access", parameters), list.node);
  list.start(signal, async (signal, after) => {
    const page = await directory.page("user", "username", after, signal, only);
    return { ...page, note: page.rows.length === 0 && (all || directory.find.value ? "No user matches." : noUsers) };
  });

  function buttons(u) {
    const test = address("access/test", { username: u.username, client: u.client_id, mountpoint: directory.mountpoint });
    return [
      el("a", { class: "button small", href: test, "aria-label": "Test " + u.username }, "Test"),
      rowButton("Edit", u.username, () => edit(u)),
      rowButton("Password", "of " + u.username, () => setPassword(u)),
      rowButton(u.enabled ? "Disable" : "Enable", u.username, () => (u.enabled ? disable(u) : enable(u))),
      rowButton("Delete", u.username, () => remove(u)),
    ];
  }

  function change(verb, name, words, done) {
    return list.change(directory.command("user " + verb, "username=" + name, ...words), done);
  }

  function fields(u = {}) {
    return [
      directory.namesField("role", "Roles", spaced(u.roles)),
      directory.namesField("group", "Groups", spaced(u.groups)),
      field("client", "Client ID", { value: u.client_id, hint: "The only one that the user may connect with. Empty: any." }),
      field("description", "Description", { value: u.description }),
    ];
  }

  function add() {
    formDialog("Add user", [
      field("username", "User name", { required: true }),
      field("password", "Password", { type: "password",
        hint: "Leave it empty if a client certificate or another plugin authenticates the user." }),
      fields(),
    ], "Add user", (v) => change("add", v.username, args({ password: v.password, ...valuesOf(v) }),
      `Added the user ${v.username}.`));
  }

  function edit(u) {
    const before = { roles: u.roles, groups: u.groups, "client-id": u.client_id, description: u.description };
    formDialog("Edit " + u.username, fields(u), "Save", async (v) => {
      const words = await directory.changes("user", "username=" + u.username, valuesOf(v), before);
      if (words.length > 0) await change("set", u.username, words, `Changed the user ${u.username}.`);
    });
  }

  function setPassword(u) {
    const hint = "Clients that have connected with the previous password are disconnected.";
    formDialog("New password for " + u.username, [
      el("input", { type: "text", hidden: true, autocomplete: "username", value: u.username }), // for password managers
      field("password", "Password", { type: "password", required: true, hint }),
    ], "Set password", (v) => change("passwd", u.username, ["password=" + v.password], `Changed the password of ${u.username}.`));
  }

  function disable(u) {
    ask(`Disable ${u.username}?`, "Its clients are disconnected and refused. Their persistent sessions are kept.", "Disable",
      () => change("disable", u.username, [], `Disabled the user ${u.username}.`));
  }

  function enable(u) {
    ask(`Enable ${u.username}?`, "Its clients can connect again.", "Enable",
      () => change("enable", u.username, [], `Enabled the user ${u.username}.`), { danger: false });
  }

  function remove(u) {
    ask(`Delete ${u.username}?`, "Its clients are disconnected, and lose the subscriptions that its roles have permitted.",
      "Delete",
      () => change("delete", u.username, [], `Deleted the user ${u.username}.`));
  }
}

// valuesOf returns the fields that adding and editing share, by the names of their arguments.
const valuesOf = (v) => ({ roles: nameList(v.roles), groups: nameList(v.groups), "client-id": v.client,
  description: v.description });
