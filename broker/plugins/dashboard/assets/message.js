// A message as people read it: JSON indented, bytes in hexadecimal.

import { el } from "./dom.js";
import { bytes, clock } from "./format.js";

// shown returns the list item for a line of the command subscribe.
export function shown(m) {
  const about = [clock(new Date()), "QoS " + m.qos, m.retain && "retained", m.content_type, m.response_topic && "response to " + m.response_topic, ...(m.user_properties || []),
    m.bytes && "the first part of " + bytes(m.bytes)];
  const payload = m.payload === undefined ? m.payload_hex.replace(/..(?=.)/g, "$& ") : indented(m.payload);
  return el("li", {}, el("b", {}, m.topic), " ", el("span", { class: "dim" }, about.filter(Boolean).join(", ")), el("pre", {}, payload));
}

const longest = 65536; // characters that are indented
const deepest = 10; // levels that are

// indented adds line breaks to JSON and leaves all else as it is: numbers keep their digits.
export function indented(text) {
  try {
    if (text.length > longest || typeof JSON.parse(text) !== "object") return text;
  } catch {
    return text;
  }
  let depth = 0;
  const line = () => "\n" + "  ".repeat(Math.min(depth, deepest));
  return text.replace(/"(?:[^"\\]|\\.)*"|\s+|[{[]\s*[}\]]|[{}[\],:]/g, (token) => {
    if (token[0] === '"') return token;
    if (/^\s/.test(token)) return "";
    if (token.length > 1) return token[0] + token.at(-1);
    if (token === "{" || token === "[") return depth++, token + line();
    if (token === "}" || token === "]") return depth--, line() + token;
    return token === "," ? token + line() : token + " ";
  });
}
