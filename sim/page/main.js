// The page of one simulated run: its lanes, the console's timeline at the same times, a table of events, and the selected event.
import { html, count, plural, useEffect, useLayoutEffect, useMemo, useState, useTheme, Badge, Empty, Field, Section, Table } from './ui.js';
import { Lanes } from './timeline.js';
import { GROUPS, Mark, RunLanes } from './lanes.js';
import { Details } from './details.js';
import * as run from './run.js';

const ROWS_MAX = 20, CHAIN_STEP = 8, VIEW_US_MIN = 40;
const only = (...kinds) => (e) => kinds.includes(e.kind);
const SORTS = [
  ['', 'All events', () => true],
  ['busy', 'All but heartbeats and timers', (e) => !['heartbeat', 'timer'].includes(e.kind)],
  ['problems', 'Faults, losses and errors', only('fault', 'life', 'lost', 'refusal', 'broken')],
  ['elections', 'Elections', only('vote', 'leader', 'fault', 'life', 'broken')],
  ['records', 'Requests and records', only('request', 'refusal', 'append', 'commit', 'log', 'broken')],
  ['disks', 'Disks', only('disk', 'fault', 'life', 'broken')],
];
const LOGS = [['', 'All'], ...[...run.logs.values()].map((log) => [String(log.id), log.name])];
const WHOLE = [-run.end / 60, run.end * 61 / 60 + VIEW_US_MIN];
const REPORTED_LANES = [...new Set(run.reported.map((e) => e.lane))].sort((a, b) => (a ?? -1) - (b ?? -1));

// A view stays near the run, and is neither too short to draw nor much longer than the run.
function limited([from, to]) {
  const half = Math.max(VIEW_US_MIN, Math.min(WHOLE[1] - WHOLE[0], to - from)) / 2, middle = Math.max(0, Math.min(run.end, (from + to) / 2));
  return [middle - half, middle + half];
}

// The time of an event and its causes. A long wait, such as a client's sleep, would squeeze all other causes, so the view ends there.
function around(e, chain) {
  const request = chain.findIndex((cause) => cause.lane.group === 'client');
  let start = e.at;
  for (const [n, cause] of chain.entries()) {
    if (n > Math.max(3, request) && start < e.at && start - cause.at > 8 * (e.at - start)) break;
    start = cause.at;
  }
  const margin = start < e.at ? Math.max(VIEW_US_MIN, (e.at - start) / 8) : 100_000;
  return limited([start - margin, e.at + margin]);
}

const linked = () => run.event(+location.hash.slice(1));

// The table follows the view when that rests, so that it costs nothing while the lanes move.
function useRested(value) {
  const [rested, setRested] = useState(value);
  useEffect(() => {
    const timer = setTimeout(setRested, 150, value);
    return () => clearTimeout(timer);
  }, [value]);
  return rested;
}

// Shows the events around the selected one. A search shows its hits from the whole run.
const Events = ({ events, view, isSearch, selected, onSelect }) => useMemo(() => {
  const [low, high] = isSearch ? [0, events.length] : view.map((at) => run.placeOf(events, at)), place = events.indexOf(selected);
  const start = place >= low && place < high ? Math.max(low, Math.min(place - ROWS_MAX / 2, high - ROWS_MAX)) : low;
  const rows = events.slice(start, Math.min(high, start + ROWS_MAX));
  return html`<${Section} title=${plural(high - low, 'event') + (isSearch ? ' found' : ' in sight')}><div class="events">
    <${Table} label="Events" rows=${rows} rowKey=${(e) => e.number} rowClass=${(e) => (e === selected ? 'chosen' : null)}
      empty=${html`<${Empty} title="No event matches.">Choose a longer time, other words or another filter.<//>`} columns=${[
        { label: 'Number', class: 'tight', cell: (e) => html`<button type="button" class="quiet mono" aria-pressed=${e === selected} onClick=${() => onSelect(e)}>#${e.number}</button>` },
        { label: 'Time', class: 'tight mono', cell: (e) => run.moment(e.at) },
        { label: 'Event', class: 'prose grow', cell: (e) => html`<${Mark} kind=${e.kind} />${e.text}` },
      ]} /></div>
    ${high - low > ROWS_MAX && html`<small>The table has ${ROWS_MAX} of them, around the selected event. Step through the others with Previous and Next.</small>`}<//>`;
}, [events, view, selected]);

