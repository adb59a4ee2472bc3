// @ts-check
// SQL: the editor, the lists of streams, tables and queries, and a page for each of them.
import { post, url, useAction, usePoll } from '../api.js';
import { Password, login, needsPassword } from '../password.js';
import { Editor } from '../sql-editor.js';
import { html, count, go, link, me, Badge, Confirm, Empty, Facts, Opener, Page, Problem, Section, Table } from '../ui.js';
import { Status } from './connectors.js';

const quoted = (name) => '`' + name.replaceAll('`', '``') + '`';
const linkTo = (...parts) => html`<a href=${link(parts)}>${parts.at(-1)}</a>`;
const State = ({ state }) => state && html`<${Badge} kind=${{ RUNNING: 'ok', ERROR: 'bad' }[state] ?? 'warn'}>${state}<//>`;

function typeName({ type, fields, keySchema, memberSchema, parameters }) {
  const inner = fields?.map((field) => `${field.name} ${typeName(field.schema)}`) ?? [keySchema, memberSchema].filter(Boolean).map(typeName);
  return type + (inner.length ? `<${inner.join(', ')}>` : parameters?.precision ? `(${parameters.precision}, ${parameters.scale})` : '');
}

const Columns = ({ fields }) => html`<${Table} label="Columns" rows=${fields} columns=${[
  { label: 'Column', class: 'name', cell: (field) => [field.name, ' ', field.type && html`<${Badge}>${field.type}<//>`] },
  { label: 'Type', class: 'mono', cell: (field) => typeName(field.schema) },
]} />`;

const Sources = ({ rows }) => html`<${Table} label="Streams and tables" rows=${rows}
  empty=${html`<${Empty} title="No streams or tables yet"><a href="docs/sql.html">Read the tutorial</a><//>`} columns=${[
    { label: 'Name', class: 'name', cell: (row) => linkTo('sql', 'sources', row.name) },
    { label: 'Type', cell: (row) => row.type },
    { label: 'Topic', class: 'name', cell: (row) => linkTo('topics', row.topic) },
    { label: 'Format', cell: (row) => row.valueFormat },
  ]} />`;

const Queries = ({ rows }) => html`<${Table} label="Queries" rows=${rows} empty=${html`<${Empty} title="No queries" />`} columns=${[
  { label: 'Query', class: 'name', cell: (row) => linkTo('sql', 'queries', row.id) },
  { label: 'State', cell: (row) => [State(row), row.pauseReason && ` ${row.pauseReason}`] },
  { label: 'Type', cell: (row) => row.queryType },
  { label: 'Engine', cell: (row) => row.engine },
  { label: 'Lag in records', num: true, cell: (row) => count(row.lag) },
  { label: 'Skipped or failed rows', num: true, cell: (row) => count(row.failedRows) },
]} />`;

// A step of the graph, below the steps that feed it. The style sheet draws the lines.
const Step = ({ nodes, node }) => html`<li>
  ${node.inputs.length > 0 && html`<ul>${node.inputs.map((id) => html`<${Step} nodes=${nodes} node=${nodes.find((input) => input.id === id)} />`)}</ul>`}
  <p class="note"><strong>${node.kind}</strong> <code>${node.label}</code></p></li>`;

const Query = ({ statementText, fields, queryErrors, metrics, engine, executionPlan, graph, sinks, author }) => html`
  ${queryErrors?.map((error) => html`<${Problem} error=${error.errorMessage} />`)}
  ${metrics && html`<${Facts} items=${[['Engine', engine], ...(author ? [['Author', author]] : []), ['Lag in records', count(metrics.lag)],
    ['Records in', count(metrics.recordsIn)], ['Records out', count(metrics.recordsOut)], ['Bad records', count(metrics.badRecords)],
    ['Failed expressions', count(metrics.failedExpressions)], ['Late rows', count(metrics.lateRows)], ['Null keys', count(metrics.nullKeys)]]} />`}
  <pre>${statementText}</pre>
  ${graph?.nodes.length > 0 && html`<ul class="graph table" aria-label="Graph" tabindex="0">
    <${Step} nodes=${graph.nodes} node=${{ kind: 'SINK', label: sinks[0] ?? 'the client', inputs: [graph.nodes.at(-1).id] }} /></ul>`}
  ${engine === 'flink' && html`<pre>${executionPlan}</pre>`}<${Columns} fields=${fields} />`;

const Source = (source) => html`<${Sources} rows=${[source]} /><pre>${source.statement}</pre><${Columns} fields=${source.fields} />
  <${Queries} rows=${[...source.writeQueries, ...source.readQueries]} />`;

// The result of a statement. A list without a form of its own gets a column for each member.
function Entity({ entity }) {
  const { message = entity.commandStatus?.message, sourceDescription, queryDescription } = entity;
  if (message) return html`<p class="note ok" role="status">${message}</p>`;
  if (entity.info || entity.connectorName) {
    return html`<p class="note ok" role="status">${entity.info ? ['Created connector ', linkTo('connectors', entity.info.name)] : `Dropped connector ${entity.connectorName}`}</p>
      ${entity.warnings.map((warning) => html`<p class="note warn">${warning.message}</p>`)}`;
  }
  if (entity.status?.connector) return html`<${Status} ...${entity} />`;
  if (entity.queries) return html`<${Queries} rows=${entity.queries} />`;
  const described = (sourceDescription ? [sourceDescription] : entity.sourceDescriptions)?.map(Source)
    ?? (queryDescription ? [queryDescription] : entity.queryDescriptions)?.map(Query);
  const rows = entity.topics?.map(({ name, replicaInfo }) => ({ name, partitions: replicaInfo.length, replicas: replicaInfo[0] }))
    ?? Object.values(entity).find((value) => value?.[0] instanceof Object)
    ?? Object.entries(entity.types ?? {}).map(([name, schema]) => ({ name, type: typeName(schema) }));
  const text = (value) => (typeof value === 'string' ? value : JSON.stringify(value));
  return described ?? html`<${Table} label="Result" rows=${rows} empty=${html`<p class="note">No rows.</p>`}
    columns=${Object.keys(rows[0] ?? {}).map((label) => ({ label, cell: (row) => text(row[label]) }))} />`;
}

function QueryActions({ id, state, queryType, action, reload }) {
  const send = (verb) => post(url(['sql', 'statements']), { sql: `${verb} ${quoted(id)};` }, login.headers);
  const verb = state === 'PAUSED' ? 'Resume' : 'Pause';
  return html`${queryType === 'PERSISTENT' && html`<button aria-busy=${action.busy} onClick=${() => action.run(() => send(verb).then(reload))}>${verb}</button>`}
    <${Opener} class="danger" dialog=${(close) => html`<${Confirm} title="Terminate the query" name=${id} submit="Terminate" onClose=${close}
      onSubmit=${() => send('Terminate').then(() => go(['sql']))}><p>You can't resume it. Its topic stays.</p><//>`}>Terminate<//>`;
}

