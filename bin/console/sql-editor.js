// @ts-check
// The editor of the SQL screen: it sends statements one after the other, and shows their results, live rows and errors.
import { post, stream, url } from './api.js';
import { login } from './password.js';
import { html, me, plural, useEffect, useRef, useState, Badge, Field, Table } from './ui.js';

const ROWS_MAX = 200;
// A comment, a quoted text, a word or any other sign. A quote or a comment without an end takes the rest.
const TOKEN = /(--.*|\/\*[^]*?(?:\*\/|$))|(?:'[^']*'?)+|(?:`[^`]*`?)+|(?:"[^"]*"?)+|\w+|\S/g;

// The draft and the values of SET and DEFINE outlast a visit to another screen. They stay in memory only.
export const session = { text: '', properties: {}, variables: {} };
addEventListener('logout', () => Object.assign(session, { text: '', properties: {}, variables: {} }));

// The statements of a text, each with its place and its tokens.
function split(text) {
  const statements = [];
  let open;
  for (const { 0: token, 1: comment, index } of text.matchAll(TOKEN)) {
    if (comment || (!open && token === ';')) continue;
    if (!open) statements.push(open = { start: index, end: 0, tokens: [] });
    open.tokens.push(token);
    open.end = index + token.length;
    if (token === ';') open = null;
  }
  return statements;
}

// The server keeps no session, so each request carries what SET and DEFINE have said.
function remember(verb, tokens) {
  const unquoted = (token) => (/^\w/.test(token) ? token.toUpperCase() : token.slice(1, -1).replaceAll(token[0] + token[0], token[0]));
  const substituted = (token) => unquoted(token).replace(/\$\{(\w+)}/g, (whole, name) => session.variables[name.toUpperCase()] ?? whole);
  const values = verb.endsWith('SET') ? session.properties : session.variables, name = substituted(tokens[1]).replace('ksql.streams.', '');
  if (verb.startsWith('UN')) delete values[name];
  else values[name] = substituted(tokens[3]);
}

// Runs one statement, and fills `result` as the answer arrives.
async function execute(sql, tokens, result, signal) {
  const { properties, variables } = session, { headers } = login;
  const request = { sql, properties, variables }, verb = tokens[0].toUpperCase(), isSetting = /^(UN)?(SET|DEFINE)$/.test(verb);
  if (verb !== 'SELECT' && verb !== 'PRINT') {
    // A read-only console takes no POST. Its next query reports a wrong setting.
    const isLocal = isSetting && me.read_only && tokens.length > (verb.startsWith('UN') ? 1 : 3);
    result.entity = (!isLocal && (await post(url(['sql', 'statements']), request, headers)).results[0]) || { message: 'Done.' };
    return isSetting && remember(verb, tokens);
  }
  Object.assign(result, { columns: verb === 'PRINT' && ['Record'], rows: [], count: 0 });
  await stream(url(['sql', 'rows'], { request: me.read_only && JSON.stringify(request) }), (name, data) => {
    if (name === 'error') throw data;
    if (name !== 'row') result[name] = data;
    else if (result.rows.push({ ...data, key: result.count++ }) > ROWS_MAX) result.rows.shift();
  }, signal, headers, me.read_only ? undefined : request);
}

// Marks the word at which a statement has failed. The server counts lines and characters from the statement's start.
function Mistake({ text, start, error }) {
  const [, line = 1, column = 1, message] = error.message.match(/^(?:line (\d+):(\d+): )?([^]*)/);
  const earlier = text.slice(0, start).split('\n'), number = earlier.length + (line - 1);
  const place = (line > 1 ? 0 : [...earlier.at(-1)].length) + (column - 1), letters = [...text.split('\n')[number - 1] ?? ''];
  const [, word, rest] = (letters.slice(place).join('') || ' ').match(/(\w+|.)(.*)/su);
  return html`<div class="note bad" role="alert">${`Line ${number}, column ${place + 1}: ${message}`.split('\n').map((part) => html`<p>${part}</p>`)}</div>
    <pre>${letters.slice(0, place).join('')}<mark>${word}</mark>${rest}</pre>`;
}

function Rows({ columns, rows, count, end, warning }) {
  const cell = (row, index) => row.cells[index] ?? html`<${Badge}>${row.is_tombstone ? 'deleted' : 'null'}<//>`;
  return html`<p class="muted">${plural(count, 'row')}, the last one first.${count > ROWS_MAX && ` The page keeps ${ROWS_MAX}.`}
      ${end?.is_complete === false && ' The console has ended the query at its limit. For more, use ottla sql.'}</p>
    ${warning && html`<p class="note warn" role="status">${warning}</p>`}
    <${Table} label="Rows" rows=${[...rows].reverse()} rowKey=${(row) => row.key}
      columns=${columns.map((label, index) => ({ label, class: 'mono name', cell: (row) => cell(row, index) }))} />`;
}

// `Entity` shows the result of a statement that is no query. `onChange` follows each run.
export function Editor({ Entity, onChange }) {
  const [results, setResults] = useState([]), [running, setRunning] = useState(), [, redraw] = useState(), form = useRef();
  useEffect(() => {
    // A fast query must not draw the table for each row.
    const timer = running && setInterval(() => redraw({}), 200);
    return () => { clearInterval(timer); running?.abort(); };
  }, [running]);
  const run = async () => {
    const { value: text, selectionStart: from, selectionEnd: to } = form.current.elements[0];
    const controller = new AbortController(), shown = [];
    setResults(shown);
    setRunning(controller);
    for (const { start, end, tokens } of split(text).filter(({ start, end }) => from === to || (start < to && from < end))) {
      const result = { text, start, error: null };
      shown.push(result);
      await execute(text.slice(start, end), tokens, result, controller.signal).catch((error) => { result.error = error; });
      if (result.error || controller.signal.aborted) break;
    }
    setRunning((current) => (current === controller ? null : current));
    onChange();
  };
  return html`<form class="stack" ref=${form} onKeyDown=${(e) => e.key === 'Enter' && (e.ctrlKey || e.metaKey) && run()}>
    <${Field} label="Statements" rows="7" value=${session.text} onValue=${(text) => { session.text = text; }} placeholder="SHOW TOPICS;"
      hint=${me.read_only ? 'This console is read-only. It runs SELECT and PRINT.' : 'Ctrl+Enter runs all statements, or the selected ones.'} />
    <div class="row"><button type="button" class="primary" onClick=${() => (running ? running.abort() : run())}>${running ? 'Stop' : 'Run'}</button>
      <${Field} type="checkbox" label="Read from the beginning" checked=${session.properties['auto.offset.reset'] === 'earliest'}
        onValue=${(isOn) => { session.properties['auto.offset.reset'] = isOn ? 'earliest' : 'latest'; }} /></div></form>
    <section class="results">${results.map((result) => [
      result.entity && html`<${Entity} entity=${result.entity} />`, result.columns && html`<${Rows} ...${result} />`, result.error && html`<${Mistake} ...${result} />`])}</section>`;
}
