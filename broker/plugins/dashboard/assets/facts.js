// A list of named facts that can be updated without losing a selection in it.

import { el, put, setText } from "./dom.js";

export class Facts {
  node = el("dl", { class: "facts" });
  items = new Map();

  // show takes {name: text}, or {name: {text, title, tone, whole}} where whole takes a whole row. Facts without a
  // value are left out.
  show(facts) {
    const nodes = Object.entries(facts).filter(([, fact]) => fact || fact === 0).map(([name, fact]) => {
      const { text, title = "", tone = "", whole = false } = typeof fact === "object" ? fact : { text: fact };
      if (!this.items.has(name)) this.items.set(name, el("div", { "data-fact": name }, el("dt", {}, name), el("dd")));
      const item = this.items.get(name);
      item.classList.toggle("whole", whole);
      Object.assign(item.lastChild, { title: title || "", className: tone });
      setText(item.lastChild, String(text));
      return item;
    });
    if (nodes.length !== this.node.children.length || nodes.some((n, i) => n !== this.node.children[i])) put(this.node, nodes);
  }
}
