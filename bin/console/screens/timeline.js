// The timeline: a lane for each broker, plots with the same cursor, and a table of the same events. It also opens a simulator's file.
// The simulator's page (sim/page) uses the named exports.
import { url, usePoll } from '../api.js';
import { html, me, bytes, clock, colour, count, duration, plural, setQuery, timeMs, useEffect, useLayoutEffect, useMemo, useRef, useState, useTheme,
  Badge, Dialog, Empty, Field, Opener, Page, Plot, Problem, Section, Table } from '../ui.js';

const FILE_BYTES_MAX = 32 << 20, EVENTS_MAX = 20000, LANES_MAX = 32, ROWS_MAX = 200, BEFORE_MS = 2000, MARGIN_MS = 9e5;
// Pixels. The lanes begin and end where the plots do.
const LEFT = 64, RIGHT = 4, LANE = 46, AXIS = 22;
const LASTS = [[6e4, 'Last minute'], [9e5, 'Last 15 minutes'], [36e5, 'Last hour'], [864e5, 'Last day'], [2592e6, 'Last 30 days']];
const SORTS = [
  ['', 'All events', () => true],
  ['problems', 'Warnings and errors', (e) => e.level !== 'info'],
  ['leaders', 'Leaders', (e) => /^leader/.test(e.kind)],
  ['brokers', 'Brokers and controller', (e) => /^(broker|peer|controller|fault)/.test(e.kind)],
  ['replicas', 'Replicas', (e) => /^(isr|replica)/.test(e.of || e.kind)],
  ['disks', 'Disks', (e) => /^(disk|folder|damage|scrub)/.test(e.kind)],
  ['changes', 'Changes by clients', (e) => e.who || e.of],
];
const PLOTS = [
  ['Throughput', (n) => (n == null ? '–' : bytes(n) + '/s'), { bytes_in: 'in', bytes_out: 'out' }],
  ['Latency, p99', duration, { produce_p99_ms: 'produce', fsync_p99_ms: 'fsync' }],
  ['Partitions', count, { under_replicated: 'under-replicated', without_leader: 'without a leader' }],
];
const LEVELS = { error: ['bad', 'Error'], warn: ['warn', 'Warning'], info: ['', 'Info'] };

// ---- events ----

const text = (value) => (typeof value === 'string' ? value.slice(0, 2000) : '');
const number = (value) => (Number.isFinite(value) && Math.abs(value) < 8e15 ? value : null);
const isElection = (e) => /^leaders?_changed$/.test(e.kind);

// A file can hold anything, so each field gets its type here.
export function clean(raw) {
  const f = raw?.fields ?? {}, broker = number(raw?.broker), time = number(raw?.time);
  if (time == null) return [];
  const kind = text(raw.kind), controller = number(f.controller);
  const more = [controller != null && `broker ${controller}`, text(f.address) && `from ${text(f.address)}`,
    number(f.bytes_per_second) != null && `${duration(number(f.took_ms))} at ${bytes(f.bytes_per_second)}/s`];
  return {
    id: `${broker}-${number(raw.number)}`, time, kind, broker, lane: number(f.peer) ?? number(f.to) ?? controller ?? broker,
    level: ['warn', 'error'].includes(raw.level) ? raw.level : 'info', text: text(raw.text) + more.filter(Boolean).map((one) => ` (${one})`).join(''),
    topic: text(f.topic), who: text(f.who), of: text(f.of), from: number(f.from), gap: Math.max(0, number(f.without_leader_ms) ?? 0),
    by: (Array.isArray(raw.seen_by) ? raw.seen_by.slice(0, LANES_MAX).map(number) : [broker]).filter((id) => id != null),
  };
}

async function readFile(file) {
  if (file.size > FILE_BYTES_MAX) throw new Error(`A timeline has at most ${bytes(FILE_BYTES_MAX)}, but this file has ${bytes(file.size)}.`);
  const lines = (await file.text()).split('\n', 50 * EVENTS_MAX).filter(Boolean);
  const parse = (line) => { try { return line.length < 1 << 16 ? JSON.parse(line) : null; } catch { return null; } };
  const head = parse(lines[0] ?? ''), events = lines.slice(-EVENTS_MAX).map(parse).flatMap(clean).sort((a, b) => a.time - b.time);
  if (!events.length) throw new Error('This file has no events. Make one with: cargo sim replay SEED --timeline FILE');
  return { name: file.name, seed: text(head?.seed), events, isCut: lines.length > EVENTS_MAX + 1, end: Math.max(number(head?.end) ?? 0, events.at(-1).time) };
}

