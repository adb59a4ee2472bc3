// The records of a topic: search, live view, one record in detail, export and writing. The address holds the whole search.
import { get, post, stream, url, usePoll } from '../api.js';
import { html, useState, useEffect, useRef, useMemo, TopicPage, Table, Field, Dialog, Badge, Empty, Problem } from '../ui.js';
import { announce, link, me, setQuery, bytes, count, indented, plural, timeMs } from '../ui.js';

// The page keeps so many rows, each with at most 1,000 characters. The table starts with one page of them.
const ROWS_MAX = 2000, PAGE = 100;
// A request may have 1 MiB, and escapes make a value longer.
const AGAIN_BYTES_MAX = 7e5;
const SEARCH = ['q', 'filter', 'key', 'from', 'to', 'partitions', 'limit', 'isolation', 'key_format', 'value_format'];
const FORMATS = [['', 'Automatic'], ['json', 'JSON'], ['text', 'Text'], ['hex', 'Hex']];
const EXAMPLES = [
  'value.total > 100 && headers.source == "web"', 'value.items.exists(i, i.sku.startsWith("A-"))',
  'has(value.error) || value_text.matches("time(d )?out")', 'value == null',
];

const idOf = (record) => `${record.partition}/${record.offset}`;
const formatOf = (part) => (part.note ? `${part.format}, ${part.note}` : part.format);

// The table shows times in the browser's zone, so the form takes them in that zone too. The address gets them in UTC.
const withZone = (text) => (/^\d{4}-\d\d-\d\d[ T][\d:.]+$/.test(text) && new Date(text.replace(' ', 'T')).toJSON()) || text;

// Sixteen bytes in each line, with their text beside them.
const dump = (hex) => hex.replace(/.{1,32}/g, (line, at) => {
  const pairs = line.match(/../g), letters = pairs.map((pair) => (pair >= '20' && pair < '7f' ? String.fromCharCode(parseInt(pair, 16)) : '.'));
  return `${(at / 2).toString(16).padStart(4, '0')}  ${pairs.join(' ').padEnd(47)}  ${letters.join('')}\n`;
});

// Runs the search of this address. Records arrive faster than a page can draw, so it draws at most ten times a second.
function useSearch(topic, search, turn) {
  const [, redraw] = useState();
  const run = useMemo(() => ({ rows: [], dropped: 0, readBefore: 0 }), [url([topic], search), turn]);
  const draw = () => { run.timer ??= setTimeout(() => { run.timer = null; redraw({}); }, run.drawn ? 100 : 0); };
  const keep = (record) => {
    // A row keeps a copy of its beginning, because a slice would hold the whole text. The detail view asks for the record again.
    const short = (part) => part && { ...part, text: [...part.text.slice(0, 240)].join('') };
    const headers = [...record.headers.slice(0, 4).map((h) => `${h.key.slice(0, 40)}=${h.value?.text.slice(0, 40) ?? ''}`).join(' ')].join('');
    const row = { ...record, key: short(record.key), value: short(record.value), headers };
    if (search.to === 'live' && (record.is_live || (search.from ?? 'newest') !== 'newest')) run.rows.unshift(row);
    else run.rows.push(row);
    if (run.rows.length <= ROWS_MAX) return;
    run.dropped++;
    if (search.to === 'live') run.rows.pop();
    else run.rows.shift();
  };
  const start = (resume) => {
    const { signal } = run.control = new AbortController();
    Object.assign(run, { isRunning: true, end: null, error: null, progress: null, readBefore: run.readBefore + (run.end?.read ?? 0) });
    stream(url(['topics', topic, 'records'], { ...search, resume }), (name, data) => {
      if (name === 'record') keep(data);
      else run.progress = data;
      if (name === 'end') run.end = data;
      draw();
    }, signal).then(() => {
      if (!run.end && !signal.aborted) throw Error('The broker has ended the search. A search lasts an hour at most.');
    }).catch((error) => { run.error = error; }).finally(() => { run.isRunning = false; draw(); });
    draw();
  };
  useEffect(() => {
    start();
    return () => run.control.abort();
  }, [run]);
  run.drawn = run.rows.length > 0;
  return { ...run, stop: () => run.control.abort(), more: () => start(run.end.next) };
}