// The console's own lanes. They count in milliseconds, and a click selects the closest event of the run.
function Reported({ view, selected, onView, onSelect, zoom }) {
  const [from, to] = view.map((us) => us / 1000), events = useMemo(() => run.reported.filter((e) => e.time >= from && e.time <= to), [from, to]);
  const select = (reported) => {
    const close = reported ? run.events.slice(...[0, 1].map((ms) => run.placeOf(run.events, (reported.time + ms) * 1000))) : [];
    const own = close.filter((e) => e.lane.group === 'broker' && e.lane.broker === reported.broker);
    onSelect(close.find((e) => e.text === reported.text) ?? own.find(only('leader', 'life', 'log', 'commit')) ?? own[0] ?? close.at(-1));
  };
  return html`<${Section} title="The console's timeline of this run"><div class="reported">
    <${Lanes} lanes=${REPORTED_LANES} events=${events} spans=${run.reportedSpans} view=${[from, to]} now=${run.end / 1000} silent=${[]} keys=${{}}
      cursor=${selected ? selected.at / 1000 : null} onCursor=${() => {}} onSelect=${select} onView=${(next) => onView(next.map((ms) => ms * 1000))}
      zoom=${(factor, ms) => zoom(factor, ms * 1000)} /></div><//>`;
}

