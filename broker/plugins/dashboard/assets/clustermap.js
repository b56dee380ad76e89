// The picture of a cluster: machines on a ring, the replicas that each one has, and the links between them.

import { el, svg } from "./dom.js";

const box = { width: 196, header: 56, perRow: 6 };
const chip = 28; // pixels from one replica to the next
const longestName = 20; // characters that fit into a box

// clusterMap draws machines: the rows of cluster machines, with their lists as arrays.
export function clusterMap(machines) {
  const rows = Math.max(1, ...machines.map((m) => Math.ceil(replicasOf(m, machines).length / box.perRow)));
  const height = box.header + rows * chip + 8;
  const centres = ring(machines.length, height);
  const [left, right] = extent(centres.map((c) => c.x), box.width);
  const [top, bottom] = extent(centres.map((c) => c.y), height);
  const drawing = svg("svg", { viewBox: `${left} ${top} ${right - left} ${bottom - top}`, role: "img", "aria-label": describe(machines) },
    links(machines, centres), machines.map((m, i) => machine(m, i, machines, centres[i], height)));
  drawing.style.maxWidth = (right - left) / 13 + "rem";
  drawing.style.minWidth = (right - left) * 0.68 + "px"; // a large cluster scrolls, so that its text stays readable
  return drawing;
}

// legend explains the symbols.
export function legend() {
  const entry = (symbol, text) => el("li", {}, svg("svg", { viewBox: "0 0 24 24", "aria-hidden": "true" }, symbol), text);
  const replica = (kind) => svg("g", { class: "replica " + kind }, svg("rect", { x: 3, y: 3, width: 18, height: 18, rx: 4 }));
  const link = (kind) => svg("line", { class: "link " + kind, x1: 0, x2: 24, y1: 12, y2: 12 });
  return el("ul", { class: "legend" }, Object.entries(kinds).map(([kind, text]) => entry(replica(kind), text)),
    entry(link("up"), "link"), entry(link("broken"), "no link"));
}

const kinds = { runs: "node runs here", current: "current replica", missing: "missing or stale replica" };

const extent = (centres, size) => [Math.min(...centres) - size / 2 - 4, Math.max(...centres) + size / 2 + 4];

// ring returns the centres of n boxes, far enough apart for the links between neighbours to be seen.
function ring(n, height) {
  const radius = n < 2 ? 0 : 1 / (2 * Math.sin(Math.PI / n));
  const first = n === 2 ? Math.PI : -Math.PI / 2;
  const [across, down] = n <= 3 ? [box.width + 64, height + 100] : [box.width * 1.5, height * 1.8];
  return Array.from({ length: n }, (_, i) => {
    const angle = first + (2 * Math.PI * i) / n;
    return { x: Math.cos(angle) * radius * across, y: Math.sin(angle) * radius * down };
  });
}

function links(machines, centres) {
  return machines.flatMap((a, i) => machines.slice(0, i).map((b, j) => {
    const up = a.links.includes(b.machine);
    const ends = { x1: centres[i].x, y1: centres[i].y, x2: centres[j].x, y2: centres[j].y };
    return svg("line", { class: "link " + (up ? "up" : "broken"), ...ends },
      svg("title", {}, `${up ? "Link" : "No link"} between ${b.machine} and ${a.machine}`));
  }));
}

// replicasOf returns the replicas that a machine has or should have, with the numbers of their nodes.
function replicasOf(m, machines) {
  const lists = { runs: m.runs, current: m.replicas, missing: m.missing_replicas };
  return machines
    .map(({ machine: node }, i) => ({ node, number: i + 1, kind: Object.keys(lists).find((kind) => lists[kind].includes(node)) }))
    .filter((r) => r.kind);
}

function machine(m, index, machines, centre, height) {
  const place = `translate(${centre.x - box.width / 2} ${centre.y - height / 2})`;
  return svg("g", { class: "machine " + m.state, transform: place }, svg("title", {}, m.machine),
    svg("rect", { width: box.width, height, rx: 8 }),
    svg("text", { class: "label", x: 14, y: 24 }, "Machine " + (index + 1)),
    svg("text", { class: "state", x: box.width - 14, y: 24, "text-anchor": "end" }, m.state === "up" ? "● up" : "▲ down"),
    svg("text", { class: "host", x: 14, y: 44 }, shorten(m.machine)),
    replicasOf(m, machines).map(replica));
}

function replica({ node, number, kind }, i) {
  const place = `translate(${14 + (i % box.perRow) * chip} ${box.header + Math.floor(i / box.perRow) * chip})`;
  return svg("g", { class: "replica " + kind, transform: place }, svg("title", {}, node + ": " + kinds[kind]),
    svg("rect", { width: 23, height: 23, rx: 5 }), svg("text", { x: 11.5, y: 16, "text-anchor": "middle" }, String(number)));
}

// shorten drops the part before "@" of a long name, and then its end.
function shorten(name) {
  const host = name.length > longestName ? name.replace(/^.*@/, "") : name;
  return host.length > longestName ? host.slice(0, longestName - 1) + "…" : host;
}

// describe returns the content of the picture as text.
function describe(machines) {
  const list = (label, names) => names.length > 0 && label + " " + names.join(", ");
  return machines.map((m) => [m.machine + " is " + m.state, list("runs", m.runs), list("has current replicas of", m.replicas),
    list("lacks replicas of", m.missing_replicas), list("has no link to", m.broken_links)].filter(Boolean).join("; ")).join(". ");
}
