// Draws the lanes of a run on one canvas: partitions, clients, brokers with their disks, and links.
// A frame costs one pass over the visible events, and at most one mark for each pixel of a lane.
import { html, colour, useLayoutEffect, useMemo, useRef, useState, useTheme } from './ui.js';
import { SHAPES, hatching } from './timeline.js';
import * as run from './run.js';

// Pixels. The console's lanes begin at 64, and page.css moves them by the difference.
const RIGHT = 4, OVERVIEW = 24, HEADING = 22, HEIGHTS = { run: 20, partition: 30, client: 15, broker: 22, disk: 17, link: 20 };
const phone = matchMedia('(max-width: 760px)'), left = () => (phone.matches ? 64 : 140);
// With fewer visible events than this, each gets a dot and a line from its cause.
const CLOSE_EVENTS_MAX = 400;

export const GROUPS = { partition: 'Partitions', client: 'Clients', broker: 'Brokers and disks', link: 'Links' };
// For each kind of event: its colour, and its height as a tick or its shape. A later kind lies over an earlier one.
const KINDS = {
  heartbeat: ['faint', 3], timer: ['faint', 3], connection: ['faint', 5], message: ['edge', 5], disk: ['plot4', 7], request: ['plot1', 9],
  append: ['plot0', 9], commit: ['plot0', 9], log: ['plot3', 11], vote: ['plot2', 11], refusal: ['warn', 11], lost: ['bad', 7],
  leader: ['accent', 0, 'election'], life: ['warn', 0, 'warn'], fault: ['text', 0, 'fault'], broken: ['bad', 0, 'error'],
};
const STYLES = Object.values(KINDS), RANKS = Object.fromEntries(Object.keys(KINDS).map((kind, rank) => [kind, rank + 1]));
const LEGEND = { request: 'request', append: 'records', disk: 'disk', vote: 'vote', lost: 'lost', leader: 'leader', life: 'start, end', fault: 'fault', broken: 'broken promise' };
const BAND_TONES = { down: 'edge', stopping: 'edge', cut: 'bad' };

// The rows from top to bottom, each with the events that pass the filter.
function layOut(events, hidden) {
  const byLane = Map.groupBy(events, (e) => e.lane), used = new Set(run.events.map((e) => e.lane)), rows = [], homes = new Map();
  let top = OVERVIEW + 6;
  const add = (row, height) => { rows.push({ ...row, top, height }); top += height; return rows.at(-1); };
  const of = (group) => run.lanes.filter((lane) => lane.group === group);
  const members = {
    partition: [...of('run'), ...[...run.logs.values()].filter((log) => log.marks.length)], client: of('client').filter((lane) => used.has(lane)),
    broker: of('broker').flatMap((lane, n) => [lane, of('disk')[n]]), link: of('link').sort((a, b) => a.name.localeCompare(b.name)),
  };
  for (const [group, heading] of Object.entries(GROUPS)) {
    if (hidden.includes(group) || !members[group].length) continue;
    add({ heading }, HEADING);
    for (const lane of members[group]) homes.set(lane, add({ lane, events: byLane.get(lane) ?? [] }, HEIGHTS[lane.group]));
  }
  return { rows, homes, height: top + 2 };
}

// A link has its two directions one above the other.
const middle = (row, side) => row.top + row.height * [.5, .27, .73][side ?? 0];

class Painter {
  constructor(canvas, layout, [from, to]) {
    const width = canvas.clientWidth, ratio = devicePixelRatio, size = [Math.round(width * ratio), Math.round(layout.height * ratio)];
    if (String(size) !== String([canvas.width, canvas.height])) [canvas.width, canvas.height] = size;
    canvas.style.height = layout.height + 'px';
    Object.assign(this, layout, { c: canvas.getContext('2d'), width, from, to, left: left(), tones: {} });
    this.c.reset();
    this.c.scale(ratio, ratio);
    this.c.textBaseline = 'middle';
    this.font();
    this.scale = (width - this.left - RIGHT) / (to - from);
  }

  font(weight = 400, size = 11) { this.c.font = `${weight} ${size}px Inter, system-ui, sans-serif`; }
  x(at) { return this.left + (at - this.from) * this.scale; }
  // The visible part of a stretch, as its left end and its width.
  span(from, to) { const start = Math.max(this.left, this.x(from)); return [start, Math.max(1.5, Math.min(this.width, this.x(to)) - start)]; }
  shows(one) { return one.to >= this.from && one.from <= this.to; }
  point(e) { const row = this.homes.get(e.lane); return row && [this.x(e.at), middle(row, e.side)]; }

