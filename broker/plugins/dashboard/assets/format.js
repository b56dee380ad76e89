// How numbers, sizes and times are written: the same everywhere, with their units.

const grouped = new Intl.NumberFormat("en");

// count writes a whole number in full.
export const count = (n) => (isNumber(n) ? grouped.format(n) : "–");

function isNumber(n) {
  return typeof n === "number" && Number.isFinite(n);
}

// short writes a number with three digits that count.
function short(n) {
  if (n === 0) return "0";
  if (n < 0) return "-" + short(-n);
  if (n < 0.01) return "< 0.01";
  if (n < 10) return String(Number(n.toFixed(2)));
  return n < 100 ? String(Number(n.toFixed(1))) : String(Math.round(n));
}

function scaled(n, step, units) {
  if (!isNumber(n)) return "–";
  let i = 0;
  for (; Math.abs(n) >= step * 0.9995 && i < units.length - 1; i++) n /= step;
  return short(n) + (units[i] ? " " + units[i] : "");
}

export const amount = (n) => scaled(n, 1000, ["", "k", "M", "G"]);
export const perSecond = (n) => (isNumber(n) ? amount(n) + "/s" : "–");
export const bytes = (n) => scaled(n, 1000, ["B", "kB", "MB", "GB", "TB"]);
export const bytesPerSecond = (n) => (isNumber(n) ? bytes(n) + "/s" : "–");
export const percent = (n) => (isNumber(n) ? short(n) + " %" : "–");

// micros writes a duration that is given in microseconds.
export const micros = (n) => (n === Infinity ? "> 1 s" : scaled(n, 1000, ["µs", "ms", "s"]));

const two = (n) => String(n).padStart(2, "0");

// clock writes a moment, in the time of whoever looks.
export function clock(date, seconds = true) {
  return two(date.getHours()) + ":" + two(date.getMinutes()) + (seconds ? ":" + two(date.getSeconds()) : "");
}

const day = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });

// dayAndTime writes a time that a command has returned, without the year.
export const dayAndTime = (value) => day.format(moment(value)) + ", " + clock(moment(value));

// moment reads what commands answer: milliseconds since 1970, which are seconds
// from a node of an earlier version, or a time in UTC; null if it is none.
export function moment(value) {
  if (typeof value === "number") return value > 0 ? new Date(value < 1e11 ? value * 1000 : value) : null;
  if (!value) return null;
  const date = new Date(/Z$|[+-]\d\d:\d\d$/.test(value) ? value : value + "Z");
  return Number.isNaN(date.getTime()) ? null : date;
}

// since writes how long ago a moment was.
export function since(value) {
  const date = moment(value);
  return date ? duration((Date.now() - date) / 1000) : "–";
}

// duration writes a number of seconds.
export function duration(seconds) {
  const s = Math.max(0, Math.round(seconds));
  if (s < 60) return s + " s";
  if (s < 3600) return Math.floor(s / 60) + " min";
  if (s < 86400) return Math.floor(s / 3600) + " h " + two(Math.floor((s % 3600) / 60)) + " min";
  return Math.floor(s / 86400) + " d " + Math.floor((s % 86400) / 3600) + " h";
}

// exact writes a moment in full, for titles.
export function exact(value) {
  const date = moment(value);
  return date ? date.toISOString().replace("T", " ").replace(/\.\d+Z/, " UTC") : null;
}
