// The brokers and all partitions: who leads, who lags and why. With an id in the address, one broker.
import { url, usePoll } from '../api.js';
import { useList } from '../lists.js';
import { Brokers, BrokerState, Disk, Partitions, Settings, seconds } from '../tables.js';
import { html, bytes, count, link, setQuery, Badge, Empty, Facts, Page, Problem, Section, Table, Tabs } from '../ui.js';

const FILTERS = [['', 'All partitions'], ['any', 'With a problem'], ['no_leader', 'Without a leader'], ['under_min_isr', 'Below min ISR'],
  ['under_replicated', 'Under-replicated'], ['moving', 'Moving']];

function PartitionList({ broker, query }) {
  const problem = query.get('problem') ?? '';
  const list = useList(['partitions'], query, { sort: 'health', problem, broker, limit: 50 });
  return html`<${Partitions} list=${list} search="Search by topic" empty=${html`<${Empty} title=${problem ? 'No partition has this problem' : 'No partitions yet'} />`}>
    <select aria-label="Show" value=${problem} onInput=${(e) => setQuery({ problem: e.target.value, after: null })}>
      ${FILTERS.map(([value, text]) => html`<option value=${value}>${text}</option>`)}</select><//>`;
}

const Folders = ({ folders }) => html`<${Table} label="Data folders" rows=${folders ?? []} empty=${html`<${Empty} title="The data folders are not available" />`} columns=${[
  { label: 'Folder', class: 'name mono', cell: (f) => f.path },
  { label: 'State', cell: (f) => html`<${Badge} kind=${f.is_offline ? 'bad' : f.is_cordoned ? 'warn' : 'ok'}>${f.is_offline ? 'Offline' : f.is_cordoned ? 'Cordoned' : 'Online'}<//>` },
  { label: 'Replicas', num: true, cell: (f) => count(f.replicas) },
  { label: 'Size', num: true, cell: (f) => bytes(f.bytes) },
  { label: 'Disk', num: true, cell: (f) => html`<${Disk} ...${f} />` },
]} />`;

function Broker({ id, tab = 'partitions', query }) {
  const { data: broker, error } = usePoll(url(['brokers', id]), 1000);
  const tabs = ['Partitions', 'Folders', 'Settings'].map((text) => [text, link(['brokers', id, text.toLowerCase()]), text.toLowerCase() === tab]);
  return html`<${Page} title=${'Broker ' + id} parent=${['Brokers', '#/brokers']} badge=${broker && html`<${BrokerState} broker=${broker} />`}
    actions=${broker && html`<code class="muted">${broker.address}</code>`}>
    <${Tabs} label="Broker" tabs=${tabs} /><${Problem} error=${error} />
    ${broker?.problem && html`<p class="note ${broker.state === 'up' ? 'warn' : 'bad'}">${broker.problem}</p>`}
    ${broker && (tab === 'settings' ? html`<${Settings} settings=${broker.settings} />` : tab === 'folders' ? html`<${Folders} folders=${broker.folders} />` : html`
      <${Facts} items=${[['Leads', count(broker.leaders)], ['Replicas', count(broker.replicas)], ['Size', bytes(broker.bytes)],
        ['Up for', seconds(broker.uptime_seconds)], ['Version', broker.version ?? '–'], broker.rack && ['Rack', broker.rack]]} />
      ${broker.shards_busy_percent && html`<${Facts} items=${broker.shards_busy_percent.map((percent, shard) => ['Shard ' + shard, percent + '% busy'])} />`}
      <${PartitionList} broker=${id} query=${query} />`)}<//>`;
}

function All({ query }) {
  const { data: cluster, error } = usePoll(url(['cluster']), 500);
  return html`<${Page} title="Brokers"><${Problem} error=${error} /><${Brokers} cluster=${cluster} />
    <${Section} title="Partitions"><${PartitionList} query=${query} /><//><//>`;
}

export default ({ parts: [, id, tab], query }) => (id == null ? html`<${All} query=${query} />` : html`<${Broker} id=${id} tab=${tab} query=${query} />`);