// The stretches in which a broker was away, or partitions had no leader. An open one has no end.
export function spansOf(events) {
  const spans = [], away = new Map(), vacant = new Map();
  const open = (map, lane, span) => { if (!map.has(lane)) spans.push(map.set(lane, { lane, to: Infinity, ...span }).get(lane)); };
  const close = (map, lane, time) => { if (map.has(lane)) map.get(lane).to = time; map.delete(lane); };
  for (const e of events) {
    const { kind, lane, time } = e;
    if (isElection(e) && e.from != null) spans.push({ lane, from: time - e.gap, to: time, isGap: true, old: e.from, label: duration(e.gap) });
    if (kind === 'leaderless') open(vacant, lane, { from: time - e.gap, isGap: true, label: 'no leader' });
    if (kind === 'broker_gone') {
      open(away, lane, { from: time, label: 'unreachable', by: new Set() });
      e.by.forEach((id) => away.get(lane).by?.add(id));
    }
    const isEnd = /^(broker_(crashed|stopped|halted)|damage_found)$/.test(kind), isStart = kind === 'broker_started';
    if (isEnd || isStart || kind === 'leaders_known') close(vacant, lane, time);
    if (isEnd || isStart || (kind === 'broker_back' && away.get(lane)?.by)) close(away, lane, time);
    if (isEnd) open(away, lane, { from: time, label: 'down' });
    // A broker that starts again never reports the end of what it saw before.
    if (isStart) for (const [other, { by }] of away) if (by?.delete(lane) && !by.size) close(away, other, time);
  }
  return spans;
}

// A simulator counts from zero.
const isSimulated = (ms) => ms < 1e11;
const moment = (ms) => (isSimulated(ms) ? (ms / 1000).toFixed(3) + ' s' : timeMs(ms));
const before = (e) => e.time - e.gap - BEFORE_MS;

// ---- the canvas ----

export function hatching(context) {
  const tile = Object.assign(document.createElement('canvas'), { width: 6, height: 6 }), pen = tile.getContext('2d');
  pen.fillStyle = colour('bad-soft');
  pen.fillRect(0, 0, 6, 6);
  pen.strokeStyle = colour('bad');
  pen.stroke(new Path2D('M-1 1l2-2M0 6l6-6M5 7l2-2'));
  return context.createPattern(tile, 'repeat');
}

// Each sort of event has a shape of its own, so colour is never the only sign.
export const SHAPES = {
  election: ['accent', 'm0-6 5 6-5 6-5-6z'], fault: ['text', 'm-5-3 2-2 3 3 3-3 2 2-3 3 3 3-2 2-3-3-3 3-2-2 3-3z'],
  error: ['bad', 'm-5-5h10v10h-10z'], warn: ['warn', 'm0-5 5.5 10h-11z'], info: ['edge', 'm-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0'],
};
const shapeOf = (e) => (isElection(e) ? 'election' : e.kind === 'fault' ? 'fault' : e.level);

