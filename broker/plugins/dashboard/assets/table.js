// A table that can be filled again and again: rows that stay keep their elements, and with
// them focus and selection.

import { arrange, el, setText } from "./dom.js";

// overflows lets the keyboard scroll a table that is wider than its frame.
const overflows = new ResizeObserver((entries) => {
  for (const { target } of entries) {
    const frame = target.parentNode;
    if (frame.scrollWidth > frame.clientWidth) frame.tabIndex = 0;
    else frame.removeAttribute("tabindex");
  }
});

// Table has columns: {head, text: (row) => string} and, where wanted, link: (row) => address or null,
// title: (row) => string, tone: (row) => "good", "warn", "bad" or "dim", number: true, wide:
// true for those that small screens leave out, or node: (row) => element instead of text. id
// tells rows apart. Columns in which nothing stands are not shown, nor is an empty table.
// style is a class of the whole table.
export class Table {
  rows = new Map();
  body = el("tbody");

  constructor(name, columns, id, style = "") {
    Object.assign(this, { columns, id });
    this.heads = columns.map((c) => el("th", { scope: "col", class: classes(c) }, c.head));
    this.node = el("div", { class: "table " + style, hidden: true },
      el("table", { "aria-label": name }, el("thead", {}, el("tr", {}, this.heads)), this.body));
    overflows.observe(this.node.firstChild);
  }

  show(list) {
    const before = this.rows;
    this.rows = new Map();
    const order = list.map((row) => {
      const name = this.id(row);
      const line = before.get(name) || this.line(row);
      this.rows.set(name, line);
      line.update(row);
      return line.node;
    });
    arrange(this.body, order);
    this.node.hidden = list.length === 0;
    this.columns.forEach((c, i) => {
      const empty = !c.node && list.every((row) => (c.text(row) ?? "") === "");
      this.heads[i].hidden = empty;
      for (const line of order) line.children[i].hidden = empty;
    });
  }

  line(first) {
    const cells = this.columns.map((c) => cell(c, first));
    return { node: el("tr", {}, cells.map((c) => c.node)), update: (row) => cells.forEach((c) => c.update(row)) };
  }
}

const classes = (c) => [c.number && "number", c.wide && "wide", c.grow && "grow"].filter(Boolean).join(" ") || null;

function cell(column, first) {
  if (column.node) return { node: el("td", { class: classes(column) }, column.node(first)), update: () => {} };
  const inner = column.link ? el("a") : el("span");
  const node = el("td", { class: classes(column), "data-head": column.head }, inner);
  return {
    node,
    update(row) {
      setText(inner, String(column.text(row) ?? ""));
      const address = column.link && column.link(row);
      if (address) inner.setAttribute("href", address);
      if (column.title) inner.title = column.title(row) || "";
      inner.className = (column.tone && column.tone(row)) || "";
    },
  };
}
