// Elements are made here and nowhere else. Whatever is text becomes a text node: what a
// client calls itself can be no markup.

const svgSpace = "http://www.w3.org/2000/svg";

// el makes an element. Of props, those that begin with "on" are listeners, those that are
// functions or objects are set as properties, null and false are left out, all others are
// attributes. Children are texts, elements, lists of these, or null.
export function el(name, props, ...children) {
  return fill(document.createElement(name), props, children);
}

// svg is el for drawings.
export function svg(name, props, ...children) {
  return fill(document.createElementNS(svgSpace, name), props, children);
}

function fill(node, props, children) {
  for (const [key, value] of Object.entries(props || {})) {
    if (value === null || value === undefined || value === false) continue;
    if (key.startsWith("on")) node.addEventListener(key.slice(2), value);
    else if (key === "value") node.value = value;
    else node.setAttribute(key, value === true ? "" : value);
  }
  node.append(...parts(children));
  return node;
}

function parts(children) {
  return children.flat(Infinity).filter((c) => c !== null && c !== undefined && c !== false);
}

// put replaces what an element holds.
export function put(node, ...children) {
  node.replaceChildren(...parts(children));
  return node;
}

// arrange makes nodes the children of parent. It leaves those in place that are in order already, so that they keep focus
// and selection.
export function arrange(parent, nodes) {
  const wanted = new Set(nodes);
  for (const child of [...parent.childNodes]) if (!wanted.has(child)) child.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

// setText changes a text only if it is another one, so that a selection stays.
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}