function draw(canvas, { lanes, events, spans, view: [from, to], now, selected, silent }) {
  const width = canvas.clientWidth, height = lanes.length * LANE + AXIS, ratio = devicePixelRatio, c = canvas.getContext('2d');
  Object.assign(canvas, { width: width * ratio, height: height * ratio });
  canvas.style.height = height + 'px';
  c.scale(ratio, ratio);
  c.font = '11px Inter, system-ui, sans-serif';
  c.textBaseline = 'middle';
  const tones = {}, fill = (name) => { c.fillStyle = tones[name] ??= colour(name); };
  const x = (ms) => LEFT + Math.max(-.1, Math.min(1.1, (ms - from) / (to - from))) * (width - LEFT - RIGHT);
  const y = (lane) => lanes.indexOf(lane) * LANE;
  lanes.forEach((lane) => {
    fill('line');
    c.fillRect(0, y(lane) + LANE, width, 1);
    fill('text');
    c.fillText(lane == null ? 'Cluster' : 'Broker ' + lane, 0, y(lane) + 17, LEFT - 4);
    fill('bad');
    if (silent.includes(lane)) c.fillText('no answer', 0, y(lane) + 32, LEFT - 4);
  });
  c.clip(new Path2D(`M${LEFT} 0H${width}V${height}H${LEFT}z`));
  const least = (to - from) * 110 / Math.max(1, width - LEFT);
  const step = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 3e4, 6e4, 12e4, 3e5, 9e5, 18e5, 36e5, 108e5, 216e5].find((ms) => ms >= least) ?? Math.ceil(least / 864e5) * 864e5;
  for (let n = 0, t = Math.ceil(from / step) * step; t <= to && n < 99; n++, t += step) {
    fill('line');
    c.fillRect(x(t), 0, 1, height - AXIS + 6);
    fill('muted');
    c.fillText(isSimulated(t) ? t / 1000 + ' s' : step < 1e3 ? timeMs(t).slice(11) : step < 108e5 ? clock(t) : timeMs(t).slice(5, 16), x(t) + 4, height - 9);
  }
  const hatch = hatching(c), labelled = new Map();
  for (const span of spans.filter((s) => s.to >= from && s.from <= to && lanes.includes(s.lane)).sort((a, b) => !!a.isGap - !!b.isGap)) {
    const left = x(span.from), wide = Math.max(span.isGap ? 4 : 2, x(Math.min(span.to, now)) - left), top = y(span.lane), start = Math.max(left, LEFT);
    if (span.isGap) {
      c.fillStyle = hatch;
      c.strokeStyle = tones.bad;
      c.fillRect(left, top + 29, wide, 12);
      c.strokeRect(left, top + 29, wide, 12);
      fill('bad');
      const isInTheWay = (s) => s.lane === span.lane && s.to > span.to && x(s.from) < left + wide + 60;
      if (span.to < now && left + wide > (labelled.get(span.lane) ?? 0) && !spans.some(isInTheWay)) {
        c.fillText(span.label, left + wide + 4, top + 35);
        labelled.set(span.lane, left + wide + 56);
      }
    } else {
      fill('edge');
      c.globalAlpha = .22;
      c.fillRect(left, top + 1, wide, LANE - 1);
      c.globalAlpha = 1;
      fill('text');
      const label = span.label + (span.by?.size ? ' from ' + [...span.by] : '');
      if (left + wide - start > c.measureText(label).width + 8) c.fillText(label, start + 4, top + 35);
    }
  }
  if (selected) {
    fill('accent');
    c.globalAlpha = .13;
    c.fillRect(x(before(selected)), 0, x(selected.time) - x(before(selected)), height - AXIS);
    c.globalAlpha = 1;
    c.fillRect(x(selected.time) - .5, 0, 1, height - AXIS);
  }
  // Many events on one pixel need one mark. The more serious ones lie on top.
  const marks = new Set();
  c.strokeStyle = colour('card');
  for (const shape of ['info', 'election', 'warn', 'fault', 'error']) {
    fill(SHAPES[shape][0]);
    for (const e of events.filter((one) => shapeOf(one) === shape && lanes.includes(one.lane))) {
      const path = `M${Math.round(x(e.time))} ${y(e.lane) + 17}${SHAPES[shape][1]}`;
      if (marks.size === marks.add(path).size) continue;
      c.stroke(new Path2D(path));
      c.fill(new Path2D(path));
    }
  }
  c.strokeStyle = tones.accent;
  c.lineWidth = 2;
  if (selected) c.stroke(new Path2D(`M${x(selected.time) - 9} ${y(selected.lane) + 17}a9 9 0 1 0 18 0a9 9 0 1 0-18 0`));
}

