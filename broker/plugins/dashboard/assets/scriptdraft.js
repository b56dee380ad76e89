// Text that is not deployed yet. It is kept in the browser's local storage, with the version that it is based on.

import { noHash } from "./scriptfile.js";

const prefix = "lunemq-draft:";

export const hasDraft = (name) => localStorage.getItem(prefix + name) !== null;

export class Draft {
  text = "";
  baseText = "";
  baseHash = ""; // "" until a version was loaded
  accepted = []; // hashes of the versions that a deployment may overwrite
  fileName = ""; // typed for a new script
  stored = true; // false if the browser has refused to store it

  // name is "" for a new script.
  constructor(name) {
    this.key = prefix + name;
    try {
      Object.assign(this, JSON.parse(localStorage.getItem(this.key)));
    } catch {
      // A damaged draft is ignored.
    }
  }

  get changed() {
    return this.text !== this.baseText;
  }

  edit(text) {
    this.text = text;
    this.save();
  }

  // reset drops the changes, and starts again from a version. hashes are those that the nodes have now.
  reset(hash, text, hashes) {
    const wasChanged = this.changed;
    Object.assign(this, { text, baseText: text, baseHash: hash, accepted: hashes.filter((h) => h === hash || h === noHash) });
    if (wasChanged) this.save(); // otherwise a stored draft is that of another tab
  }

  // rebase notes that the operator has seen another version, and continues with text.
  rebase(hash, baseText, text, hashes) {
    const accepted = hashes.filter((h) => h === hash || this.accepted.includes(h));
    Object.assign(this, { baseHash: hash, baseText, accepted: [...new Set(accepted)] });
    this.edit(text);
  }

  save() {
    const { text, baseText, baseHash, accepted, fileName } = this;
    try {
      if (this.changed) localStorage.setItem(this.key, JSON.stringify({ text, baseText, baseHash, accepted, fileName }));
      else localStorage.removeItem(this.key);
      this.stored = true;
    } catch {
      this.stored = false;
    }
  }
}
