// The entry point: asks for an API key if one is needed, and shows the view that the address names after "#/".

import { access, call, checkKey, Failure, key } from "./api.js";
import { el, put } from "./dom.js";
import * as figures from "./figures.js";
import * as login from "./login.js";
import { hideMenu, markCurrent, showMenu } from "./menu.js";
import * as sso from "./sso.js";
import { watch } from "./state.js";
import { routeOf, routes } from "./views.js";

const main = document.getElementById("main");
const invalidKey = "This API key or login is invalid or has expired.";
let open = new AbortController();

// route shows the view that the address names.
function route() {
  const [path, query] = location.hash.replace(/^#\/?/, "").split("?");
  const found = routeOf(path);
  markCurrent(found);
  show(found.view, new URLSearchParams(query));
}

function show(view, parameters) {
  open.abort();
  open = new AbortController();
  document.title = view.title + " – LuneMQ";
  for (const dialog of document.querySelectorAll("dialog[open]")) dialog.close();
  put(main);
  view.open(main, parameters, open.signal);
}

// leave forgets the key, even if the broker cannot end its login.
async function leave() {
  const ended = await sso.logOut();
  sessionStorage.clear(); // the key, and captured events
  history.replaceState(null, "", "/");
  if (ended) return location.reload();
  logInAgain("This tab has forgotten its key, but the broker has not confirmed the logout. A single sign-on stays valid until it expires.");
}

function changed() {
  if (location.hash === "#/leave") return leave();
  route();
  main.focus({ preventScroll: true });
  scrollTo(0, 0);
}

// typed handles shortcuts: digits choose a view, "/" focuses the search field. They act when the key is released,
// so that it is not typed into that field.
function typed(e) {
  const target = e.composedPath()[0];
  const editing = /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName) || target.isContentEditable;
  if (e.ctrlKey || e.altKey || e.metaKey || editing || document.querySelector("dialog[open]")) return;
  if (e.key === "/") e.preventDefault(); // Firefox would open its own search
  if (e.type === "keydown") return;
  const found = routes.find((r) => r.key === e.key);
  if (found) location.hash = "#/" + found.path;
  if (e.key === "/") document.querySelector("input[type=search]")?.focus();
}

// logInAgain replaces the views by the login form, once.
function logInAgain(problem) {
  if (main.querySelector(".login")) return;
  hideMenu();
  put(document.getElementById("state"));
  show(login, { again: () => location.reload(), problem });
}

// start finds out whether this listener serves commands, and whether they need a key.
async function start() {
  if (location.pathname === "/status" && !key.get()) return show(figures);
  try {
    await checkKey();
    if (!access.tenant) await call(["node", "show"]);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    if (error.kind === "absent") return show(figures);
    if (error.kind === "key") return show(login, { again: start, problem: key.get() && invalidKey });
    setTimeout(start, 2000);
    return put(main, el("p", { class: "notice bad", role: "status" }, error.message + " Retrying …"));
  }
  document.body.dataset.scope = access.scope;
  addEventListener("hashchange", changed);
  // A browser may keep a page that was left, with its traces and subscriptions.
  addEventListener("pagehide", () => open.abort());
  addEventListener("pageshow", (e) => e.persisted && route());
  addEventListener("keydown", typed);
  addEventListener("keyup", typed);
  watch(document.getElementById("state"), () => logInAgain(invalidKey));
  showMenu();
  route();
}

sso.finish().then((problem) => (problem ? show(login, { again: start, problem }) : start()));