export function Lanes({ cursor, onCursor, onSelect, onView, zoom, keys, ...scene }) {
  const canvas = useRef(), line = useRef(), drag = useRef(), [width, setWidth] = useState(), [near, setNear] = useState(), theme = useTheme();
  const { lanes, events, spans, selected, view: [from, to] } = scene;
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry.contentRect.width));
    observer.observe(canvas.current);
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => draw(canvas.current, scene), [lanes, events, spans, selected, from, to, width, theme]);
  const perPixel = (to - from) / Math.max(1, (width ?? 0) - LEFT - RIGHT), at = (event) => from + (event.offsetX - LEFT) * perPixel;
  useLayoutEffect(() => { line.current.style.left = (cursor >= from && cursor <= to && cursor != null ? LEFT + (cursor - from) / perPixel : -99) + 'px'; });
  const nearest = (event) => {
    const away = (e) => Math.abs(e.time - at(event)) / perPixel, lane = lanes[Math.floor(event.offsetY / LANE)];
    return events.reduce((best, e) => (e.lane === lane && away(e) < (best ? away(best) : 10) ? e : best), null);
  };
  const move = (event) => {
    const held = drag.current, moved = held && event.clientX - held.x;
    if (held && (held.hasMoved ||= Math.abs(moved) > 4)) return onView(held.view.map((ms) => ms - moved * perPixel));
    onCursor(at(event));
    setNear(nearest(event));
  };
  const press = (event) => {
    const action = !event.ctrlKey && !event.metaKey && !event.altKey && keys[(event.shiftKey && /^Arrow/.test(event.key) ? 'Shift' : '') + event.key];
    if (action) { event.preventDefault(); action(); }
  };
  // The wheel scrolls the page until the lanes have the focus.
  const wheel = (event) => {
    if (document.activeElement !== canvas.current && !event.ctrlKey) return;
    event.preventDefault();
    if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) onView(scene.view.map((ms) => ms + event.deltaX * perPixel));
    else zoom(event.deltaY > 0 ? 1.25 : .8, at(event));
  };
  return html`<figure class="plot lanes">
    <figcaption><strong>Events</strong>${[['election', 'election'], ['info', 'info'], ['warn', 'warning'], ['error', 'error'], ['fault', 'injected fault']].map(([shape, label]) =>
      (shape !== 'fault' || isSimulated(to)) && html`<span><svg viewBox="-7 -7 14 14" aria-hidden="true"><path class=${shape} d=${'M0 0' + SHAPES[shape][1]} /></svg>${label}</span>`)}
      <span><i></i>without a leader</span></figcaption>
    <div><canvas ref=${canvas} tabindex="0" role="application" aria-label="Lanes of the brokers. The table below has the same events." aria-describedby="keys"
      onKeyDown=${press} onWheel=${wheel} onPointerMove=${move} onPointerLeave=${() => { onCursor(null); setNear(); }} onPointerCancel=${() => { drag.current = null; }}
      onPointerDown=${(event) => { event.target.setPointerCapture(event.pointerId); drag.current = { x: event.clientX, view: scene.view }; }}
      onPointerUp=${(event) => { if (!drag.current?.hasMoved) onSelect(nearest(event)); drag.current = null; }} /><b ref=${line}></b></div>
    <small id="keys">${near ? `${moment(near.time)}: ${near.text}`
      : 'Left and Right step through the events, with Shift they pan. + and − zoom, Enter zooms to the selection, 0 shows all. Or drag, click and scroll.'}</small>
  </figure>`;
}

// ---- the screen ----

const Events = ({ label, events, selected, onSelect, empty }) => useMemo(() => html`<${Table} label=${label} rows=${events?.slice(-ROWS_MAX).reverse()} empty=${empty}
  rowClass=${(e) => (e.id === selected?.id ? 'chosen' : null)} columns=${[
    { label: 'Time', class: 'tight', cell: (e) => html`<button type="button" class="quiet mono" aria-pressed=${e.id === selected?.id} onClick=${() => onSelect(e)}>${moment(e.time)}</button>` },
    { label: 'Level', cell: (e) => html`<${Badge} kind=${LEVELS[e.level][0]}>${e.kind === 'fault' ? 'Fault' : LEVELS[e.level][1]}<//>` },
    { label: 'Seen by', class: 'tight', cell: (e) => (e.by.length ? (e.by.length > 1 ? 'Brokers ' : 'Broker ') + e.by.join(', ') : '–') },
    { label: 'Event', class: 'prose grow', cell: (e) => e.text },
  ]} />${events?.length > ROWS_MAX && html`<small>The table has the newest ${ROWS_MAX} of ${count(events.length)} events. Zoom in or filter to see the others.</small>`}`, [events, selected]);

function Plots({ view, fixed, last, ...cursor }) {
  const seconds = (ms, round) => round(ms / 1e4) * 1e4;
  const range = fixed ? { since: Math.max(1, seconds(fixed[0], Math.floor)), until: Math.max(1, seconds(fixed[1], Math.ceil)) } : { since: -last };
  const { data } = usePoll(url(['series'], { name: PLOTS.flatMap((plot) => Object.keys(plot[2])).join(), ...range, step: Math.ceil(Math.min(view[1] - view[0], 36e5) / 9e5) }));
  const lines = useMemo(() => PLOTS.map(([, , labels]) => Object.entries(labels).map(([name, label]) => ({ label, values: data?.series[name].total ?? [] }))), [data]);
  return PLOTS.map(([title, format], i) => html`<${Plot} title=${title} format=${format} height=${80} times=${data?.times ?? []} lines=${lines[i]} range=${view} ...${cursor} />`);
}

function Plan({ view, onClose }) {
  const [since, until] = view.map((ms) => Math.max(1, Math.round(ms))), [range] = useState({ since, until }), { data, error } = usePoll(url(['plan'], range), 0);
  return html`<${Dialog} wide title="Try this in the simulator" onClose=${onClose}><${Problem} error=${error} always />${data && html`
    <p>This plan has the ${plural(data.faults, 'fault')} of the time that you see, and no records.</p><pre class="content" tabindex="0">${data.plan}</pre>
    <p><a href=${url(['plan'], { ...range, format: 'text' })} download>Download it</a>, and run it in a clone of Ottla:</p><pre>${data.command}</pre>`}<//>`;
}