  pen(name, alpha = 1) {
    this.c.fillStyle = this.c.strokeStyle = this.tones[name] ??= colour(name);
    this.c.globalAlpha = alpha;
    return this.c;
  }

  // Writes the first of some texts that fits.
  label(texts, x, y, room, tone = 'text') {
    const text = room > 12 && texts.find((one) => this.c.measureText(one).width + 6 < room);
    if (text) this.pen(tone).fillText(text, x + 4, y);
  }

  shape(name, tone, x, y) {
    const path = new Path2D(`M${x} ${y}${SHAPES[name][1]}`);
    this.pen('card').stroke(path);
    this.pen(tone).fill(path);
  }

  // The whole run with its faults, and the part that the lanes show.
  overview() {
    const wide = this.width - this.left - RIGHT, x = (at) => this.left + Math.max(0, Math.min(1, at / Math.max(1, run.end))) * wide;
    this.pen('muted').fillText('whole run', 0, OVERVIEW / 2);
    this.pen('sunk').fillRect(this.left, 2, wide, OVERVIEW - 4);
    for (const band of run.bands) {
      const level = ['broker', 'disk'].indexOf(band.lane.group) + 1;
      this.pen(BAND_TONES[band.label] ?? 'plot2', .6).fillRect(x(band.from), [15, 5, 10][level], Math.max(1, x(band.to) - x(band.from)), 4);
    }
    const window = [x(this.from) - 1, 1, Math.max(3, x(this.to) - x(this.from) + 2), OVERVIEW - 2];
    this.pen('accent', .12).fillRect(...window);
    this.pen('accent').strokeRect(...window);
    if (run.broken) this.shape('error', 'bad', this.left + wide - 2, OVERVIEW / 2);
  }

  names() {
    for (const { heading, lane, top, height } of this.rows) {
      this.font(heading ? 600 : 400);
      if (lane?.group === 'broker') this.pen(toneOf(lane.broker)).fillRect(0, top + height / 2 - 4, 8, 8);
      const indent = ['broker', 'disk'].includes(lane?.group) ? 13 : 0, name = heading ?? (lane.group === 'link' ? 'link ' : '') + lane.name;
      this.pen(heading || lane.group === 'broker' ? 'text' : 'muted').fillText(name, indent, top + height / 2 + (heading ? 2 : 0), this.left - indent - 6);
      if (lane?.group !== 'broker') this.pen('line', heading ? 1 : .7).fillRect(heading ? 0 : this.left, top + height - .5, this.width, 1);
    }
    this.font();
  }

  // Each heading has the times, so that they stay in sight.
  axis() {
    const least = 100 / this.scale, power = 10 ** Math.floor(Math.log10(least)), step = Math.max(1, [1, 2, 5, 10].find((n) => n * power >= least) * power);
    const digits = Math.max(0, 6 - Math.floor(Math.log10(step)));
    for (let at = Math.max(0, Math.ceil(this.from / step) * step); at <= this.to; at += step) {
      const x = Math.round(this.x(at));
      this.pen('line', .7).fillRect(x, OVERVIEW + 12, 1, this.height);
      for (const row of this.rows) if (row.heading) this.pen('muted').fillText((at / 1e6).toFixed(digits) + ' s', x + 4, row.top + 13);
    }
  }