function App() {
  const [selected, setSelected] = useState(linked() ?? run.broken), [length, setLength] = useState(CHAIN_STEP);
  const chain = useMemo(() => (selected ? run.chainOf(selected, length) : []), [selected, length]);
  const [view, setView] = useState(chain.length ? around(selected, chain) : WHOLE), [from, to] = view, rested = useRested(view);
  const [query, setQuery] = useState(''), [sort, setSort] = useState(''), [log, setLog] = useState(''), [hidden, setHidden] = useState([]);
  const words = query.trim(), wanted = /^#\d+$/.test(words) && run.event(+words.slice(1)), theme = useTheme();
  const events = useMemo(() => {
    const tests = [SORTS.find(([name]) => name === sort)[2], words && !wanted && run.matcher(words), log && ((e) => e.logs.includes(+log))];
    return run.events.filter((e) => tests.every((test) => !test || test(e)));
  }, [words, sort, log]);

  const onView = (next) => setView(limited(next));
  // Panels that render rarely keep this function, so it reads no state.
  const select = (e) => {
    setSelected(e ?? null);
    setLength(CHAIN_STEP);
    if (e) setView((old) => (e.at >= old[0] && e.at <= old[1] ? old : limited([-.5, .5].map((half) => e.at + half * (old[1] - old[0])))));
  };
  const zoom = (factor, at = selected?.at >= from && selected.at <= to ? selected.at : (from + to) / 2) => onView(view.map((us) => at + (us - at) * factor));
  const pan = (share) => onView(view.map((us) => us + share * (to - from)));
  const step = (by) => select((by > 0 ? events.find((e) => (selected ? e.number > selected.number : e.at >= from))
    : events.findLast((e) => (selected ? e.number < selected.number : e.at <= to))) ?? selected);
  const keys = {
    ArrowLeft: () => step(-1), ArrowRight: () => step(1), ShiftArrowLeft: () => pan(-.25), ShiftArrowRight: () => pan(.25),
    '+': () => zoom(.5), '=': () => zoom(.5), '-': () => zoom(2), 0: () => setView(WHOLE), Escape: () => select(),
    Enter: () => selected && setView(around(selected, chain)), c: () => select(chain[0] ?? selected),
    e: () => selected && select(run.effectsOf(selected)[0] ?? selected), '/': () => document.querySelector('[type=search]').focus(),
  };
  useLayoutEffect(() => {
    const press = (key) => {
      const isTaken = key.target.matches('input:not([type=checkbox]), select') || (key.key === 'Enter' && key.target.matches('button, summary'));
      const action = !isTaken && !key.ctrlKey && !key.metaKey && !key.altKey && keys[(key.shiftKey && /^Arrow/.test(key.key) ? 'Shift' : '') + key.key];
      if (action) { key.preventDefault(); action(); }
    };
    const follow = () => select(linked());
    addEventListener('keydown', press);
    addEventListener('hashchange', follow);
    return () => { removeEventListener('keydown', press); removeEventListener('hashchange', follow); };
  });
  // The address names the event after a moment: a browser limits how often a page may change it.
  const named = useRested(selected);
  useEffect(() => history.replaceState(null, '', '#' + (named?.number ?? '')), [named]);
  const search = (key) => key.key === 'Enter' && (wanted ? select(wanted) : step(key.shiftKey ? -1 : 1));
  const toggle = (group) => (isShown) => setHidden(isShown ? hidden.filter((one) => one !== group) : [...hidden, group]);

  return html`<main>
    <div class="head"><h1>Seed ${run.seed}</h1>
      <${Badge} kind=${run.broken ? 'bad' : 'ok'}>${run.broken ? 'A promise is broken' : 'All promises kept'}<//>
      <span class="muted">${[plural(run.brokers.length, 'broker'), plural(run.events.length, 'event'), run.lapse(run.end)].join(' · ')} · <span class="mono">${run.hash}</span></span>
      <div class="actions">
        ${run.broken && html`<button type="button" onClick=${() => { select(run.broken); setView(around(run.broken, run.chainOf(run.broken, CHAIN_STEP))); }}>Go to the broken promise</button>`}
        <button type="button" onClick=${() => setTheme(theme === 'dark' ? 'light' : 'dark')}>${theme === 'dark' ? 'Light' : 'Dark'} theme</button></div></div>
    ${run.first > 1 && html`<p class="note">The run has more events than a page holds. It shows those from number ${count(run.first)} on.</p>`}
    <div class="columns"><div class="stack">
      <div class="toolbar">
        <${Field} class="grow" type="search" label="Search" placeholder="words, t0-1@17 or #123" value=${query} onValue=${setQuery} onKeyDown=${search} />
        <${Field} label="Show" options=${SORTS} value=${sort} onValue=${setSort} /><${Field} label="Partition" options=${LOGS} value=${log} onValue=${setLog} />
        <div class="actions">${[['Previous', 'ArrowLeft'], ['Next', 'ArrowRight'], ['Zoom in', '+'], ['Zoom out', '-'], ['Show all', 0]].map(([label, key]) =>
          html`<button type="button" onClick=${keys[key]}>${label}</button>`)}</div></div>
      <${RunLanes} ...${{ events, hidden, view, selected, chain, onView, zoom }} onSelect=${select} />
      <fieldset><legend class="unseen">Lanes</legend>${Object.entries(GROUPS).map(([group, label]) =>
        html`<${Field} type="checkbox" label=${label} checked=${!hidden.includes(group)} onValue=${toggle(group)} />`)}</fieldset>
      <${Reported} ...${{ view, selected, onView, zoom }} onSelect=${select} />
      <${Events} events=${events} view=${rested} isSearch=${!!words && !wanted} selected=${selected} onSelect=${select} />
      <details class="plan"><summary>The plan of this run</summary><pre>${run.plan}</pre></details>
    </div><${Details} selected=${selected} chain=${chain} onSelect=${select} onMore=${() => setLength((old) => old + 2 * CHAIN_STEP)} /></div>
  </main>`;
}

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  dispatchEvent(new Event('theme'));
}

const systemIsDark = matchMedia('(prefers-color-scheme: dark)'), followSystem = () => setTheme(systemIsDark.matches ? 'dark' : 'light');
systemIsDark.addEventListener('change', followSystem);
followSystem();
preact.render(html`<${App} />`, document.body.appendChild(document.createElement('div')));
