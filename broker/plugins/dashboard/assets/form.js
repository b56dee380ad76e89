// Forms and dialogs. When an action fails, they show the server's reason and keep what was typed.

import { el, setText } from "./dom.js";

let hints = 0; // for unique ids

// field returns a labelled control whose value is submitted under name. Options:
//   type     "text" (the default), another type of input, "checkbox" or "textarea"
//   choices  {value: text} for a select element
//   hint     a line of help below the control
// All other options, such as value, checked, required and placeholder, are passed to the control.
export function field(name, label, { type = "text", choices, hint, ...props } = {}) {
  const id = hint && "hint-" + ++hints;
  const input = control(type, choices, { name, "aria-describedby": id, ...props });
  const parts = type === "checkbox" ? [input, label] : [el("span", {}, label), input];
  return el("div", { class: "field " + type }, el("label", {}, parts), hint && el("p", { id, class: "hint" }, hint));
}

function control(type, choices, props) {
  if (choices) {
    const select = el("select", props, Object.entries(choices).map(([value, text]) => el("option", { value }, text)));
    if (props.value !== undefined) select.value = props.value;
    return select;
  }
  const plain = { spellcheck: "false", autocapitalize: "off", autocomplete: type === "password" ? "new-password" : "off" };
  return type === "textarea" ? el("textarea", { rows: 4, ...plain, ...props }) : el("input", { type, ...plain, ...props });
}

// valuesOf returns the named controls of a form as {name: text}, with true or false for check boxes.
export function valuesOf(node) {
  const named = [...node.elements].filter((c) => c.name && (c.type !== "radio" || c.checked));
  return Object.fromEntries(named.map((c) => [c.name, c.type === "checkbox" ? c.checked : c.value]));
}

// form returns a form with content and a submit button. Submitting it calls run(values), once at a time. If run
// throws, the form shows the message. Options: danger colours the button; buttons are placed before it.
export function form(content, button, run, { danger = false, buttons = [] } = {}) {
  const problem = el("p", { class: "notice bad problem", role: "alert", hidden: true });
  const submit = el("button", { class: danger ? "first danger" : "first", type: "submit" }, button);
  const node = el("form", { class: "form", onsubmit }, content, problem, el("div", { class: "buttons" }, buttons, submit));
  return node;

  async function onsubmit(e) {
    e.preventDefault();
    if (submit.ariaDisabled) return;
    submit.ariaDisabled = "true"; // a disabled button would lose the focus
    problem.hidden = true;
    try {
      await run(valuesOf(node));
    } catch (error) {
      setText(problem, error.message);
      problem.hidden = false;
    }
    submit.ariaDisabled = null;
  }
}

// formDialog shows a form in a modal dialog, which closes when run(values) has succeeded. It resolves to the result
// of run (true if there is none), or to undefined if the operator cancels. Options: danger as for form; wide.
export function formDialog(title, content, button, run, { danger = false, wide = false } = {}) {
  return new Promise((resolve) => {
    let result;
    const submit = async (values) => {
      result = (await run(values)) ?? true;
      dialog.close();
    };
    const cancel = el("button", { type: "button", onclick: () => dialog.close() }, "Cancel");
    const node = form([el("h2", {}, title), content], button, submit, { danger, buttons: [cancel] });
    const dialog = openDialog(title, node, wide, () => resolve(result));
    (node.querySelector("input:enabled, select:enabled, textarea:enabled") || node.querySelector("[type=submit]")).focus();
  });
}

// infoDialog shows content in a modal dialog with a Close button, and resolves when it is closed.
export function infoDialog(title, content, { wide = false } = {}) {
  return new Promise((resolve) => {
    const buttons = el("div", { class: "buttons" }, el("button", { type: "button", onclick: () => dialog.close() }, "Close"));
    const dialog = openDialog(title, el("div", { class: "form" }, el("h2", {}, title), content, buttons), wide, resolve);
  });
}

function openDialog(title, content, wide, closed) {
  const dialog = el("dialog", { "aria-label": title, class: wide ? "large" : null }, content);
  dialog.addEventListener("close", () => {
    dialog.remove();
    closed();
  });
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}