  partition({ lane: log, top, height }) {
    const { c } = this, BAR = 12;
    c.globalAlpha = 1;
    c.fillStyle = this.hatch ??= hatching(c);
    for (const gap of log.gaps.filter((one) => this.shows(one))) {
      const [x, wide] = this.span(gap.from, gap.to);
      c.fillRect(x, top + 2, wide, BAR);
    }
    for (const leader of log.leaders.filter((one) => this.shows(one))) {
      const tone = toneOf(leader.broker), end = Math.min(leader.to, leader.stale);
      if (leader.stale < leader.to && leader.stale <= this.to) {
        const [x, wide] = this.span(leader.stale, leader.to);
        this.pen(tone).fillRect(x, top + BAR + 3, wide, 2);
      }
      if (end < this.from || leader.stale === leader.from) continue;
      const [x, wide] = this.span(leader.from, end);
      this.pen(tone, .28).fillRect(x, top + 2, wide, BAR);
      if (leader.from >= this.from) this.pen(tone).fillRect(x, top + 2, 2, BAR);
      this.font(500, 10);
      this.label([`broker ${leader.broker} leads, term ${leader.term}`, `${leader.broker}, term ${leader.term}`, `${leader.broker}`], x + 1, top + 2.5 + BAR / 2, wide);
    }
    // The high watermark fills the lane's lower half with the values that are in sight.
    const marks = log.marks.slice(Math.max(0, run.placeOf(log.marks, this.from) - 1), run.placeOf(log.marks, this.to));
    if (!marks.length) return;
    const low = marks[0].value, rise = Math.max(1, marks.at(-1).value - low), floor = top + height - 2, path = new Path2D();
    const stop = Math.min(this.width, this.x(log.open.size || log.gaps.at(-1)?.to === run.end ? run.end : log.leaders.at(-1)?.to ?? run.end));
    if (stop < this.left) return;
    const xs = marks.map((mark) => Math.max(this.left, this.x(mark.at))).concat(stop), y = (mark) => floor - 1 - (mark.value - low) / rise * 10;
    marks.forEach((mark, n) => { path.lineTo(xs[n], y(mark)); path.lineTo(xs[n + 1], y(mark)); });
    this.pen('plot4', .8).stroke(path);
    this.font(400, 10);
    let free = 0;
    marks.forEach((mark, n) => {
      const word = log.id === 0 ? 'commit index ' : 'high watermark ', room = xs[n + 1] - xs[n];
      const text = (xs[n] > free || room > 60) && [n ? '' : word + mark.value, String(mark.value)].find((one) => one && c.measureText(one).width + 8 < Math.max(room, Math.min(40, stop - xs[n])));
      if (!text || xs[n] < free - 60) return;
      free = xs[n] + c.measureText(text).width + 70;
      this.pen('card').fillRect(xs[n] + 3, floor - 11, c.measureText(text).width + 4, 12);
      this.pen('muted').fillText(text, xs[n] + 5, floor - 5);
    });
  }

  bands({ lane, top, height }) {
    for (const band of lane.bands.filter((one) => this.shows(one))) {
      const [x, wide] = this.span(band.from, band.to), tall = band.side ? height / 2 : height, y = top + (band.side === 2 ? tall : 0);
      this.pen(BAND_TONES[band.label] ?? 'plot2', band.label === 'down' ? .3 : .2).fillRect(x, y, wide, tall);
      this.pen(BAND_TONES[band.label] ?? 'plot2', .7).fillRect(x, band.side === 2 ? y + tall - 2 : y, wide, 1);
    }
  }

  // The labels of bands lie over the events. Of two bands that begin together, one is labelled.
  bandLabels({ lane, top, height }) {
    let free = 0;
    for (const band of lane.bands.filter((one) => this.shows(one))) {
      const [x, wide] = this.span(band.from, band.to), start = x + (band.from >= this.from ? 8 : 2), width = this.c.measureText(band.label).width + 6;
      if (start < free || start + width > x + wide) continue;
      this.pen('card', .85).fillRect(start, top + height / 2 - 6, width, 12);
      this.pen(band.label === 'cut' ? 'bad' : 'text').fillText(band.label, start + 3, top + height / 2 + .5);
      free = start + width;
    }
  }

  // From far away: the most important event of each pixel.
  ticks(row, visible) {
    const wide = Math.ceil(this.width), ranks = new Uint8Array(3 * wide), paths = [];
    for (const e of visible) {
      const place = e.side * wide + Math.floor(this.x(e.at));
      ranks[place] = Math.max(ranks[place], RANKS[e.kind]);
    }
    const shapes = [];
    for (let place = 0, length; place < ranks.length; place += length) {
      const rank = ranks[place], side = Math.floor(place / wide), x = place % wide;
      for (length = 1; ranks[place + length] === rank && x + length < wide;) length++;
      if (!rank) continue;
      const [tone, size, shape] = STYLES[rank - 1], tall = side ? Math.min(size, 7) : size;
      if (shape) shapes.push([rank, shape, tone, x, middle(row, side)]);
      else (paths[rank] ??= []).push(x, Math.round(middle(row, side) - tall / 2), length, tall);
    }
    paths.forEach((boxes, rank) => {
      const c = this.pen(STYLES[rank - 1][0]);
      for (let n = 0; n < boxes.length; n += 4) c.fillRect(boxes[n], boxes[n + 1], boxes[n + 2], boxes[n + 3]);
    });
    for (const [, ...shape] of shapes.sort((a, b) => a[0] - b[0])) this.shape(...shape);
  }

