// Bans of client IDs, users, networks and certificates.

import { accessTabs } from "./access.js";
import { rows } from "./api.js";
import { ask } from "./ask.js";
import { el, put } from "./dom.js";
import { field, formDialog } from "./form.js";
import { exact, moment, since } from "./format.js";
import { args, changeColumn, Listing, mainButton, rowButton } from "./listing.js";
import { search } from "./search.js";

export const title = "Bans";

const most = 100;
const kinds = { "client-id": "Client ID", username: "User name", network: "Address or network",
  certificate: "Certificate (SHA-256)" };
const sources = { command: "operator", script: "script", flapping: "flapping detection" };

export function open(place, parameters, signal) {
  const find = search(parameters, "find", "Search by value or reason", () => list.turn());
  const list = new Listing("Bans", [
    { head: "Banned", text: (b) => b.value, grow: true },
    { head: "Kind", text: (b) => kinds[b.kind] },
    { head: "Mountpoint", text: (b) => (b.mountpoint === "off" ? "default" : b.mountpoint) },
    { head: "Ends", text: (b) => exact(b.until) || "when lifted" },
    { head: "Reason", text: (b) => b.reason, grow: true },
    { head: "Added", text: (b) => since(b.since) + " ago", title: (b) => exact(b.since), wide: true },
    { head: "By", text: (b) => (sources[b.source] || b.source) + (b.node ? " on " + b.node : ""), wide: true },
    changeColumn((b) => [b.source !== "flapping" && rowButton("Edit", b.value, () => edit(b)),
      rowButton("Lift", b.value, () => lift(b))]),
  ], [find, mainButton("Add ban", add)]);
  put(place, accessTabs("access/bans", parameters), list.node);
  list.start(signal, async (signal) => {
    const found = await rows(["ban", "show", "--all", "--limit=" + most, ...args({ "--search": find.value.trim() })], signal);
    const notes = found.note.split("\n").filter((line) => !line.includes("more bans;"));
    const more = found.note.includes("more bans;") && "Showing the newest bans. Search to see others.";
    const empty = found.length === 0 && (find.value ? "No ban matches." : "Nobody is banned.");
    return { rows: distinct(found), note: [empty, more, ...notes] };
  });

  function add() {
    formDialog("Add ban", [
      el("p", { class: "text" }, "Matching clients are disconnected on all nodes, and refused until the ban ends."),
      el("div", { class: "row" }, field("kind", "Kind", { choices: kinds }), field("value", "Value", { required: true })),
      el("div", { class: "row" },
        field("duration", "Duration", { placeholder: "until lifted", hint: "Such as 10min, 12h or 7d." }),
        field("mountpoint", "Mountpoint", { placeholder: "all", hint: "off is the default mountpoint." })),
      field("reason", "Reason", { hint: "For operators. Clients do not see it." }),
    ], "Ban", (v) => list.change(["ban", "add", ...target(v), ...args({ duration: v.duration.trim(), reason: v.reason })],
      `Banned ${v.value}.`),
    { danger: true });
  }

  function edit(b) {
    const hint = "From now on, such as 10min, 12h, 7d or never. Empty: the end stays as it is.";
    formDialog("Edit the ban of " + b.value,
      [field("duration", "Duration", { hint }), field("reason", "Reason", { value: b.reason })], "Save", (v) => {
      const end = v.duration.trim() ? { duration: v.duration.trim() } : { until: moment(b.until)?.toISOString() };
      return list.change(["ban", "add", ...target(b), ...args({ ...end, reason: v.reason })], `Changed the ban of ${b.value}.`);
    });
  }

  function lift(b) {
    ask("Lift the ban?", `${kinds[b.kind]}: ${b.value}\nMatching clients can connect again.`, "Lift ban",
      () => list.change(["ban", "delete", ...target(b)], `Lifted the ban of ${b.value}.`));
  }
}

const target = (b) => [b.kind + "=" + b.value, ...args({ mountpoint: b.mountpoint })];

// distinct lists once the bans that all nodes have, newest first. Automatic bans keep their node.
function distinct(bans) {
  const all = bans.map((b) => (b.source === "flapping" ? b : { ...b, node: undefined }));
  return [...new Map(all.map((b) => [JSON.stringify(b), b])).values()].sort((a, b) => moment(b.since) - moment(a.since));
}
