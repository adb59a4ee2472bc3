// The tables of brokers, partitions, groups and settings. Each appears on more than one screen.
import { Links, List } from './lists.js';
import { html, ago, bytes, count, duration, link, plural, time, useState, Badge, Empty, Field, Table } from './ui.js';

export const TONES = { well: 'ok', warning: 'warn', ill: 'bad' };
export const seconds = (value) => duration(value == null ? null : value * 1000).replace(/^0 ms/, '0 s');

// ---- brokers ----

const brokerTone = ({ state, problem }) => (state !== 'up' ? 'bad' : problem ? 'warn' : 'ok');
export const BrokerState = ({ broker }) => html`<${Badge} kind=${brokerTone(broker)}>${{ up: 'Up', down: 'Down', fenced: 'Fenced' }[broker.state]}<//>`;

export const Disk = ({ total_bytes: total, usable_bytes: free }) => (total > 0
  ? html`${bytes(free)} free<meter aria-label="Used part of the disk" value=${1 - free / total} />` : '–');

// One bar for each shard, and the figure of the busiest. An older broker sends none.
function Shards({ busy }) {
  if (!busy?.length) return '–';
  const label = busy.map((percent, shard) => `Shard ${shard}: ${percent}%`).join(', ');
  return html`${Math.max(...busy)}%<span class="shards" role="img" aria-label=${label} title=${label}>
    ${busy.map((percent) => html`<span style=${{ backgroundSize: `100% ${percent}%` }} />`)}</span>`;
}

export const Brokers = ({ cluster }) => html`<${Table} label="Brokers" rows=${cluster?.brokers} rowKey=${(b) => b.id}
  rowClass=${(b) => brokerTone(b) !== 'ok' && brokerTone(b)} columns=${[
    { label: 'Broker', class: 'tight', cell: (b) => html`<a href=${link(['brokers', b.id])}>Broker ${b.id}</a>${b.id === cluster.controller && html`<${Badge}>Controller<//>`}` },
    { label: 'State', cell: (b) => html`<${BrokerState} broker=${b} />` },
    { label: 'Address', class: 'mono tight', cell: (b) => b.address ?? '–' },
    cluster?.brokers.some((b) => b.rack) && { label: 'Rack', cell: (b) => b.rack ?? '–' },
    { label: 'Version', cell: (b) => b.version ?? '–' },
    { label: 'Up for', num: true, cell: (b) => seconds(b.uptime_seconds) },
    { label: 'Busy', num: true, cell: (b) => html`<${Shards} busy=${b.shards_busy_percent} />` },
    { label: 'Leads', num: true, cell: (b) => count(b.leaders) },
    { label: 'Replicas', num: true, cell: (b) => count(b.replicas) },
    { label: 'Size', num: true, cell: (b) => bytes(b.bytes) },
    { label: 'Disk', num: true, cell: (b) => html`<${Disk} ...${b.disk} />` },
  ]} />${cluster?.brokers.map((b) => b.problem && html`<p class="reason ${brokerTone(b)}"><strong>Broker ${b.id}:</strong> ${b.problem}</p>`)}`;

// ---- partitions ----

export function TopicHealth({ topic }) {
  const problem = [['without_leader', 'without a leader'], ['under_min_isr', 'below min ISR'], ['under_replicated', 'under-replicated']].find(([name]) => topic[name]);
  return html`<${Badge} kind=${TONES[topic.health]}>${problem ? `${plural(topic[problem[0]], 'partition')} ${problem[1]}` : 'Healthy'}<//>`;
}

const PROBLEMS = { no_leader: 'No leader', under_min_isr: 'Below min ISR', under_replicated: 'Under-replicated', moving: 'Moving' };
const REPLICAS = {
  waiting: ['warn', 'waits for an election'], catching_up: ['warn', 'catches up'], moving: ['warn', 'is being added'], down: ['bad', 'is down'], offline: ['bad', 'has a failed disk'],
};

function Replica({ broker, state, lacks }) {
  const [kind, reason] = REPLICAS[state] ?? [];
  return html`<${Badge} kind=${kind}>${broker}${reason && ' ' + reason}${reason && lacks > 0 && `, ${count(lacks)} behind`}<//>`;
}

const When = ({ ms }) => html`<span title=${time(ms)}>${ago(ms)}</span>`;

