// The first screen: one sentence of health, counts, plots, brokers and advice.
import { url, usePoll } from '../api.js';
import { Links } from '../lists.js';
import { Brokers, TONES } from '../tables.js';
import { html, bytes, compact, count, duration, me, useMemo, Empty, Facts, Page, Plot, Problem, Section } from '../ui.js';

// Title, format, and the label of each series.
const PLOTS = [
  ['Throughput', (n) => (n == null ? '–' : bytes(n) + '/s'), { bytes_in: 'in', bytes_out: 'out' }],
  ['Records written', (n) => (n == null ? '–' : compact(n) + '/s'), { records_in: '' }],
  ['Latency, p99', duration, { produce_p99_ms: 'produce', fsync_p99_ms: 'fsync' }],
];

function Plots() {
  const { data } = usePoll(url(['series'], { name: PLOTS.flatMap((plot) => Object.keys(plot[2])).join(), since: -600000, step: 2 }));
  return useMemo(() => {
    // A young cluster fills the whole width.
    const first = Math.max(0, data?.series.bytes_in.total.findIndex((n) => n != null) ?? 0);
    const times = data?.times.slice(first) ?? [];
    const end = times.at(-1) ?? Date.now();
    return html`<div class="grid plots">${PLOTS.map(([title, format, labels]) => html`<${Plot} title=${title} format=${format} times=${times}
      range=${[Math.min(times[0] ?? end, end - 30000), end]}
      lines=${Object.entries(labels).map(([name, label]) => ({ label, values: data?.series[name].total.slice(first) ?? [] }))} />`)}</div>`;
  }, [data]);
}

export default function Overview() {
  const { data: cluster, error } = usePoll(url(['cluster']), 500);
  const counts = cluster?.counts;
  const address = cluster?.brokers[0]?.address;
  const option = address && address !== '127.0.0.1:9092' ? ' --bootstrap ' + address : '';
  const problems = (n, problem) => (n ? html`<a href=${'#/brokers?problem=' + problem}>${count(n)}</a>` : count(n));
  return html`<${Page} title="Overview" actions=${cluster && html`<span class="muted">Cluster <code>${cluster.id}</code></span>`}>
    <${Problem} error=${error} />
    ${cluster && html`
      <p class="health card ${error ? '' : TONES[cluster.health.level]}" role="status">${error && 'Last known state: '}${cluster.health.sentence}</p>
      <${Facts} items=${[
        ['Brokers up', html`<a href="#/brokers">${counts.brokers_up} of ${counts.brokers}</a>`],
        ['Topics', html`<a href="#/topics?internal=1">${count(counts.topics)}</a>`],
        ['Groups', html`<a href="#/groups?internal=1">${count(counts.groups)}</a>`],
        ['Partitions', count(counts.partitions)],
        ['Under-replicated', problems(counts.under_replicated, 'under_replicated')],
        ['Without a leader', problems(counts.without_leader, 'no_leader')],
      ]} />
      ${counts.topics === 0 && html`<${Empty} title="This cluster has no topics yet"
        command=${['ottla topic create greetings', 'echo hello | ottla produce greetings'].map((line) => line + option).join('\n')}>
        <a href="#/topics">Create a topic</a> here, or in a terminal:<//>`}
      ${me.cluster_operations?.includes('DESCRIBE') && html`<${Plots} />`}
      <${Section} title="Brokers"><${Brokers} cluster=${cluster} /><//>
      ${cluster.advice.length > 0 && html`<${Section} title="Advice"><ul class="card advice">${cluster.advice.map((advice) => html`<li key=${advice.kind}>
        <span>${advice.sentence}</span><span><${Links} kind=${advice.about + 's'} names=${advice.names.slice(0, 5)} most=${5} />${advice.count > 5 && ' …'}</span></li>`)}</ul><//>`}`}
  <//>`;
}