function SearchForm({ search, error, onSearch }) {
  const form = useRef(), [draft, setDraft] = useState(search);
  useEffect(() => setDraft(search), [url([], search)]);
  const bind = (name) => ({ name, value: draft[name] ?? '', onValue: (value) => setDraft((old) => ({ ...old, [name]: value })) });
  const place = error?.status === 400 && /^the filter fails at character (\d+): (.*)/s.exec(error.message);
  const letters = [...search.filter ?? ''], at = place ? place[1] - 1 : 0;
  const submit = (event) => {
    event.preventDefault();
    onSearch({ ...draft, from: withZone(draft.from), to: withZone(draft.to) });
  };
  const isRefined = useMemo(() => SEARCH.slice(5).some((name) => search[name]) || !!search.key, []);
  return html`<form ref=${form} class="stack card" role="search" aria-label="Records" onSubmit=${submit}>
    <div class="toolbar">
      <${Field} label="Contains" class="grow" placeholder="In key, value or headers" ...${bind('q')} />
      <${Field} label="Filter (CEL)" class="filter" placeholder=${EXAMPLES[0]} aria-invalid=${!!place} ...${bind('filter')} />
      <${Field} label="From" class="place" list="froms" placeholder="newest" ...${bind('from')} />
      <${Field} label="To" class="place" list="tos" placeholder="the end" ...${bind('to')} />
      <button class="primary">Search</button>
    </div>
    <datalist id="froms">${['newest', 'oldest', '-5m', '-1h', '-1d'].map((value) => html`<option value=${value} />`)}</datalist>
    <datalist id="tos">${['live', '-5m', '-1h', '-1d'].map((value) => html`<option value=${value} />`)}</datalist>
    ${place ? html`<p class="note bad" role="alert">The filter is wrong at character ${place[1]}: ${place[2]}.<br />
      <code>${letters.slice(0, at).join('')}<mark>${letters[at] ?? '…'}</mark>${letters.slice(at + 1).join('')}</code></p>`
      : html`<${Problem} error=${error} />`}
    <details open=${isRefined}><summary>More options and examples</summary><div class="stack">
      <div class="fields">
        <${Field} label="Exact key" hint="Reads only the key's partition." ...${bind('key')} />
        <${Field} label="Partitions" placeholder="all" hint="For example 0,2" ...${bind('partitions')} />
        <${Field} label="Limit" type="number" min="0" max=${ROWS_MAX} placeholder="100" ...${bind('limit')} />
        <${Field} label="Transactions" options=${[['', 'Committed only'], ['read_uncommitted', 'All, with markers']]} ...${bind('isolation')} />
        <${Field} label="Show keys as" options=${FORMATS} ...${bind('key_format')} />
        <${Field} label="Show values as" options=${FORMATS} ...${bind('value_format')} />
      </div>
      <small>From and To take an offset, an age such as -5m, or a time such as 2026-01-31 18:30. A filter knows
        key, value, headers, partition, offset and timestamp, and key_text and value_text as plain strings.</small>
      <div class="row">${EXAMPLES.map((filter) => html`<button type="button" class="example" onClick=${() => {
        setDraft({ ...draft, filter });
        form.current.elements.filter.focus();
      }}><code>${filter}</code></button>`)}</div>
    </div></details></form>`;
}

function Part({ title, part, download }) {
  const text = useMemo(() => part && (part.format === 'hex' ? dump(part.text) : part.format === 'json' && !part.is_cut ? indented(part.text) : part.text), [part]);
  return html`<section><div class="head"><h3>${title}</h3>
      <small>${part ? `${bytes(part.bytes)}, ${formatOf(part)}` : title === 'Value' ? 'null: a tombstone' : 'null'}</small>
      ${part && html`<a class="actions" href=${download} download>Download the ${title.toLowerCase()}</a>`}</div>
    ${part && html`<pre class="content" tabindex="0" role="group" aria-label=${title}>${text}</pre>`}
    ${part?.is_cut && html`<p class="note warn">This shows the first 64 KiB. The download has all bytes, and an export has all of the decoded text.</p>`}</section>`;
}

