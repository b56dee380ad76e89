// What the views under Access have in common.

import { access, rows } from "./api.js";
import { el, put } from "./dom.js";
import { field } from "./form.js";
import { args, changedArgs, tabs } from "./listing.js";
import { search } from "./search.js";

export const pageSize = 50;

// accessTabs returns the tabs of the views that the key may use.
export function accessTabs(current, parameters) {
  return tabs("Access", {
    access: "Users", "access/groups": "Groups", "access/roles": "Roles", "access/rules": "ACL rules", "access/bans": "Bans",
    ...(access.mayChange() && { "access/keys": "API keys", "access/test": "Test access" }),
    "access/audit": "Audit log",
  }, current, () => ({ mountpoint: parameters.get("mountpoint") }));
}

// Directory is the users, groups and roles of the mountpoint that the operator has chosen.
export class Directory {
  constructor(parameters, hint, changed) {
    this.find = search(parameters, "find", hint, changed);
    this.place = search(parameters, "mountpoint", "Mountpoint", changed);
    this.place.classList.add("short");
    this.tools = [this.find, this.place];
  }

  get mountpoint() {
    return this.place.value.trim();
  }

  // command returns the words of a command for this mountpoint.
  command(path, ...words) {
    return [...path.split(" "), ...words, ...args({ mountpoint: this.mountpoint })];
  }

  // page returns a page of "KIND show" for Listing.start. key is the column with the name.
  async page(kind, key, after, signal, filters = {}) {
    const words = args({ "--search": this.find.value.trim(), "--after": after, "--limit": pageSize, ...filters });
    const list = await rows(this.command(kind + " show", ...words), signal);
    const [more, others] = [true, false]
      .map((is) => list.note.split("\n").filter((line) => line.startsWith("there are more") === is));
    return { rows: list, note: others, last: more.length > 0 ? list.at(-1)[key] : undefined };
  }

  // changes is changedArgs for a user or group. To the lists of roles and groups that it has now, it applies
  // only what the operator has added and removed, so that a role does not return after a colleague has revoked it.
  async changes(kind, nameArg, values, before) {
    const lists = ["roles", "groups"].filter((name) => values[name] !== before[name]);
    const [now = before] = lists.length > 0 ? await rows(this.command(kind + " show", nameArg)) : [];
    const merged = Object.fromEntries(lists.map((name) => [name, mergeNames(before[name], values[name], now[name])]));
    return changedArgs({ ...values, ...merged }, { ...before, ...Object.fromEntries(lists.map((name) => [name, now[name]])) });
  }

  // namesField returns a field for a comma-separated list of roles or groups, with buttons that add those which begin
  // to be typed.
  namesField(kind, label, value = "") {
    const node = field(kind + "s", label, { value, placeholder: "Names, separated by commas" });
    const input = node.querySelector("input");
    const offers = el("div", { class: "offers" });
    let asked = 0;
    const offer = async () => {
      const typed = input.value.split(",").map((name) => name.trim());
      const turn = ++asked;
      const found = await this.names(kind, typed.at(-1));
      const kept = found.includes(typed.at(-1)) ? typed : typed.slice(0, -1);
      const list = kept === typed ? await this.names(kind, "") : found;
      if (turn !== asked) return;
      const add = (name) => {
        input.value = [...kept.filter(Boolean), name].join(", ");
        input.focus();
        offer();
      };
      const shown = JSON.stringify([kept, list]);
      if (shown === offers.dataset.shown) return;
      offers.dataset.shown = shown;
      put(offers, list.filter((name) => !typed.includes(name)).map((name) =>
        el("button", { type: "button", class: "small", "aria-label": `Add the ${kind} ${name}`, onclick: () => add(name) },
          "+ " + name)));
    };
    input.addEventListener("input", pausing(offer));
    offer();
    node.append(offers);
    return node;
  }

  // names returns a few names of roles or groups that contain a text. They are only a help, so errors are ignored.
  async names(kind, text) {
    const list = await rows(this.command(kind + " show", "--limit=8", ...args({ "--search": text }))).catch(() => []);
    return [...new Set(list.map((row) => row[kind]))];
  }
}

// mergeNames is a three-way merge of comma-separated lists.
function mergeNames(...lists) {
  const [base, mine, theirs] = lists.map((list) => (list || "").split(",").filter(Boolean));
  const kept = theirs.filter((name) => mine.includes(name) || !base.includes(name));
  return [...new Set([...kept, ...mine.filter((name) => !base.includes(name))])].join(",");
}

// pausing calls f when the operator pauses typing.
function pausing(f) {
  let timer;
  return () => {
    clearTimeout(timer);
    timer = setTimeout(f, 250);
  };
}

// nameList turns "a, b" into "a,b", and spaced does the reverse.
export const nameList = (text) => text.split(",").map((name) => name.trim()).filter(Boolean).join(",");
export const spaced = (list) => (list || "").replaceAll(",", ", ");