function limited([from, to]) {
  const middle = Math.max(0, Math.min(8e15, (from + to) / 2)), half = Math.max(10, Math.min(1e12, (to - from) / 2));
  return Number.isFinite(middle + half) ? [Math.round(middle - half), Math.round(middle + half)] : null;
}

export default function Timeline({ query }) {
  const [file, setFile] = useState(), [fileError, setFileError] = useState(), [cursor, setCursor] = useState(null), [isCrowded, setCrowded] = useState();
  const [last, sort, topic] = [Math.max(1e3, Math.min(2592e6, Math.round(query.get('last')) || 9e5)), query.get('show') ?? '', query.get('topic') ?? ''];
  // The address follows the view after a moment: a browser limits how often a page may change it.
  const fixed = useMemo(() => (query.has('from') ? limited([+query.get('from'), +query.get('to')]) : null), [query.get('from'), query.get('to')]);
  const [moved, setMoved] = useState(fixed), picker = useRef();
  useLayoutEffect(() => setMoved(fixed), [fixed]);
  useEffect(() => {
    const timer = String(moved) !== String(fixed) && setTimeout(setQuery, 200, { from: moved?.[0], to: moved?.[1] });
    return () => clearTimeout(timer);
  }, [moved]);

  const margin = isCrowded ? 0 : MARGIN_MS;
  const range = fixed ? { since: Math.max(1, fixed[0] - MARGIN_MS), until: Math.max(1, fixed[1] + margin) } : { since: -last };
  const { data, error } = usePoll(me.ready && !file ? url(['events'], { ...range, limit: 1000 }) : null, 1000);
  useEffect(() => setCrowded((was) => !!fixed && (was || data?.is_cut)), [data, fixed]);
  const all = useMemo(() => file?.events ?? data?.items.flatMap(clean), [file, data]);
  const now = file?.end ?? data?.now ?? Date.now(), first = all?.[0]?.time ?? now;
  const start = file ? Math.min(first, now - 100) : Math.max(now - last, Math.min(first, now - 3e4)), pad = (now - start) / 60;
  const view = moved ?? [start - pad, now + pad], [from, to] = view;

  const matching = useMemo(() => all?.filter((e) => (SORTS.find(([name]) => name === sort) ?? SORTS[0])[2](e) && (!topic || e.topic === topic)), [all, sort, topic]);
  const shown = useMemo(() => matching?.filter((e) => e.time >= from && e.time <= to), [matching, from, to]);
  const spans = useMemo(() => spansOf(all?.filter((e) => !topic || !e.topic || e.topic === topic) ?? []), [all, topic]);
  const lanes = useMemo(() => [...new Set([...(file ? [] : data?.brokers ?? []), ...(all ?? []).map((e) => e.lane)])].sort((a, b) => (a ?? -1) - (b ?? -1)).slice(0, LANES_MAX), [all]);
  const selected = useMemo(() => all?.find((e) => e.id === query.get('event')), [all, query.get('event')]);
  const causes = useMemo(() => selected && all.filter((e) => e !== selected && e.time >= before(selected) && e.time <= selected.time), [selected]);
  const silent = (!file && data?.silent) || [];

  const onView = (next) => setMoved(next && limited(next));
  const select = (e) => setQuery({ event: e?.id });
  const zoom = (factor, at = selected?.time >= from && selected.time <= to ? selected.time : (from + to) / 2) => onView(view.map((ms) => at + (ms - at) * factor));
  const pan = (share) => onView(view.map((ms) => ms + share * (to - from)));
  const step = (by) => {
    const place = matching?.findIndex((e) => e.id === selected?.id), next = place >= 0 ? matching[place + by] : shown?.at(by > 0 ? 0 : -1);
    if (next) select(next);
    if (next && (next.time < from || next.time > to)) onView([next.time - (to - from) / 2, next.time + (to - from) / 2]);
  };
  const keys = {
    ArrowLeft: () => step(-1), ArrowRight: () => step(1), ShiftArrowLeft: () => pan(-.25), ShiftArrowRight: () => pan(.25), '+': () => zoom(.5), '=': () => zoom(.5),
    '-': () => zoom(2), 0: () => onView(null), Escape: () => select(), Enter: () => selected && onView([before(selected) - 200, selected.time + 500]),
  };
  const use = (next) => {
    setFile(next);
    setFileError();
    setMoved(null);
    setQuery({ from: '', to: '', event: next?.events.findLast((e) => e.kind === 'promise_broken')?.id });
  };
  const open = ({ target }) => target.files[0] && readFile(target.files[0]).then(use, setFileError).then(() => { target.value = ''; });
  const broken = file?.events.at(-1).kind === 'promise_broken' && file.events.at(-1);

  return html`<${Page} title="Timeline" badge=${file && html`<${Badge}>${file.seed ? 'Simulated, seed ' + file.seed.slice(0, 20) : 'From a file'}<//>`} actions=${html`
      ${file && html`<button type="button" onClick=${() => use()}>Close the file</button>`}
      ${!file && me.ready && html`<${Opener} dialog=${(close) => html`<${Plan} view=${view} onClose=${close} />`}>Try this in the simulator<//>`}
      <button type="button" onClick=${() => picker.current.click()}>Open a file</button><input type="file" hidden ref=${picker} onChange=${open} />`}>
    <${Problem} error=${fileError ?? (!file && error)} always=${!!fileError} />
    ${!file && !me.ready ? html`<${Empty} title="Open the timeline of a simulated cluster." command="cargo sim replay 4490 --timeline 4490.jsonl">
      The file stays in your browser. Log in to see the events of this cluster.<//>` : html`
    ${broken && html`<p class="note bad">${broken.text}</p>`}
    ${silent.map((one) => html`<p class="note warn">Broker ${one.broker} does not answer, so its own events are missing: ${one.reason}</p>`)}
    ${(file ? file.isCut : data?.is_cut && first > from) && html`<p class="note">There are more events than the page holds. It shows those from ${moment(first)} on.</p>`}
    <div class="toolbar">
      ${!file && html`<${Field} label="Time" options=${LASTS} value=${last} onValue=${(value) => setQuery({ last: value, from: '', to: '' })} />`}
      <${Field} label="Show" options=${SORTS} value=${sort} onValue=${(show) => setQuery({ show })} />
      <${Field} label="Topic" value=${topic} onValue=${(value) => setQuery({ topic: value.trim() })} />
      <div class="actions">${[['Previous', 'ArrowLeft'], ['Next', 'ArrowRight'], ['Zoom in', '+'], ['Zoom out', '-'], [file ? 'Show all' : 'Follow now', 0]].map(([label, key]) =>
        html`<button type="button" onClick=${keys[key]}>${label}</button>`)}</div>
    </div>
    <${Lanes} ...${{ lanes, spans, view, now, selected, cursor, onView, zoom, keys }} events=${shown ?? []} silent=${silent.map((one) => one.broker)} onCursor=${setCursor} onSelect=${select} />
    ${!file && html`<${Plots} ...${{ view, fixed, last }} cursor=${cursor ?? selected?.time ?? null} onCursor=${setCursor} />`}
    <p class="unseen" role="status">${selected && `${moment(selected.time)}: ${selected.text}`}</p>
    ${selected && html`<${Section} title=${isElection(selected) ? 'The two seconds before this election' : 'The two seconds before this event'} actions=${html`
        <button type="button" onClick=${keys.Enter}>Zoom to it</button><button type="button" onClick=${keys.Escape}>Clear</button>`}>
      <p class="note"><span class="mono">${moment(selected.time)}</span> ${selected.text}</p>
      <div class="causes"><${Events} label="Events before the selected one" events=${causes} onSelect=${select} empty=${html`<p class="muted">No broker reported an event in that time.</p>`} /></div><//>`}
    ${(shown || !error) && html`<${Section} title=${shown ? plural(shown.length, 'event') : 'Events'}>
      <${Events} label="Events" events=${shown} selected=${selected} onSelect=${select} empty=${html`<${Empty} title="No events in this time.">Choose a longer time, or another filter.<//>`} /><//>`}`}
  <//>`;
}
