// Retained messages by topic, a page at a time.

import { access, call, rows } from "./api.js";
import { ask } from "./ask.js";
import { el, put } from "./dom.js";
import { contains } from "./question.js";
import { search } from "./search.js";
import { Section } from "./section.js";
import { Table } from "./table.js";

export const title = "Retained";

const page = 100;

export function open(place, parameters, signal) {
  const find = search(parameters, "find", "Topic filter, or part of a topic", () => again(null));
  const next = el("p", { class: "next" });
  const section = new Section("Retained messages", find);
  const table = new Table("Retained messages", [
    { head: "Topic", text: (m) => m.topic, title: (m) => m.topic, grow: true },
    { head: "Payload", text: (m) => m.payload, title: (m) => m.payload.slice(0, 2000), grow: true },
    { head: "Mountpoint", text: (m) => m.mountpoint, wide: true },
    access.mayChange() && { head: "", node: (m) => el("button", { class: "small", "aria-label": "Delete " + m.topic, onclick: () => remove(m) }, "Delete") },
  ].filter(Boolean), (m) => m.mountpoint + "\n" + m.topic, "stacked");
  put(place, section.node, next);
  again(null);

  function again(after) {
    section.keep(5, signal, async (signal) => {
      const read = (limit) => rows(["retain", "show", "--topic", "--payload", "--mountpoint", "--limit=" + limit, "--topic=" + wanted(find.value.trim()),
        ...(after ? ["--after=" + after.topic, "--after_mountpoint=" + after.mountpoint] : [])], signal);
      // A page of a tenant's large payloads may exceed the limit of an answer.
      const list = await read(page).catch((error) => (/size of an answer/.test(error.message) ? read(2) : Promise.reject(error)));
      section.show(table.node);
      table.show(list);
      const last = list.at(-1);
      put(next, after && el("a", { href: location.hash, onclick: go(null) }, "From the beginning"), list.note && el("a", { href: location.hash, onclick: go(last) }, "Next page"));
      return list.length === 0 ? (find.value ? "No retained message matches." : "There are no retained messages.") : "";
    });
  }

  const go = (after) => (e) => {
    e.preventDefault();
    again(after);
  };

  async function remove(m) {
    const words = ["retain", "delete", "topic=" + m.topic, "--mountpoint=" + m.mountpoint];
    if (await ask("Delete the retained message?", m.topic + "\nNew subscribers will no longer receive it.", "Delete", () => call(words))) again(null);
  }
}

// wanted is a topic filter as it is; any other text is looked for within topics.
function wanted(text) {
  if (!text) return "#";
  return /[#+]/.test(text) ? text : "~" + contains(text);
}