function Detail({ topic, partition, offset, search, onAgain }) {
  const path = ['topics', topic, 'records', partition, offset], { isolation, key_format, value_format } = search;
  const { data: record, error } = usePoll(url(path, { isolation, key_format, value_format }), 0);
  const [failure, setFailure] = useState();
  const part = (title, name) => html`<${Part} title=${title} part=${record[name]} download=${url([...path, name], { isolation })} />`;
  const here = link(path.slice(0, 3), { partition, offset, isolation });
  const copy = async () => {
    await navigator.clipboard.writeText(new URL(here, location));
    announce('The link is on the clipboard.');
  };
  // The export has every byte of the record, which the decoded text has not.
  const again = async () => {
    if ((record.key?.bytes ?? 0) + (record.value?.bytes ?? 0) > AGAIN_BYTES_MAX) throw Error('This record is too large for the form.');
    const whole = await get(url(path.slice(0, 3), { format: 'jsonl', partitions: partition, from: offset, to: offset, isolation }));
    if (!whole.headers) throw Error(whole.message ?? 'The broker no longer has this record.');
    onAgain(whole);
  };
  return html`<${Dialog} wide title=${`Partition ${partition}, offset ${offset}`} onClose=${() => setQuery({ partition: null, offset: null })}>
    <${Problem} error=${error ?? failure} always />
    ${record && html`<div class="row"><span>${timeMs(record.timestamp)}</span>${record.marker && html`<${Badge}>Marker: ${record.marker}<//>`}
        <div class="actions"><a href=${here}>Link to this record</a>
          ${navigator.clipboard && html`<button type="button" onClick=${() => copy().catch(setFailure)}>Copy the link</button>`}
          ${onAgain && !record.marker && html`<button type="button" onClick=${() => again().catch(setFailure)}>Send again…</button>`}</div></div>
      ${part('Key', 'key')}${part('Value', 'value')}
      ${record.headers.length > 0 && html`<${Table} label="Headers" rows=${record.headers} columns=${[
        { label: 'Header', class: 'name', cell: (h) => html`<code>${h.key}</code>` },
        { label: 'Value', class: 'prose', cell: (h) => (h.value ? html`<code>${h.value.text}${h.value.is_cut && '…'}</code>` : html`<${Badge}>null<//>`) },
        { label: 'Format', cell: (h) => h.value && formatOf(h.value) },
      ]} />`}
      ${record.header_count > record.headers.length && html`<p class="note warn">This shows ${record.headers.length} of ${count(record.header_count)} headers. An export has all.</p>`}`}
  <//>`;
}

