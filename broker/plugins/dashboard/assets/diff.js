// Comparison and three-way merge of texts, line by line.

import { el } from "./dom.js";

const maxCells = 9e6; // of the comparison table; beyond it, all lines between the first and the last change count as replaced
const context = 3; // unchanged lines shown around a change

const linesOf = (text) => (text === "" ? [] : text.replace(/\n$/, "").split("\n"));

// hunks returns the changes that turn the lines a into b: each replaces a[from] to a[to - 1] by its lines.
function hunks(a, b) {
  let start = 0;
  let tail = 0;
  while (start < a.length && a[start] === b[start]) start++;
  while (tail < Math.min(a.length, b.length) - start && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const x = a.slice(start, a.length - tail);
  const y = b.slice(start, b.length - tail);
  const list = [];
  let [i, j] = [0, 0];
  for (const [nextI, nextJ] of [...commonLines(x, y), [x.length, y.length]]) {
    if (nextI > i || nextJ > j) list.push({ from: start + i, to: start + nextI, lines: y.slice(j, nextJ) });
    [i, j] = [nextI + 1, nextJ + 1];
  }
  return list;
}

// commonLines returns the index pairs of a longest common subsequence.
function commonLines(x, y) {
  if (x.length * y.length > maxCells) return [];
  const longest = Array.from({ length: x.length + 1 }, () => new Uint16Array(y.length + 1));
  for (let i = x.length - 1; i >= 0; i--) {
    for (let j = y.length - 1; j >= 0; j--) {
      longest[i][j] = x[i] === y[j] ? longest[i + 1][j + 1] + 1 : Math.max(longest[i + 1][j], longest[i][j + 1]);
    }
  }
  const pairs = [];
  for (let i = 0, j = 0; i < x.length && j < y.length; ) {
    if (x[i] === y[j]) pairs.push([i++, j++]);
    else if (longest[i + 1][j] >= longest[i][j + 1]) i++;
    else j++;
  }
  return pairs;
}

// patched returns base[from] to base[to - 1] with the changes applied.
function patched(base, from, to, changes) {
  const parts = [];
  for (const change of changes) {
    parts.push(base.slice(from, change.from), change.lines);
    from = change.to;
  }
  return [...parts, base.slice(from, to)].flat();
}

// merge applies the changes of two texts to their common base. Where they touch the same or adjacent lines, the result
// has both variants between conflict markers, as in Git. It returns {text, conflicts}, their number.
export function merge(baseText, mine, theirs) {
  const base = linesOf(baseText);
  const changes = [mine, theirs].flatMap((text, side) => hunks(base, linesOf(text)).map((h) => ({ ...h, side })));
  const groups = [];
  for (const change of changes.sort((a, b) => a.from - b.from)) {
    if (groups.length === 0 || change.from > groups.at(-1).to) groups.push({ from: change.from, to: change.to, sides: [[], []] });
    groups.at(-1).to = Math.max(groups.at(-1).to, change.to);
    groups.at(-1).sides[change.side].push(change);
  }
  let conflicts = 0;
  for (const group of groups) {
    const [own, other] = group.sides.map((side) => patched(base, group.from, group.to, side));
    if (group.sides[0].length === 0) group.lines = other;
    else if (group.sides[1].length === 0 || own.join("\n") === other.join("\n")) group.lines = own;
    else {
      group.lines = ["<<<<<<< your draft", own, "=======", other, ">>>>>>> deployed version"].flat();
      conflicts++;
    }
  }
  return { text: patched(base, 0, base.length, groups).map((line) => line + "\n").join(""), conflicts };
}

// diffView returns an element that shows the changes between two texts.
export function diffView(before, after) {
  const a = linesOf(before);
  const changes = hunks(a, linesOf(after));
  if (changes.length === 0) return el("p", { class: "hint" }, "The lines are the same.");
  const rows = [];
  let at = 0; // in a
  let [added, removed] = [0, 0];
  const row = (tag, old, now, sign, text) => rows.push(el(tag, {},
    [old, now].map((n) => el("span", { class: "at" }, String(n))), el("span", {}, sign), el("span", {}, text)));
  const unchanged = (to) => {
    for (; at < to; at++) row("div", at + 1, at + 1 + added - removed, "", a[at]);
  };
  changes.forEach((change, i) => {
    if (change.from - context > at) {
      rows.push(el("div", { class: "gap" }, "⋯"));
      at = change.from - context;
    }
    unchanged(change.from);
    for (; at < change.to; at++, removed++) row("del", at + 1, "", "−", a[at]);
    for (const line of change.lines) row("ins", "", at + ++added - removed, "+", line);
    unchanged(Math.min(at + context, changes[i + 1]?.from ?? a.length));
  });
  const view = el("div", { class: "diff", role: "group", "aria-label": "Changes", tabindex: 0 });
  for (const line of rows) view.append(line);
  return el("div", {}, el("p", { class: "hint" }, `Lines: ${added} added, ${removed} removed`), view);
}
