// The menu: a column beside the view, which small screens show as a popover below the one row of the header.

import { key } from "./api.js";
import { el, put, setText } from "./dom.js";
import { groups, permitted } from "./views.js";

const nav = document.getElementById("nav");
const toggle = document.getElementById("menu");
const links = new Map(); // by path

export function showMenu() {
  put(nav, Object.entries(groups).map(group), key.get() ? el("a", { href: "#/leave", class: "leave" }, "Log out") : null);
  nav.hidden = toggle.hidden = false;
}

export function hideMenu() {
  nav.hidden = toggle.hidden = true;
}

// markCurrent highlights the entry of a route.
export function markCurrent(route) {
  const current = links.get(route.parent ?? route.path);
  for (const link of links.values()) link.ariaCurrent = link === current ? "page" : null;
  setText(toggle, current.textContent);
  toggle.ariaLabel = "Menu: " + current.textContent;
}

function group([name, routes]) {
  if (!routes.some(permitted)) return null;
  return el("div", { role: "group", "aria-label": name },
    el("p", { "aria-hidden": "true" }, name), routes.filter((r) => r.parent === undefined && permitted(r)).map(entry));
}

function entry({ path, view, key }) {
  const link = el("a", { href: "#/" + path, title: key && "Shortcut: " + key, onclick: () => nav.hidePopover() }, view.title);
  links.set(path, link);
  return link;
}