  dot(e, radius) {
    const [tone, , shape] = KINDS[e.kind], point = this.point(e);
    if (!point || point[0] < 0 || point[0] > this.width + 9) return;
    if (shape) return this.shape(shape, tone, ...point);
    this.c.beginPath();
    this.c.arc(...point, radius, 0, 7);
    this.pen(tone).fill();
  }

  // Lines between pairs of events. A canvas draws no line to a point that is very far away, so they end near its edges.
  lines(pairs) {
    this.c.beginPath();
    for (const pair of pairs) {
      const [a, b] = pair.map((e) => e && this.point(e));
      if (!a || !b || b[0] < 0 || a[0] > this.width) continue;
      const at = (x) => [x, a[1] + (b[1] - a[1]) * (x - a[0]) / (b[0] - a[0])];
      this.c.moveTo(...(a[0] < 0 ? at(0) : a));
      this.c.lineTo(...(b[0] > this.width ? at(this.width) : b));
    }
    this.c.stroke();
  }

  selection(selected, chain) {
    const { c } = this, all = [selected, ...chain];
    this.pen('accent', .5).fillRect(this.x(selected.at) - .5, OVERVIEW + 12, 1, this.height);
    c.lineJoin = 'round';
    c.lineWidth = 1.5;
    this.pen('text', .85);
    this.lines(all.map((e, n) => [all[n + 1], e]));
    c.setLineDash([3, 3]);
    this.pen('text', .45);
    this.lines(all.flatMap((e) => e.causes.slice(1, 3).map((cause) => [run.event(cause), e])));
    c.setLineDash([]);
    for (const e of all.toReversed()) this.dot(e, 3.5);
    const point = this.point(selected);
    if (!point) return;
    c.lineWidth = 2;
    c.beginPath();
    c.arc(...point, 8.5, 0, 7);
    this.pen('accent').stroke();
  }
}

export const toneOf = (broker) => 'plot' + broker % 5;

// Returns the number of events in sight.
function draw(canvas, layout, view, selected, chain) {
  const p = new Painter(canvas, layout, view), rows = layout.rows.filter((row) => row.lane);
  p.overview();
  p.names();
  p.c.clip(new Path2D(`M${p.left} ${OVERVIEW}H${p.width}V${p.height}H${p.left}z`));
  p.axis();
  for (const row of rows) row.lane.group === 'partition' ? p.partition(row) : p.bands(row);
  const visible = rows.map(({ events }) => events.slice(run.placeOf(events, view[0]), run.placeOf(events, view[1])));
  const count = visible.reduce((sum, some) => sum + some.length, 0);
  if (count < CLOSE_EVENTS_MAX) {
    const all = visible.flat().sort((a, b) => RANKS[a.kind] - RANKS[b.kind]);
    p.pen('edge', .3);
    p.lines(all.map((e) => [run.event(e.causes[0]), e]).filter(([cause, e]) => cause && cause.lane !== e.lane));
    for (const e of all) p.dot(e, KINDS[e.kind][1] < 5 ? 1.8 : 2.5);
  } else {
    rows.forEach((row, n) => visible[n].length && p.ticks(row, visible[n]));
  }
  p.font(500, 10);
  for (const row of rows) if (row.lane.bands) p.bandLabels(row);
  if (selected) p.selection(selected, chain);
  return count;
}

export const Mark = ({ kind }) => {
  const [tone, , shape] = KINDS[kind];
  return html`<svg class="mark" viewBox="-7 -7 14 14" aria-hidden="true"><path style=${{ fill: `var(--${tone})` }} d=${'M0 0' + SHAPES[shape ?? 'info'][1]} /></svg>`;
};
const legend = html`<figcaption><strong>The run</strong>
  ${Object.entries(LEGEND).map(([kind, label]) => html`<span><${Mark} kind=${kind} />${label}</span>`)}<span><i></i>no leader</span></figcaption>`;

