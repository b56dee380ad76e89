// The topic explorer: a live tree of topics, and the details of the selected one. The broker samples traffic only while
// this view asks for it.

import { access } from "./api.js";
import { el, put, setText } from "./dom.js";
import { address as viewAddress } from "./listing.js";
import { Section } from "./section.js";
import { topicPanel } from "./topic.js";
import { poll, Tree } from "./topictree.js";

export const title = "Topics";

export function open(place, parameters, signal) {
  const mountpoint = parameters.get("mountpoint") || access.tenant;
  const tree = new Tree(mountpoint, signal, select);
  const section = new Section("Topics", toolbar(mountpoint, find));
  const warnings = el("p", { class: "notice warn sampling", role: "status", hidden: true });
  const hint = el("p", { class: "dim search-hint", role: "status", hidden: true });
  const detail = el("div", { class: "topic-detail" },
    el("p", { class: "card dim" }, "Select a topic to see its value, a chart of a numeric field, and its history."));
  let selection = new AbortController();
  signal.addEventListener("abort", () => selection.abort());
  section.show(warnings, hint, el("div", { class: "explorer" }, tree.node, detail));
  put(place, section.node);
  poll(section, 2, signal, async () => {
    const notes = await tree.refresh();
    setText(warnings, notes.join("\n"));
    warnings.hidden = notes.length === 0;
  });
  if (parameters.get("topic")) goTo(parameters.get("topic"));

  function find(text) {
    hint.hidden = text === "";
    put(hint, "The tree finds topics by their beginning. For wildcards or a part of a name, ",
      el("a", { href: viewAddress("retained", { find: text }) }, "search the retained messages"), ".");
    goTo(text.replace(/\+.*/, ""));
  }

  function goTo(topic) {
    if (topic && !topic.endsWith("/") && !/[#+]/.test(topic)) select(topic);
    return section.once(signal, () => tree.reveal(topic.replace(/#$/, "")));
  }

  function select(topic) {
    selection.abort();
    selection = new AbortController();
    tree.mark(topic);
    put(detail, topicPanel(mountpoint, topic, selection.signal));
    history.replaceState(null, "", address(mountpoint, topic));
    if (detail.getBoundingClientRect().top > innerHeight - 80) detail.scrollIntoView({ block: "center" });
  }
}

function address(mountpoint, topic) {
  const query = new URLSearchParams(Object.entries({ mountpoint, topic }).filter(([, value]) => value));
  return "#/topics" + (query.size > 0 ? "?" + query : "");
}

function toolbar(mountpoint, goTo) {
  const plain = { spellcheck: "false", autocomplete: "off", autocapitalize: "off" };
  const topic = el("input", { type: "search", placeholder: "Topic, or its beginning", "aria-label": "Go to topic", ...plain });
  const space = el("input", { name: "mountpoint", placeholder: "Mountpoint", "aria-label": "Mountpoint", value: mountpoint,
    ...plain });
  const onsubmit = (e) => {
    e.preventDefault();
    if (space.value === mountpoint) goTo(topic.value);
    else location.hash = address(space.value, topic.value);
  };
  return el("form", { class: "topic-search", onsubmit }, topic, space, el("button", { type: "submit" }, "Go"));
}
