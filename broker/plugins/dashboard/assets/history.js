// What counters and gauges of all nodes were, and what follows from that for a stretch of
// time: rates, sums, durations.

const keep = 12 * 3600 * 1000; // milliseconds

// History holds samples: for each node a list of {at, values}, oldest first.
export class History {
  nodes = new Map();

  add(node, at, values) {
    if (!this.nodes.has(node)) this.nodes.set(node, []);
    const list = this.nodes.get(node);
    list.push({ at, values });
    if (list[0].at < at - keep * 1.1) list.splice(0, list.findIndex((s) => s.at >= at - keep));
  }

  // precede adds samples that are older than those that are there.
  precede(node, samples) {
    const list = this.nodes.get(node) || [];
    const first = list.length > 0 ? list[0].at : Infinity;
    this.nodes.set(node, [...samples.filter((s) => s.at < first), ...list]);
  }

  // begin is where a chart of so much time begins: no earlier than there is something to see,
  // and a minute ago at the latest.
  begin(now, span) {
    const first = Math.min(now, ...[...this.nodes.values()].filter((list) => list.length > 0).map((list) => list[0].at));
    return now - Math.min(span, Math.max(60000, now - first));
  }

  // slots cuts the time from one moment to another into parts, and returns a Slot for each
  // of those for which a node's figures are known. only names a node, "" = all.
  slots(from, to, parts, only = "") {
    const step = (to - from) / parts;
    const first = Math.floor(from / step); // the same borders at each call
    const lists = [...this.nodes].filter(([node]) => !only || node === only).map(([, list]) => list);
    const slots = Array.from({ length: parts + 2 }, (_, i) => new Slot((first + i + 1) * step));
    for (const slot of slots) {
      slot.pairs = lists.map((list) => lastKnown(list, Math.min(slot.at, to), step)).filter((pair) => pair);
    }
    return slots.filter((s) => s.at < to + step && s.pairs.length > 0);
  }
}

// lastKnown returns the last sample at a moment and one before it from which rates follow, null if the
// node was not heard then. Nodes answer at different moments: each counts with its last figures.
function lastKnown(list, at, step) {
  const longest = Math.max(3 * step, 15000); // without an answer
  const last = behind(list, at + 1) - 1;
  if (last < 1 || at - list[last].at > longest) return null;
  const before = Math.max(0, behind(list, list[last].at - Math.max(step, shortest) + 1) - 1);
  return list[last].at - list[before].at > longest + step ? null : [list[before], list[last]];
}

// shortest is the time in milliseconds from which a rate is not an accident of when a node has answered.
const shortest = 1500;

// behind finds the first sample behind a moment.
function behind(list, at) {
  let low = 0;
  for (let high = list.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (list[middle].at < at) low = middle + 1;
    else high = middle;
  }
  return low;
}

// elapsed is the time between two samples in milliseconds. A node's figures may be a second old when it
// answers, so its own clock counts, unless it was started in between.
function elapsed(a, b) {
  const own = b.values.system_wallclock - a.values.system_wallclock;
  return own > 0 ? own : b.at - a.at;
}

// Slot is a stretch of time: for each node the samples at its beginning and its end.
class Slot {
  pairs = [];

  constructor(at) {
    this.at = at;
  }

  // growth is how much a counter has grown, on all nodes together. One that is smaller than
  // before has begun anew.
  growth(name) {
    let sum = 0;
    for (const [a, b] of this.pairs) {
      const now = b.values[name] || 0;
      const before = a.values[name] || 0;
      sum += now >= before ? now - before : now;
    }
    return sum;
  }

  // rate is that per second.
  rate(name) {
    let sum = 0;
    for (const pair of this.pairs) {
      const one = new Slot(this.at);
      one.pairs.push(pair);
      sum += one.growth(name) / (elapsed(...pair) / 1000);
    }
    return sum;
  }

  gauge(name) {
    return this.pairs.reduce((sum, [, b]) => sum + (b.values[name] || 0), 0);
  }

  // mean is the mean of the durations that a histogram has counted, in microseconds; null
  // if there were none.
  mean(name) {
    const n = this.growth(name + "_count");
    return n > 0 ? this.growth(name + "_sum") / n : null;
  }

  // p99 is the highest 99th percentile of the nodes over the minute before, in microseconds; null if nothing was timed.
  p99(name) {
    const worst = Math.max(0, ...this.pairs.map(([, b]) => b.values[name + "_p99"] || 0));
    return worst > 0 || this.growth(name + "_count") > 0 ? worst : null;
  }
}
