// @ts-check
// The list of connectors, and one connector with its tasks.
import { post, url, useAction, usePoll } from '../api.js';
import { Links } from '../lists.js';
import { Password, login, needsPassword } from '../password.js';
import { html, announce, bytes, count, duration, me, Badge, Empty, Facts, Page, Problem, Section, Table } from '../ui.js';

const State = ({ state }) => state && html`<${Badge} kind=${{ RUNNING: 'ok', FAILED: 'bad' }[state] ?? 'warn'}>${state}<//>`;
const cause = (row) => row.cause && (row.cause_age_ms == null ? '' : `For ${duration(row.cause_age_ms)}: `) + row.cause;
const kind = (row) => row.class?.split('.').at(-1) ?? '–';

// Apache's workers report no lag, but a sink's group has it. A source's lag is in bytes.
function useLag(rows) {
  const asks = (row) => row.type === 'sink' && row.lag == null;
  const { data } = usePoll(rows.some(asks) ? url(['groups'], { q: 'connect-' + (rows.length > 1 ? '' : rows[0].name) }) : null);
  return (row) => (row.type === 'sink' ? count(row.lag ?? data?.items.find((group) => group.name === 'connect-' + row.name)?.lag) : bytes(row.lag_bytes));
}

function Overview({ has_worker, items }) {
  const lag = useLag(items);
  const empty = has_worker ? html`<${Empty} title="No connectors yet"><a href="docs/connectors.html">Read the tutorial</a><//>`
    : html`<${Empty} title="No Connect worker" command="ottla connect serve">
      Start one, and restart this broker with its address: <code>ottla.console.connect.url=http://127.0.0.1:8083</code><//>`;
  return html`<${Table} label="Connectors" rows=${items} rowKey=${(row) => row.name} empty=${empty} columns=${[
    { label: 'Connector', class: 'name', cell: (row) => html`<${Links} kind="connectors" names=${[row.name]} />` },
    { label: 'State', class: 'prose', cell: (row) => html`${State(row)}<small>${cause(row)}</small>` },
    { label: 'Type', cell: (row) => row.type },
    { label: 'Class', cell: kind },
    { label: 'Lag', num: true, cell: lag },
    { label: 'Kept by its slot', num: true, cell: (row) => bytes(row.retained_bytes) },
  ]} />`;
}

// The SQL screen shows this too.
export const Status = ({ status, topics, cause: shown }) => html`<${Section} title="Tasks">
    <${Table} label="Tasks" rows=${status.tasks} empty=${html`<${Empty} title="No task runs" />`} columns=${[
      { label: 'Task', cell: (task) => task.id },
      { label: 'State', cell: State },
      { label: 'Worker', class: 'mono', cell: (task) => task.worker_id },
      { label: 'Activity', class: 'prose', cell: (task) => task.problem || task.activity || '–' },
    ]} />${status.tasks[0]?.warnings?.map((text) => html`<p class="note warn">${text}</p>`)}
    ${[...new Set([status.connector, ...status.tasks].map((part) => part.trace))].map((trace) => trace && trace !== shown && html`<pre tabindex="0">${trace}</pre>`)}<//>
  <${Section} title="Topics"><p><${Links} kind="topics" names=${topics} most=${100} /></p><//>`;

function Connector(row) {
  const lag = useLag([row]);
  return html`<${Problem} error=${cause(row)} /><${Facts} items=${[['Type', row.type], ['Class', kind(row)],
    ['Lag', lag(row)], row.retained_bytes != null && ['Kept by its slot', bytes(row.retained_bytes)]]} />
    <${Status} ...${row} />`;
}

export default function Connectors({ parts: [, name] }) {
  const action = useAction();
  const { data, error, reload } = usePoll(url(name ? ['connectors', name] : ['connectors']), 2000, login.headers);
  const send = async (verb) => {
    await post(url(['connectors', name, verb]), {}, login.headers);
    announce(`The worker will ${verb} ${name}.`);
    reload();
  };
  const actions = name && data && !me.read_only && (/PAUSED|STOPPED/.test(data.state) ? ['Resume'] : ['Pause', 'Restart']).map((verb) =>
    html`<button aria-busy=${action.busy} onClick=${() => action.run(() => send(verb.toLowerCase()))}>${verb}</button>`);
  return html`<${Page} title=${name ?? 'Connectors'} parent=${name && ['Connectors', '#/connectors']} badge=${data && State(data)} actions=${actions}>
    ${needsPassword(error) ? html`<${Password} server="Connect worker" part="connectors" onDone=${reload} />` : html`<${Problem} error=${action.error ?? error} />`}
    ${data && html`<${name ? Connector : Overview} ...${data} />`}<//>`;
}
