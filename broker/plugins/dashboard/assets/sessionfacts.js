// The facts about one session, as cards.

import { explained, toneOf } from "./disconnects.js";
import { el, setText } from "./dom.js";
import { Facts } from "./facts.js";
import { bytes, count, duration, exact, micros, moment, since } from "./format.js";

// fields are the columns of the query for a session.
export const fields = [
  "node, is_online, user, peer_host, peer_port, last_peer_host, listener, protocol, session_started_at, offline_since",
  "keep_alive, last_packet_at, clean_session, session_expiry, session_expires_at",
  "queue_size, waiting_acks, queue_bytes, oldest_message_at, oldest_message_restored, ack_time_us, unacknowledged_since",
  "messages_received, messages_sent, messages_dropped, bytes_received, bytes_sent",
  "will_topic, will_payload, will_qos, will_retain, will_delay, will_due_at",
  "cert_subject, cert_issuer, cert_serial, cert_expires_at, cert_fingerprint, disconnect_reason, disconnected_at",
].join(", ");

export const versions = { 3: "3.1", 4: "3.1.1", 5: "5.0", 131: "3.1 bridge", 132: "3.1.1 bridge" };

const ago = (time) => time && { text: since(time) + " ago", title: exact(time) };
const due = (time) => time && { text: "in " + duration((time - Date.now()) / 1000), title: exact(time) };
const interval = (seconds) => (seconds % 60 ? count(seconds) + " s" : duration(seconds));
const wide = (text) => text && { text, whole: true };
const unknown = { text: "unknown", title: "The client has not connected to this node since the node started." };

function connection(s) {
  const from = s.is_online ? s.session_started_at : s.offline_since;
  return {
    State: { text: (s.is_online ? "connected for " : "offline for ") + since(from), title: exact(from),
      tone: s.is_online ? "good" : "" },
    User: s.user || "none",
    Address: s.peer_host && s.peer_host + ":" + s.peer_port,
    "Last address": !s.is_online && s.last_peer_host,
    Protocol: s.is_online && "MQTT " + versions[s.protocol] + " on " + s.listener,
    "Keep alive": s.keep_alive === null ? unknown : s.keep_alive ? s.keep_alive + " s" : "off",
    "Last packet": ago(s.last_packet_at),
    Session: s.clean_session ? "clean" : "persistent",
    "Session expiry": s.session_expiry < 0 ? "never" : s.session_expiry ? interval(s.session_expiry) : "at disconnect",
    Expires: due(s.session_expires_at),
    Node: s.node,
  };
}

function delivery(s) {
  const restored = "It was queued before the session was restored on this node, by a restart, a failover or a migration.";
  const age = s.oldest_message_restored ? { text: "more than " + since(s.oldest_message_at), title: restored }
    : { text: since(s.oldest_message_at), title: exact(s.oldest_message_at) };
  const stalled = s.unacknowledged_since && Date.now() - s.unacknowledged_since > 5000;
  return {
    Queued: count(s.queue_size) + (s.queue_size === 1 ? " message" : " messages"),
    "Of these in flight": count(s.waiting_acks),
    "Queue size": bytes(s.queue_bytes),
    "Age of the oldest message": age,
    "Time to acknowledge": s.ack_time_us ? micros(s.ack_time_us) : "not measured yet",
    "No acknowledgement for": stalled && { text: since(s.unacknowledged_since), tone: "warn" },
  };
}

function counters(s) {
  return {
    "Messages from the client": count(s.messages_received),
    "Messages to the client": count(s.messages_sent),
    "Bytes from the client": bytes(s.bytes_received),
    "Bytes to the client": bytes(s.bytes_sent),
    "Dropped messages": { text: count(s.messages_dropped), tone: s.messages_dropped > 0 ? "warn" : "" },
  };
}

function will(s) {
  if (s.will_topic === null) return s.is_online ? "The client has no will." : "No will is pending.";
  return {
    Topic: wide(s.will_topic),
    Payload: wide(s.will_payload || "(empty)"),
    Options: "QoS " + s.will_qos + (s.will_retain ? ", retained" : ""),
    Delay: s.will_delay ? count(s.will_delay) + " s" : "none",
    "Will be published": due(s.will_due_at),
  };
}

function certificate(s) {
  if (s.keep_alive === null) return "Unknown until the client connects.";
  if (!s.cert_fingerprint) return "The client presented no certificate.";
  const left = s.cert_expires_at - Date.now();
  return {
    Subject: wide(s.cert_subject),
    Issuer: wide(s.cert_issuer),
    "Valid until": { text: exact(s.cert_expires_at), whole: true, tone: left < 0 ? "bad" : left < 14 * 86400e3 ? "warn" : "" },
    "Serial number": wide(s.cert_serial),
    "SHA-256 fingerprint": wide(s.cert_fingerprint),
  };
}

// lastDisconnect takes the session, which may have ended, and the rows of session history, the newest last.
function lastDisconnect(s, history) {
  let last = history.at(-1);
  if (s?.disconnect_reason && (!last || s.disconnected_at > moment(last.time))) {
    last = { reason: s.disconnect_reason, time: s.disconnected_at };
  }
  if (!last) return "None is known since the node started.";
  return {
    Reason: { text: explained(last.reason), title: last.reason, tone: toneOf(last.reason), whole: true },
    Detail: wide(last.detail),
    When: ago(last.time),
    "Was connected for": last.times && duration(last.connected_seconds),
    From: last.peer_host,
    Disconnects: last.times && count(history.reduce((sum, d) => sum + d.times, 0)),
  };
}

// Card shows facts, or a text that says why there are none.
class Card {
  facts = new Facts();
  text = el("p", { class: "dim" });

  constructor(title) {
    this.node = el("div", { class: "card", role: "group", "aria-label": title }, el("h3", {}, title), this.text, this.facts.node);
  }

  show(content) {
    const isText = typeof content === "string";
    this.node.hidden = !content;
    setText(this.text, isText ? content : "");
    this.facts.show(isText || !content ? {} : content);
  }
}

const cards = {
  Connection: connection, Delivery: delivery, Counters: counters,
  "Last disconnect": lastDisconnect, Will: will, Certificate: certificate,
};

export class SessionFacts {
  cards = Object.entries(cards).map(([title, describe]) => ({ card: new Card(title), describe }));
  node = el("div", { class: "session-cards" }, this.cards.map((c) => c.card.node));

  // show takes the row of the session, undefined if there is none, and those of session history.
  show(s, history) {
    for (const { card, describe } of this.cards) {
      const known = s || (describe === lastDisconnect && history.length > 0);
      card.show(known && describe(s, history));
    }
  }
}