// `record` is a line of an export, or empty. A part that the user does not touch keeps its bytes.
function Write({ topic, record, onClose, onDone }) {
  const fieldOf = (part) => ({ text: part?.base64 ?? part ?? '', as: part === null ? 'null' : part?.base64 ? 'base64' : 'text' });
  const [parts, setParts] = useState({ key: fieldOf(record.key), value: fieldOf(record.value) });
  // The record's own partition is the default only as long as its key stays.
  const [file, setFile] = useState(), [partition, setPartition] = useState();
  const part = (name, label, rest) => {
    const set = (change) => setParts((old) => ({ ...old, [name]: { ...old[name], ...change } })), { text, as } = parts[name];
    return html`<div class="fields"><${Field} label=${label} class="filter" disabled=${as === 'null'} value=${text} onValue=${(text) => set({ text })} ...${rest} />
      <${Field} label=${`${label} is`} class="place" value=${as} onValue=${(as) => set({ as })}
        options=${[['text', 'Text'], ['base64', 'Base64'], ['null', name === 'key' ? 'Null' : 'Tombstone']]} /></div>`;
  };
  const send = async (form) => {
    const bytesOf = ({ text, as }) => (as === 'null' ? null : as === 'text' ? text : { base64: text.replace(/\s/g, '') });
    let headers;
    try { headers = JSON.parse(form.headers || '[]'); } catch { throw Error('The headers must be JSON, such as {"source": "web"}.'); }
    const key = parts.key.text || record.key === '' ? bytesOf(parts.key) : null;
    const one = { key, value: bytesOf(parts.value), headers, partition: form.partition ? +form.partition : null };
    const { records, partitions: [first] } = await post(url(['topics', form.topic, 'records']), file ?? one);
    announce(`Wrote ${records > 1 ? plural(records, 'record') : `offset ${first.offset_first} of partition ${first.partition}`} to ${form.topic}.`);
    onDone();
  };
  return html`<${Dialog} wide title=${record.offset ? 'Send a record again' : 'Write a record'} submit="Write" onSubmit=${send} onClose=${onClose}>
    ${!file && html`${part('key', 'Key')}${part('value', 'Value', { rows: 7 })}
      <${Field} label="Headers" name="headers" placeholder='{"source": "web"}' defaultValue=${record.headers?.length ? JSON.stringify(record.headers) : ''} />`}
    <div class="fields"><${Field} label="Topic" name="topic" required defaultValue=${topic} />
      ${!file && html`<${Field} label="Partition" name="partition" type="number" min="0" placeholder="by key"
        value=${partition ?? (parts.key.text === fieldOf(record.key).text ? record.partition : null) ?? ''} onValue=${setPartition} />`}
      ${!record.offset && html`<${Field} label="Or a file of JSON lines" type="file" hint="As an export has them, up to 1 MiB." onChange=${(e) => setFile(e.target.files[0])} />`}</div>
  <//>`;
}

function status({ isRunning, progress, end, error, rows, dropped, readBefore }) {
  if (!progress) return error ? '' : 'Searching…';
  const matched = rows.length + dropped;
  const found = `${plural(matched, 'record')} found, ${count(Math.max(matched, readBefore + progress.read))} read`;
  if (isRunning) return progress.is_live ? `Live: ${found}.` : `Searching: ${found}, ${Math.floor(100 * progress.done / (progress.total || 1))} % done.`;
  return `${found}. ${{ limit: 'There may be more.', end_of_log: 'The search is complete.' }[end?.reason] ?? 'The search has stopped.'}`;
}

// A screen reader gets the state every five seconds, and the end at once.
function Status({ text, isRunning }) {
  const spoken = useRef({ at: 0 });
  if (!isRunning || Date.now() - spoken.current.at > 5000) spoken.current = { text, at: isRunning ? Date.now() : 0 };
  return html`<p class="grow muted progress" aria-hidden="true">${text}</p><p class="unseen" role="status">${spoken.current.text}</p>`;
}

