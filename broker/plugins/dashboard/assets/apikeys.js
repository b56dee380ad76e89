// API keys. A new key is shown once; the broker stores only its hash.

import { accessTabs } from "./access.js";
import { call, rows } from "./api.js";
import { ask } from "./ask.js";
import { el, put, setText } from "./dom.js";
import { field, formDialog, infoDialog } from "./form.js";
import { count, exact } from "./format.js";
import { address, args, changeColumn, changedArgs, Listing, mainButton, rowButton } from "./listing.js";
import { search } from "./search.js";

export const title = "API keys";

const most = 200;
const scopes = {
  mgmt: "all commands", view: "commands that change nothing", metrics: "the Prometheus endpoint", health: "health checks",
  status: "the status page", httppub: "publishing over HTTP", api2: "version 2 of the HTTP API",
};

export function open(place, parameters, signal) {
  const find = search(parameters, "find", "Search by name, ID or scope", () => list.turn());
  const list = new Listing("API keys", [
    { head: "Name", text: (k) => k.name || "unnamed", tone: (k) => (k.name ? "" : "dim"), grow: true },
    { head: "ID", text: (k) => k.id },
    { head: "Scopes", text: (k) => k.scopes.join(", "), grow: true },
    { head: "Mountpoint", text: (k) => k.mountpoint },
    { head: "Expires", text: (k) => (k.expired ? "expired " : "") + (exact(k.expires) || "never"),
      tone: (k) => (k.expired ? "bad" : "") },
    changeColumn((k) => [
      el("a", { class: "button small", href: address("access/audit", { find: k.id }),
        "aria-label": "Changes by " + label(k) }, "Changes"),
      rowButton("Edit", label(k), () => edit(k)),
      rowButton("Delete", label(k), () => remove(k)),
    ]),
  ], [find, mainButton("Create key", create)]);
  put(place, accessTabs("access/keys", parameters), list.node);
  list.start(signal, async (signal) => {
    const text = find.value.trim().toLowerCase();
    const all = [...Map.groupBy(await rows(["api-key", "show"], signal), (k) => k.Key).values()].map(keyOf).reverse();
    const found = all.filter((k) => [k.name, k.id, k.mountpoint, ...k.scopes].join("\n").toLowerCase().includes(text));
    const more = found.length > most && `Showing the newest ${most} of ${count(found.length)} keys. Search to see others.`;
    return { rows: found.slice(0, most),
      note: [found.length === 0 && (text ? "No key matches." : "There are no API keys."), more] };
  });

  async function create() {
    const mountpoint = field("mountpoint", "Mountpoint",
      { placeholder: "all", hint: "Binds the key to one tenant. This cannot be changed later." });
    const key = await formDialog("Create API key", [fields({ scopes: ["view"] }, true), mountpoint], "Create key", async (v) => {
      const { text } = await call(["api-key", "create", ...args({ ...valuesOf(v), mountpoint: v.mountpoint })]);
      const [key, warning] = text.split("\n");
      list.report(`Created the key ${v.name}.`, warning);
      return key;
    });
    if (key) reveal(key);
  }

  function edit(k) {
    formDialog("Edit " + label(k), fields(k, false), "Save", async (v) => {
      const words = changedArgs(valuesOf(v), { name: k.name, scope: k.scopes.join(","), expires: k.expires || "never" });
      if (words.length > 0) await list.change(["api-key", "set", "key=" + k.id, ...words], `Changed the key ${v.name || k.id}.`);
    });
  }

  function remove(k) {
    ask(`Delete the key ${label(k)}?`,
      "Programs that use it are refused at once, and so are you if you have logged in with it.", "Delete",
      () => list.change(["api-key", "delete", "key=" + k.id], `Deleted the key ${label(k)}.`));
  }
}

const label = (k) => k.name || k.id;

// keyOf combines the rows that api-key show has for the scopes of one key. It shows their earliest expiry.
function keyOf(rows) {
  const expires = rows.map((r) => r["Expires (UTC)"]).filter((time) => time !== "never").sort()[0]?.slice(0, 19);
  return {
    id: rows[0].Key, name: rows[0].name || "", mountpoint: rows[0].mountpoint, expires,
      expired: rows.some((r) => r["has expired"]),
    scopes: Object.keys(scopes).filter((scope) => rows.some((r) => r.Scope === scope)),
  };
}

function fields(k, required) {
  return [
    field("name", "Name", { value: k.name, required, hint: "Who or what uses the key. The audit log shows it." }),
    el("fieldset", { class: "scopes" }, el("legend", {}, "Scopes"), Object.entries(scopes).map(([scope, text]) =>
      field(scope, [el("b", {}, scope), el("span", { class: "dim" }, text)],
        { type: "checkbox", checked: k.scopes.includes(scope) }))),
    field("expires", "Expires (UTC)", { type: "datetime-local", step: 1, value: k.expires, hint: "Empty: never." }),
  ];
}

function valuesOf(v) {
  const scope = Object.keys(scopes).filter((name) => v[name]).join(",");
  if (!scope) throw new Error("Choose at least one scope."); // without one the broker would choose mgmt
  return { name: v.name.trim(), scope, expires: v.expires ? (v.expires + ":00").slice(0, 19) : "never" };
}

function reveal(key) {
  const text = el("input", { value: key, readonly: true, "aria-label": "New API key", class: "secret",
    onfocus: () => text.select() });
  const copy = el("button", { type: "button", onclick: () => {
    text.select(); // navigator.clipboard needs HTTPS
    if (document.execCommand("copy")) setText(copy, "Copied");
  } }, "Copy");
  infoDialog("Your new API key", [el("p", {}, "Copy it now. It cannot be shown again."),
    el("div", { class: "copy" }, text, copy)]);
}
