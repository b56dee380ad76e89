// The login form. Anyone can see it, so it says nothing about the machine.

import { key } from "./api.js";
import { el, put } from "./dom.js";
import * as sso from "./sso.js";

export const title = "Log in";

export function open(place, { again, problem }) {
  key.forget();
  const field = el("input", { type: "password", id: "key", autocomplete: "off", spellcheck: "false", required: true });
  const enter = (e) => {
    e.preventDefault();
    key.set(field.value.trim());
    again();
  };
  const notice = el("p", { class: "notice bad", role: "alert", hidden: !problem }, problem || "");
  put(place, el("form", { class: "login card", onsubmit: enter },
    el("h1", {}, "Log in"),
    notice,
    el("label", { for: "key" }, "API key"), field, el("button", { class: "first" }, "Log in"),
    el("p", {}, "Create a key on the broker's machine. Keys with the scope ", el("code", {}, "view"), " are read-only:"),
    el("pre", {}, "lunemq-admin api-key create scope=mgmt\nlunemq-admin api-key create scope=view"),
    el("p", {}, "The key is kept until this tab is closed. ", el("a", { href: "/status" }, "View statistics without a key"))));
  field.focus();
  sso.dashboardURL().then((url) => url && notice.after(singleSignOn(url, notice)));
}

// singleSignOn returns its button. A login must begin at the address to which the provider returns.
function singleSignOn(url, notice) {
  if (new URL(url).origin !== location.origin) return el("p", {}, "For single sign-on, open ", el("a", { href: url }, url));
  const onclick = async () => {
    const problem = await sso.start();
    if (problem) put(notice, problem).hidden = false;
  };
  return el("button", { type: "button", class: "first", onclick }, "Log in with single sign-on");
}
