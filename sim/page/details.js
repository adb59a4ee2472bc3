// The panel of the selected event: its causes, its effects, and the state of the cluster after it.
import { html, count, useMemo, useState, Section, Table } from './ui.js';
import { Mark } from './lanes.js';
import * as run from './run.js';

const EFFECTS_MAX = 12, FAULTS_MAX = 5, LISTED_MAX = 50;
const FAULTS = run.events.filter((e) => e.kind === 'fault');

const apart = (sign, us) => (us ? sign + run.lapse(us) : '0');

const Link = ({ e, onSelect, note }) => html`<button type="button" class="event" onClick=${() => onSelect(e)}>
  <${Mark} kind=${e.kind} /><span>${e.text}</span><small class="mono">#${e.number}<br />${note}</small></button>`;

// An event with several causes lists the others below the one that the chain follows.
const Others = ({ of, onSelect }) => of.causes.length > 1 && html`<details><summary>${of.causes.length > 2 ? `and ${of.causes.length - 1} more causes` : 'and one more cause'}</summary>
  ${of.causes.slice(1).map(run.event).map((e) => e && html`<${Link} e=${e} onSelect=${onSelect} note=${apart('−', of.at - e.at)} />`)}</details>`;

function Causes({ selected, chain, onSelect, onMore }) {
  const root = chain.at(-1) ?? selected, [cause] = root.causes;
  const origin = root.kind === 'timer' ? 'a timer of the broker' : root.kind === 'broken' ? 'a check that looks at the whole run' : 'a line of the plan, or a timer';
  return html`<${Section} title="What caused it">
    ${chain.length > 0 && html`<ol class="chain" aria-label="Causes, the closest one first">${chain.map((e, n) => html`<li key=${e.number}>
      <${Link} e=${e} onSelect=${onSelect} note=${apart('−', selected.at - e.at)} /><${Others} of=${chain[n - 1] ?? selected} onSelect=${onSelect} /></li>`)}</ol>`}
    ${cause >= run.first ? html`<button type="button" onClick=${onMore}>Show earlier causes</button>`
      : html`<p class="muted">${cause ? 'The page does not have the earlier events.' : `The chain begins here, with ${origin}.`}</p>`}<//>`;
}

function Faults({ selected, onSelect }) {
  const inForce = Map.groupBy(run.faultsAt(selected), (band) => run.event(band.event));
  const earlier = FAULTS.filter((e) => e.number < selected.number && !inForce.has(e)).slice(-FAULTS_MAX).reverse();
  const ago = (e) => apart('−', selected.at - e.at);
  return html`<${Section} title="Faults in force">${inForce.size ? html`<div class="faults">${[...inForce].map(([e, bands]) => (e
      ? html`<${Link} e=${e} onSelect=${onSelect} note=${ago(e)} />` : bands.map((band) => html`<p>${band.text}</p>`)))}</div>` : html`<p class="muted">None.</p>`}
    ${earlier.length > 0 && html`<details><summary>The last faults before it</summary>${earlier.map((e) => html`<${Link} e=${e} onSelect=${onSelect} note=${ago(e)} />`)}</details>`}<//>`;
}

function State({ selected, chain }) {
  const [showsAll, setShowsAll] = useState(false);
  const logs = [selected, ...chain].find((e) => e.logs.length)?.logs, replicas = run.replicasAt(selected);
  const groups = Map.groupBy(replicas.filter((one) => showsAll || !logs || logs.includes(one.log)), (one) => one.log);
  const number = (label, name) => ({ label, num: true, cell: (one) => count(one[name]) });
  const away = run.faultsAt(selected).filter((band) => band.lane.group === 'broker').map((band) => band.text);
  return html`<${Section} title="Replicas after it" actions=${logs && html`<button type="button" class="quiet" onClick=${() => setShowsAll(!showsAll)}>${showsAll ? 'Show fewer' : 'Show all logs'}</button>`}>
    ${away.length > 0 && html`<p class="muted">${[...new Set(away)].join(', ')}.</p>`}
    ${[...groups].map(([log, rows]) => html`<${Table} label=${'Replicas of log ' + log} rows=${rows} columns=${[
      { label: run.logs.get(log)?.name ?? 'log ' + log, class: 'tight', cell: (one) => html`broker ${one.broker} <span class="muted">${one.voters.includes(one.broker) ? one.role : 'learner'}</span>` },
      number('Term', 'term'), ...(log === 0 ? [number('Commit index', 'commit')] : [number('Start', 'start'), number('End', 'end'), number('Fsynced', 'durable'), number('HW', 'watermark')]),
    ]} />`)}
    <small>With <code>--until ${selected.number}</code>, <code>cargo sim replay</code> prints this state.</small><//>`;
}

export const Details = ({ selected, chain, onSelect, onMore }) => useMemo(() => {
  if (!selected) {
    return html`<aside class="card" aria-label="The selected event"><h2>No event is selected</h2>
      <p class="muted">Click an event, a band or a leader. This panel then shows the events that caused it, and the state of the replicas.</p>
      ${FAULTS.length > 0 && html`<${Section} title="The faults of this run"><div>${FAULTS.slice(0, LISTED_MAX).map((e) => html`<${Link} e=${e} onSelect=${onSelect} note=${run.lapse(e.at)} />`)}</div>
        ${FAULTS.length > LISTED_MAX && html`<small>and ${count(FAULTS.length - LISTED_MAX)} more</small>`}<//>`}</aside>`;
  }
  const effects = run.effectsOf(selected);
  return html`<aside class="card" aria-label="The selected event">
    <div class="selected" role="status"><h2>Event ${selected.number} <span class="muted mono">${run.moment(selected.at)}</span></h2>
      <p class=${'note' + (selected.kind === 'broken' ? ' bad' : '')}>${selected.text}</p></div>
    <${Causes} ...${{ selected, chain, onSelect, onMore }} />
    <${State} selected=${selected} chain=${chain} /><${Faults} selected=${selected} onSelect=${onSelect} />
    ${effects.length > 0 && html`<${Section} title="What it caused"><div class="effects">${effects.slice(0, EFFECTS_MAX).map((e) =>
      html`<${Link} e=${e} onSelect=${onSelect} note=${apart('+', e.at - selected.at)} />`)}</div>
      ${effects.length > EFFECTS_MAX && html`<small>and ${count(effects.length - EFFECTS_MAX)} more events</small>`}<//>`}
  </aside>`;
}, [selected, chain]);