function Overview({ has_server, streams, tables, queries, reload }) {
  return has_server ? html`<${Editor} Entity=${Entity} onChange=${reload} />
    <${Section} title="Streams and tables"><${Sources} rows=${[...streams, ...tables]} /><//><${Section} title="Queries"><${Queries} rows=${queries} /><//>`
    : html`<${Empty} title="No SQL server" command="ottla sql serve">
      Start one, and restart this broker with its address: <code>ottla.console.sql.url=http://127.0.0.1:8088</code><//>`;
}

export default function Sql({ parts: [, kind, name] }) {
  const isQuery = kind === 'queries', action = useAction();
  const { data, error, reload } = usePoll(url(name ? ['sql', isQuery ? kind : 'sources', name] : ['sql']), 2000, login.headers);
  const actions = name && isQuery && data && !me.read_only && html`<${QueryActions} ...${data} action=${action} reload=${reload} />`;
  return html`<${Page} title=${name ?? 'SQL'} parent=${name && ['SQL', '#/sql']} badge=${data && State(data)} actions=${actions}>
    ${needsPassword(error) ? html`<${Password} server="SQL server" part="sql" onDone=${reload} />` : html`<${Problem} error=${action.error ?? error} />`}
    ${error?.error === 'SQL_SERVER_NOT_AVAILABLE' && html`<p>Check that <code>ottla sql serve</code> runs there. This page keeps trying.</p>`}
    ${data && html`<${name ? isQuery ? Query : Source : Overview} ...${data} reload=${reload} />`}<//>`;
}
