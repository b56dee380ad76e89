// The login form. Anyone can see it, so it says nothing about the machine.

import { key } from "./api.js";
import { el, put } from "./dom.js";

export const title = "Log in";

export function open(place, { again, problem }) {
  key.forget();
  const field = el("input", { type: "password", id: "key", autocomplete: "off", spellcheck: "false", required: true });
  const enter = (e) => {
    e.preventDefault();
    key.set(field.value.trim());
    again();
  };
  put(place, el("form", { class: "login card", onsubmit: enter },
    el("h1", {}, "Log in"),
    problem ? el("p", { class: "notice bad", role: "alert" }, problem) : null,
    el("label", { for: "key" }, "API key"), field, el("button", { class: "first" }, "Log in"),
    el("p", {}, "Create a key on the broker's machine. Keys with the scope ", el("code", {}, "view"), " are read-only:"),
    el("pre", {}, "lunemq-admin api-key create scope=mgmt\nlunemq-admin api-key create scope=view"),
    el("p", {}, "The key is kept until this tab is closed. ", el("a", { href: "/status" }, "View statistics without a key"))));
  field.focus();
}