export function RunLanes({ events, hidden, view, selected, chain, onView, onSelect, zoom }) {
  const canvas = useRef(), drag = useRef(), [width, setWidth] = useState(), [near, setNear] = useState(), theme = useTheme();
  const layout = useMemo(() => layOut(events, hidden), [events, hidden]), [from, to] = view;
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry.contentRect.width));
    observer.observe(canvas.current);
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => { canvas.current.dataset.events = draw(canvas.current, layout, view, selected, chain); }, [layout, from, to, selected, chain, width, theme]);
  const wide = Math.max(1, (width ?? 0) - left() - RIGHT), perPixel = (to - from) / wide, timeOf = (pointer) => from + (pointer.offsetX - left()) * perPixel;

  // The event under the pointer, or else the one that began the band or the leadership there.
  const nearest = (pointer) => {
    const row = layout.rows.find((one) => one.lane && pointer.offsetY >= one.top && pointer.offsetY < one.top + one.height), at = timeOf(pointer);
    if (!row || pointer.offsetX < left()) return null;
    const covers = (one) => one.from - 3 * perPixel <= at && at <= one.to;
    if (row.lane.group === 'partition') {
      const { marks, leaders } = row.lane;
      return run.event((pointer.offsetY < row.top + row.height / 2 ? leaders.findLast(covers) : marks[run.placeOf(marks, at + 3 * perPixel) - 1])?.event);
    }
    // A rare event is easier to hit than the heartbeats around it.
    const away = (e) => Math.hypot((e.at - at) / perPixel, (middle(row, e.side) - pointer.offsetY) / 2) - (KINDS[e.kind][2] ? 3 : 0) - RANKS[e.kind] / 20;
    const close = row.events.slice(run.placeOf(row.events, at - 6 * perPixel), run.placeOf(row.events, at + 6 * perPixel));
    return close.reduce((best, e) => (!best || away(e) <= away(best) ? e : best), null) ?? run.event(row.lane.bands.findLast(covers)?.event);
  };
  const jump = (pointer) => onView([-.5, .5].map((half) => (pointer.offsetX - left()) / wide * run.end + half * (to - from)));
  const down = (pointer) => {
    pointer.target.setPointerCapture(pointer.pointerId);
    drag.current = { x: pointer.clientX, view, isOverview: pointer.offsetY < OVERVIEW };
    if (drag.current.isOverview) jump(pointer);
  };
  const move = (pointer) => {
    const held = drag.current, moved = held && pointer.clientX - held.x;
    if (held?.isOverview) return jump(pointer);
    if (held && (held.hasMoved ||= Math.abs(moved) > 4)) return onView(held.view.map((at) => at - moved * perPixel));
    const e = nearest(pointer);
    setNear(e && { e, x: Math.max(0, Math.min(pointer.offsetX + 14, width - 360)), y: pointer.offsetY + (pointer.offsetY > layout.height - 90 ? -80 : 16) });
  };
  const up = (pointer) => {
    if (!drag.current?.hasMoved && !drag.current?.isOverview) onSelect(nearest(pointer));
    drag.current = null;
  };
  // As in the console, the wheel scrolls the page until the lanes have the focus.
  const wheel = (turn) => {
    if (document.activeElement !== canvas.current && !turn.ctrlKey) return;
    turn.preventDefault();
    setNear();
    if (Math.abs(turn.deltaX) > Math.abs(turn.deltaY)) onView(view.map((at) => at + turn.deltaX * perPixel));
    else zoom(turn.deltaY > 0 ? 1.4 : 1 / 1.4, timeOf(turn));
  };
  return html`<figure class="plot lanes run">${legend}
    <div><canvas ref=${canvas} tabindex="0" role="application" aria-describedby="run-keys" data-lanes=${layout.homes.size}
      aria-label="Lanes of the partitions, clients, brokers, disks and links. The table below has the same events."
      onWheel=${wheel} onPointerDown=${down} onPointerMove=${move} onPointerUp=${up} onPointerLeave=${() => setNear()} onPointerCancel=${() => { drag.current = null; }} />
      ${near && !drag.current && html`<p class="tip" style=${{ left: near.x + 'px', top: near.y + 'px' }}><span class="mono">#${near.e.number}</span> ${near.e.text}</p>`}</div>
    <small id="run-keys">Drag, click and scroll. <kbd>←</kbd> <kbd>→</kbd> step, with Shift they pan. <kbd>c</kbd> goes to the cause, <kbd>e</kbd> to an effect.
      ${' '}<kbd>+</kbd> <kbd>−</kbd> zoom, <kbd>Enter</kbd> zooms to the causes, <kbd>0</kbd> shows all. <kbd>/</kbd> searches.</small>
  </figure>`;
}
