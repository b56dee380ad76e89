// Confirmation of an action.

import { el } from "./dom.js";
import { formDialog } from "./form.js";

// ask describes an action, and calls run when the operator confirms it. The dialog stays open until run has succeeded,
// and shows why it failed. ask resolves to the result of run, or to undefined if the operator cancels. Option: danger,
// false for an action that destroys nothing.
export function ask(title, text, button, run, { danger = true } = {}) {
  return formDialog(title, el("p", { class: "text" }, text), button, () => run(), { danger });
}
