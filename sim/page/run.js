// Reads the run that `sim/src/look/page.rs` wrote into the page, and answers questions about it. It draws nothing.
// Times are simulated microseconds. An event's number is the same as in `--trace`, `why` and `--until`.
import { clean, spansOf } from './timeline.js';

const data = JSON.parse(document.getElementById('run').textContent);
export const { seed, hash, plan, first, end } = data;

export const lanes = data.lanes.map(([group, name, broker]) => ({ group, name, broker, bands: [] }));
export const logs = new Map(data.logs.map(([id, name]) => [id, { id, name, group: 'partition', leaders: [], gaps: [], marks: [] }]));
export const events = data.events.map(([at, lane, side, kind, text, causes, logs], place) =>
  ({ number: first + place, at, lane: lanes[lane], side, kind: data.kinds[kind], text: data.texts[text], causes, logs }));
export const event = (number) => events[number - first];
export const broken = events.at(-1)?.kind === 'broken' ? events.at(-1) : null;
export const brokers = lanes.filter((lane) => lane.group === 'broker');

export const bands = data.bands.map(([lane, side, label, text, event, from, to, endedBy]) => ({ lane: lanes[lane], side, label, text, event, from, to, endedBy }));
for (const band of bands) band.lane.bands.push(band);

const changes = data.changes.map(([event, at, broker, log, role, term, leader, start, end, durable, watermark, commit, voters]) =>
  ({ event, at, broker, log, role, term, leader, start, end, durable, watermark, commit, voters }));

// The events of the console's timeline, with its own times in milliseconds.
export const reported = data.timeline.split('\n').slice(1, -1).flatMap((line) => clean(JSON.parse(line)));
export const reportedSpans = spansOf(reported);

// Each log gets its leaders, the times without one, and the steps of its high watermark.
// A leader is stale from the moment at which a later term has a leader.
for (const log of logs.values()) Object.assign(log, { leading: new Map(), open: new Set(), term: 0 });
for (const { event, at, broker, log: id, role, term, watermark, commit } of changes) {
  const log = logs.get(id);
  if (!log) continue;
  log.open[role ? 'add' : 'delete'](broker);
  const led = log.leading.get(broker);
  if (led && (role !== 'leader' || term !== led.term)) {
    led.to = at;
    log.leading.delete(broker);
  }
  if (role === 'leader' && !log.leading.has(broker)) {
    for (const old of log.leading.values()) if (old.term < term) old.stale = Math.min(old.stale, at);
    const leader = { event, broker, term, from: at, to: end, stale: term < log.term ? at : Infinity };
    log.leaders.push(leader);
    log.leading.set(broker, leader);
    log.term = Math.max(log.term, term);
  }
  // The controller's log has no offsets.
  const value = id === 0 ? commit : watermark;
  if (role && value > (log.marks.at(-1)?.value ?? -1)) log.marks.push({ event, at, value });
}
for (const log of logs.values()) {
  let from = log.marks[0]?.at ?? end;
  for (const leader of log.leaders.filter((one) => one.stale > one.from)) {
    if (leader.from > from) log.gaps.push({ from, to: leader.from });
    from = Math.min(leader.to, leader.stale);
  }
  // A log without any open replica is deleted, unless its brokers are down.
  const isDown = bands.some((band) => band.label === 'down' && band.to > end);
  if (from < end && (log.open.size || isDown)) log.gaps.push({ from, to: end });
}

// The place of the first item of a list, sorted by time, that is not before `at`.
export function placeOf(list, at) {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (list[middle].at < at) low = middle + 1;
    else high = middle;
  }
  return low;
}

// The closest cause of an event, its closest cause, and so on.
export function chainOf(start, lengthMax) {
  const chain = [];
  for (let e = event(start.causes[0]); e && chain.length < lengthMax; e = event(e.causes[0])) chain.push(e);
  return chain;
}

export const effectsOf = (cause) => events.filter((e) => e.causes.includes(cause.number));
export const faultsAt = (e) => bands.filter((band) => band.event <= e.number && (e.at < band.to || e.number < band.endedBy));

// All open replicas just after an event.
export function replicasAt(e) {
  const latest = new Map();
  for (const change of changes) {
    if (change.event > e.number) break;
    latest.set(change.log + '/' + change.broker, change);
  }
  return [...latest.values()].filter((one) => one.role).sort((a, b) => a.log - b.log || a.broker - b.broker);
}

// A test for texts. `t0-1@17` finds the texts about that offset. Otherwise a text must contain the words, and case does not matter.
export function matcher(query) {
  const [, partition, offset] = query.match(/^(\S+-\d+)@(\d+)$/) ?? [];
  const hasOffset = (part) => {
    const [, from, to] = part.match(/(?<!from )offsets? (\d+)(?:-(\d+))?/) ?? [];
    return +from <= +offset && +offset <= +(to ?? from) && part.split(/[\s,():]+/).includes(partition);
  };
  // A number belongs to the word before it, so that "broker 2" does not find "broker 1 … term 2".
  const words = query.toLowerCase().split(/\s+(?!\d+\b)/);
  const test = partition ? (text) => text.split(';').some(hasOffset) : (text) => words.every((word) => text.toLowerCase().includes(word));
  const found = new Set(data.texts.filter(test));
  return (e) => found.has(e.text);
}

export const moment = (us) => (us / 1e6).toFixed(6) + ' s';
export const lapse = (us) => (us < 1e3 ? us + ' µs' : us < 1e6 ? +(us / 1e3).toPrecision(3) + ' ms' : +(us / 1e6).toPrecision(3) + ' s');