// With `topic`, the table has the partitions of one topic, and the times of their records.
export const Partitions = ({ topic, ...rest }) => html`<${List} label="Partitions" rowKey=${(p) => p.topic + '/' + p.partition} ...${rest} columns=${[
  !topic && { label: 'Topic', sort: 'topic', class: 'name', cell: (p) => html`<a href=${link(['topics', p.topic, 'partitions'])}>${p.topic}</a>` },
  { label: 'Partition', sort: topic && 'partition', cell: (p) => p.partition },
  { label: 'State', sort: 'health', cell: (p) => html`<${Badge} kind=${TONES[p.health]}>${PROBLEMS[p.problems[0]] ?? 'In sync'}<//>` },
  { label: 'Leader', sort: 'leader', class: 'tight', cell: (p) => (p.leader == null ? '–' : html`<a href=${link(['brokers', p.leader])}>Broker ${p.leader}</a>`) },
  { label: 'Replicas', class: 'tight', cell: (p) => p.replicas.map((replica) => [html`<${Replica} ...${replica} />`, ' ']) },
  { label: 'Epoch', num: true, cell: (p) => count(p.epoch) },
  topic && { label: 'Start', num: true, cell: (p) => count(p.start) },
  topic && { label: 'End', num: true, cell: (p) => count(p.end) },
  { label: 'Records', sort: 'records', num: true, cell: (p) => count(p.records) },
  { label: 'Size', sort: 'bytes', num: true, cell: (p) => bytes(p.bytes) },
  topic && { label: 'Oldest', num: true, cell: (p) => html`<${When} ms=${p.first_time} />` },
  topic && { label: 'Newest', num: true, cell: (p) => html`<${When} ms=${p.last_time} />` },
]} />`;

// ---- groups ----

export const GroupState = ({ state }) => html`<${Badge} kind=${state === 'Stable' ? 'ok' : state === 'Empty' ? '' : 'warn'}>${state}<//>`;
// A sum lacks the partitions whose leader does not answer.
export const atLeast = (n, { is_partial }) => (is_partial && n != null ? '≥ ' : '') + count(n);
export const lag = (group) => atLeast(group.lag, group);
export const isShare = (group) => group.protocol === 'share';
export const SHARE_COLUMNS = ['Waiting', 'Locked', 'Dead'].map((label) => ({ label, num: true, cell: (g) => count(g[label.toLowerCase()]) }));

export const Groups = ({ topic, ...rest }) => html`<${List} label="Groups" rowKey=${(g) => g.name} ...${rest} columns=${[
  { label: 'Group', sort: 'name', class: 'name', cell: (g) => html`<${Links} kind="groups" names=${[g.name]} />${g.is_internal && html`<${Badge}>Internal<//>`}` },
  { label: 'State', sort: 'state', cell: (g) => html`<${GroupState} state=${g.state} />` },
  !topic && { label: 'Topics', class: 'name', cell: (g) => html`<${Links} kind="topics" names=${g.topics ?? []} />` },
  { label: 'Members', sort: !topic && 'members', num: true, cell: (g) => count(g.members) },
  ...(rest.list.data?.items?.some(isShare) ? SHARE_COLUMNS : []),
  { label: 'Lag in records', sort: !topic && 'lag', num: true, cell: lag },
  { label: 'Lag in time', sort: !topic && 'lag_seconds', num: true, cell: (g) => seconds(g.lag_seconds) },
].map((column) => column && (topic ? { ...column, sort: null } : column))} />`;

// ---- settings ----

const ORIGINS = { topic: 'This topic', broker: 'This broker', cluster: 'All brokers', file: 'Broker’s file', default: 'Default' };

// Shows a value, and beside a long number of milliseconds or bytes also what it means.
export function Value({ name, value }) {
  const format = /\.ms$/.test(name) ? duration : /\.bytes$/.test(name) && bytes;
  const meaning = format && /^\d{4,}$/.test(value) && (value.length > 18 ? 'no limit' : format(value));
  return value == null || value === '' ? html`<span class="muted">${value == null ? 'not set' : 'empty'}</span>`
    : html`<code>${value}</code> ${meaning && html`<span class="muted tight">(${meaning})</span>`}`;
}

// Settings that differ from the default come first. `action(setting)` gives the button of a row.
export function Settings({ settings, action }) {
  const [text, setText] = useState('');
  const [showsAll, setShowsAll] = useState(false);
  if (settings === null) return html`<${Empty} title="The settings are not available">They need a broker that answers, and an ACL that allows DESCRIBE_CONFIGS.<//>`;
  const rank = (s) => Object.keys(ORIGINS).indexOf(s.origin);
  const rows = settings?.filter((s) => (showsAll || text || s.has_effect || s.origin !== 'default') && `${s.name} ${s.meaning}`.toLowerCase().includes(text.toLowerCase()))
    .sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
  return html`<div class="row">
      <input class="search" type="search" aria-label="Search settings" placeholder="Search settings" value=${text} onInput=${(e) => setText(e.target.value)} />
      <${Field} type="checkbox" label="Show settings without effect" checked=${showsAll} onValue=${setShowsAll} /></div>
    <${Table} label="Settings" rows=${rows} rowKey=${(s) => s.name} empty=${html`<${Empty} title="No setting matches" />`} columns=${[
      { label: 'Setting', class: 'prose', cell: (s) => html`<code>${s.name}</code><small>${s.meaning}</small>` },
      { label: 'Value', class: 'name', cell: (s) => (s.is_sensitive ? html`<span class="muted">hidden</span>` : html`<${Value} ...${s} />`) },
      { label: 'Origin', class: 'tight', cell: (s) => html`${s.origin === 'default' ? html`<span class="muted">Default</span>`
        : html`<${Badge} kind="set">${ORIGINS[s.origin] ?? s.origin}<//>`}${!s.has_effect && html`<small>No effect in Ottla</small>`}` },
      action && { num: true, cell: action },
    ]} />`;
}