export default function Records({ parts: [, topic], query }) {
  const search = Object.fromEntries(SEARCH.filter((name) => query.get(name)).map((name) => [name, query.get(name)]));
  const [turn, setTurn] = useState(0), [paused, setPaused] = useState(), [shown, setShown] = useState(PAGE), [writing, setWriting] = useState();
  const run = useSearch(topic, search, turn), { progress, end } = run, isLive = search.to === 'live';
  const operations = usePoll(url(['topics', topic]), 0).data?.operations;
  const mayWrite = !me.read_only && (operations?.includes('WRITE') ?? true);
  useEffect(() => { setPaused(); setShown(PAGE); }, [run.rows]);
  const find = (values) => {
    const changes = Object.fromEntries(SEARCH.map((name) => [name, values[name] || null]));
    if (SEARCH.every((name) => changes[name] == search[name])) setTurn(turn + 1);
    else setQuery(changes);
  };
  const rows = paused ?? run.rows, partition = query.get('partition'), offset = query.get('offset');
  const more = () => {
    setShown(isLive || shown < rows.length ? shown + 5 * PAGE : ROWS_MAX);
    if (shown >= rows.length && !run.isRunning) run.more();
  };
  const exported = (format, label) => html`<a class="button" download
    href=${url(['topics', topic, 'records'], { ...search, format, limit: null, to: isLive ? null : search.to })}>${label}</a>`;
  const cell = (part, absent) => (part ? html`${part.format === 'hex' && html`<${Badge}>hex<//> `}${part.text}` : html`<${Badge}>${absent}<//>`);
  const isFiltered = Object.keys(search).length > +isLive;
  const actions = html`${exported('jsonl', 'Export JSON lines')}${exported('csv', 'Export CSV')}
    ${mayWrite && html`<button type="button" onClick=${() => setWriting({})}>Write a record</button>`}`;
  return html`<${TopicPage} topic=${topic} tab="records" actions=${actions}>
    <${SearchForm} search=${search} error=${run.error} onSearch=${find} />
    <div class="row"><${Status} text=${(paused ? 'Paused. ' : '') + status(run)} isRunning=${run.isRunning} />
      ${isLive ? html`<button type="button" onClick=${() => setPaused(paused ? null : [...run.rows])}>${paused ? 'Resume' : 'Pause'}</button>`
        : html`<button type="button" onClick=${run.isRunning ? run.stop : () => setTurn(turn + 1)}>${run.isRunning ? 'Stop' : 'Refresh'}</button>`}
      <${Field} label="Live" type="checkbox" checked=${isLive} onValue=${(isOn) => find({ ...search, to: isOn && 'live' })} /></div>
    ${end?.message && html`<${Problem} error=${end} />`}
    ${[
      ...progress?.gaps ?? [],
      progress?.failed > 0 && `The filter has no result for ${plural(progress.failed, 'record')}, which the search leaves out. ${progress.failure}`,
      progress?.undecided.length > 0 && `An open transaction hides the newest records of partition ${progress.undecided.join(', ')}.`,
      run.dropped > 0 && `The page keeps the last ${count(ROWS_MAX)} records that it received, and has dropped ${count(run.dropped)}. An export has all.`,
    ].map((text) => text && html`<p class="note warn">${text}</p>`)}
    ${!(run.error && !rows.length) && html`<div class="records"><${Table} label="Records" rows=${rows.length || end || progress?.is_live ? rows.slice(0, shown) : run.isRunning === false ? [] : undefined} rowKey=${idOf} columns=${[
      { label: 'Offset', num: true, cell: (r) => html`<a href=${link(['topics', topic, 'records'], { ...search, partition: r.partition, offset: r.offset })}
        aria-label=${`Offset ${r.offset} of partition ${r.partition}`}>${r.offset}</a>` },
      { label: 'Partition', num: true, cell: (r) => r.partition },
      { label: 'Time', class: 'tight', cell: (r) => timeMs(r.timestamp) },
      { label: 'Key', cell: (r) => !r.marker && cell(r.key, 'null') },
      { label: 'Value', cell: (r) => (r.marker ? html`<${Badge}>Marker: ${r.marker}<//>` : cell(r.value, 'tombstone')) },
      { label: 'Headers', cell: (r) => r.headers },
    ]} empty=${isFiltered ? html`<${Empty} title="No record matches" />`
      : html`<${Empty} title="This topic has no records" command=${`echo 'hello' | ottla produce ${topic}`}>Write one here, or in a terminal.<//>`} /></div>`}
    ${(rows.length > shown || (!isLive && (end?.next || shown > PAGE))) && html`<div class="row"><button type="button"
      aria-disabled=${rows.length <= shown && !end?.next} onClick=${() => (rows.length > shown || end?.next) && more()}>Show more</button>
      <small>The table shows ${count(Math.min(shown, rows.length))} of ${plural(rows.length, 'record')}.</small></div>`}
    ${writing ? html`<${Write} topic=${topic} record=${writing} onClose=${() => setWriting()} onDone=${() => {
      setWriting();
      setQuery({ partition: null, offset: null });
      if (!isLive) setTurn(turn + 1);
    }} />` : partition && offset && html`<${Detail} key=${partition + '/' + offset} topic=${topic} partition=${partition} offset=${offset} search=${search} onAgain=${mayWrite && setWriting} />`}
  <//>`;
}
