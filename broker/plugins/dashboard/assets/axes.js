// The scales of charts: round values, and round times of the viewer's time zone.

import { clock } from "./format.js";

const minute = 60, hour = 3600, day = 86400;
const steps = [1, 2, 5, 10, 15, 30, minute, 2 * minute, 5 * minute, 10 * minute, 15 * minute, 30 * minute,
  hour, 2 * hour, 3 * hour, 6 * hour, 12 * hour, day, 2 * day, 7 * day, 30 * day, 365 * day];
const dates = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });

// timeTicks returns [{at, label}] between two times in milliseconds: as many as fit on an axis that is room characters
// wide. Labels have seconds if the ticks are less than a minute apart, and midnight has the date.
export function timeTicks(from, to, room) {
  const seconds = (to - from) / 1000;
  const step = steps.find((s) => (seconds / s) * (s < minute ? 11 : 8) <= room) ?? steps.at(-1);
  const zone = new Date(to).getTimezoneOffset() * 60000;
  const ticks = [];
  for (let at = Math.ceil((from - zone) / step / 1000) * step * 1000 + zone; at <= to; at += step * 1000) {
    const date = new Date(at);
    const midnight = step >= day || (step >= hour && date.getHours() === 0);
    ticks.push({ at, label: midnight ? dates.format(date) : clock(date, step < minute) });
  }
  return ticks;
}

// valueTicks returns two to five round values, ascending, that enclose all the given ones, and zero unless fit is set.
export function valueTicks(values, fit) {
  const start = fit ? (values[0] ?? 0) : 0;
  const low = values.reduce((a, b) => Math.min(a, b), start);
  const high = values.reduce((a, b) => Math.max(a, b), start);
  if (high - low <= Math.abs(high) * 1e-10) return low === 0 ? [0, 1] : valueTicks([0, low], false);
  const least = (high - low) / 3;
  const power = 10 ** Math.floor(Math.log10(least));
  const round = [1, 2, 5, 10].find((f) => f * power >= least) * power;
  const step = values.every(Number.isInteger) ? Math.max(1, round) : round;
  const first = Math.floor(low / step);
  return Array.from({ length: Math.ceil(high / step) - first + 1 }, (_, i) => Number(((first + i) * step).toPrecision(12)));
}
