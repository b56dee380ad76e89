// Which view is shown: the address says it behind "#/". Before the first there may be a
// login.

import { access, call, Failure, key } from "./api.js";
import { el, put } from "./dom.js";
import * as client from "./client.js";
import * as configuration from "./configuration.js";
import * as login from "./login.js";
import * as explain from "./explain.js";
import * as overview from "./overview.js";
import * as listeners from "./listeners.js";
import * as metrics from "./metrics.js";
import * as queues from "./queues.js";
import * as retained from "./retained.js";
import * as script from "./script.js";
import * as scripts from "./scripts.js";
import * as session from "./session.js";
import * as sessions from "./sessions.js";
import * as subscriptions from "./subscriptions.js";
import * as figures from "./figures.js";
import * as trace from "./trace.js";
import { watch } from "./state.js";

// views have a title and open(place, parameters, signal), which fills place until signal ends.
const views = { "": overview, sessions, queues, subscriptions, retained, scripts, listeners, trace, client, configuration, metrics, session, script, explain };
const menu = ["", "sessions", "queues", "subscriptions", "retained", "scripts", "listeners", "trace", "client", "configuration", "metrics"];
const under = { session: "sessions", script: "scripts", explain: "" };

const main = document.getElementById("main");
const nav = document.getElementById("nav");
let open = new AbortController();

// route shows the view that the address names.
function route() {
  const [name, query] = location.hash.replace(/^#\/?/, "").split("?");
  const view = views[name] || overview;
  const current = under[name] ?? (views[name] ? name : "");
  put(nav, menu.map((m, i) => el("a", { href: "#/" + m, "aria-current": m === current ? "page" : null, title: i < 10 ? "key " + ((i + 1) % 10) : null }, views[m].title)),
    key.get() ? el("a", { href: "#/leave", class: "leave" }, "Log out") : null);
  show(view, new URLSearchParams(query));
}

function show(view, parameters) {
  open.abort();
  open = new AbortController();
  document.title = view.title + " – LuneMQ";
  put(main);
  view.open(main, parameters, open.signal);
}

function changed() {
  if (location.hash === "#/leave") {
    key.forget();
    location.replace("/");
    location.reload();
    return;
  }
  route();
  main.focus({ preventScroll: true });
  scrollTo(0, 0);
}

// typed: digits choose a view, "/" goes to the search. That happens when the key comes up,
// so that it is not typed there; the browser's own search must not open before.
function typed(e) {
  if (e.ctrlKey || e.altKey || e.metaKey || /^(INPUT|TEXTAREA|SELECT)$/.test(e.target.tagName) || document.querySelector("dialog[open]")) return;
  if (e.key === "/") e.preventDefault();
  if (e.type === "keydown") return;
  const view = /^\d$/.test(e.key) ? menu[(Number(e.key) + 9) % 10] : undefined;
  if (view !== undefined) location.hash = "#/" + view;
  if (e.key === "/") document.querySelector("input[type=search]")?.focus();
}

// start finds out whether the commands answer, and with what key.
async function start() {
  if (location.pathname === "/status" && !key.get()) return show(figures);
  try {
    await call(["node", "show"]);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    if (error.kind === "absent") return show(figures);
    if (error.kind === "key") return show(login, { again: start, failed: key.get() !== "" });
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
  watch(document.getElementById("state"), () => show(login, { again: () => location.reload(), failed: true }));
  route();
}

start();
