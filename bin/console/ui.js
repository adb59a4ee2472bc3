// The parts from which screens are built. Foreign data only becomes text nodes and attribute values, never markup.
import { search, useAction } from './api.js';
import { clock, compact } from './format.js';
export * from './format.js';

export const html = htm.bind(preact.h);
export const { useState, useEffect, useLayoutEffect, useRef, useMemo, useCallback, useId } = preactHooks;

// ---- addresses: a screen gets `parts` (['topics', NAME, 'records']) and `query` (URLSearchParams) ----

export const link = (parts, query) => '#/' + parts.map(encodeURIComponent).join('/') + search(query);
export const go = (parts, query) => { location.hash = link(parts, query); };

// Changes some values of the query, without a step in the history. An empty value removes its name.
export function setQuery(changes) {
  const [path, ...query] = (location.hash || '#/').split('?');
  history.replaceState(null, '', path + search({ ...Object.fromEntries(new URLSearchParams(query.join('?'))), ...changes }));
  dispatchEvent(new Event('hashchange'));
}

// ---- the caller ----

// The last answer of /api/me. `me.ready` is false without a cluster or a needed login.
export const me = {};
// Whether to offer a change. `operations` come from the resource, and are the cluster's by default.
export const may = (operation, operations = me.cluster_operations) => !me.read_only && !!operations?.includes(operation);

// Shows a short message about a finished step. Screen readers read it too.
export const announce = (text) => dispatchEvent(new CustomEvent('announce', { detail: text }));

// ---- structure ----

// The heading and the title of a screen. `parent` is [label, href] of the list above it.
export function Page({ title, parent, badge, actions, children }) {
  useEffect(() => { document.title = `${title} · Ottla`; }, [title]);
  return html`<div class="head">
      ${parent && html`<a class="parent" href=${parent[1]}>${parent[0]}</a>`}
      <h1 tabindex="-1">${title}</h1>${badge}
      <div class="actions">${actions}</div>
    </div>${children}`;
}

// `tabs` is a list of [label, href, is current].
export const Tabs = ({ label, tabs }) => html`<nav class="tabs" aria-label=${label}>
  ${tabs.map(([text, href, isCurrent]) => html`<a href=${href} aria-current=${isCurrent ? 'page' : null}>${text}</a>`)}</nav>`;

// A Page with the tabs of a topic. `tab` is records, partitions, consumers, schemas or settings.
export const TopicPage = ({ topic, tab, children, ...rest }) => html`<${Page} title=${topic} parent=${['Topics', '#/topics']} ...${rest}>
  <${Tabs} label="Topic" tabs=${['Records', 'Partitions', 'Consumers', 'Schemas', 'Settings'].map((text) =>
    [text, link(['topics', topic, text.toLowerCase()]), text.toLowerCase() === tab])} />${children}<//>`;

export const Section = ({ title, actions, children }) => html`<section>
  <div class="head"><h2>${title}</h2><div class="actions">${actions}</div></div>${children}</section>`;

// `items` is a list of [label, value].
export const Facts = ({ items }) => html`<dl class="facts">
  ${items.filter(Boolean).map(([label, value]) => html`<div><dt>${label}</dt><dd>${value}</dd></div>`)}</dl>`;

// `kind` is ok, warn, bad or none. Each kind has its own shape, so colour is never the only sign.
export const Badge = ({ kind = '', children }) => html`<span class="badge ${kind}">${children}</span>`;

// Shows a refusal. The frame's banner already reports a broker that does not answer.
export const Problem = ({ error, always }) => error && (always || error.status !== 0) && html`<p class="note bad" role="alert">
  ${error.message ?? String(error)} ${error.error && !error.message?.includes(error.error) && html`<code>${error.error}</code>`}</p>`;

// An empty state. `command` is a line to type in a terminal.
export const Empty = ({ title, command, children }) => html`<div class="empty">
  <strong>${title}</strong>${children && html`<p>${children}</p>`}${command && html`<pre>${command}</pre>`}</div>`;

// A column is {label, cell(row), num, sort, class}; false ones are left out. `rows` is undefined while they load.
// `sort` is the `sort` of a column, with "-" in front for descending.
export function Table({ label, columns, rows, rowKey, rowClass, empty, sort, onSort }) {
  if (!rows) return html`<p class="loading">Loading…</p>`;
  if (!rows.length && empty) return empty;
  columns = columns.filter(Boolean);
  const style = (column) => [column.num && 'num', column.class].filter(Boolean).join(' ') || null;
  const head = (column) => {
    const order = !column.sort ? null : sort === column.sort ? 'ascending' : sort === '-' + column.sort ? 'descending' : null;
    const next = (order ? order === 'ascending' : column.num) ? '-' + column.sort : column.sort;
    return html`<th scope="col" class=${style(column)} aria-sort=${order}>${column.sort
      ? html`<button type="button" onClick=${() => onSort(next)}>${column.label}</button>`
      : column.label || html`<span class="unseen">Actions</span>`}</th>`;
  };
  return html`<div class="table" role="group" aria-label=${label} tabindex="0"><table>
    <thead><tr>${columns.map(head)}</tr></thead>
    <tbody>${rows.map((row, i) => html`<tr key=${rowKey ? rowKey(row) : i} class=${rowClass?.(row)}>
      ${columns.map((column) => html`<td class=${style(column)}>${column.cell(row)}</td>`)}</tr>`)}</tbody>
  </table></div>`;
}

// ---- forms ----

// A labelled control. `options` (values, or [value, text]) make it a select, `rows` a text area, type="checkbox" a box.
// With `value` and `onValue` the screen holds the value. With `name` and `defaultValue` the form holds it.
export function Field({ label, hint, options, onValue, class: extra = '', ...rest }) {
  const id = useId();
  const isBox = rest.type === 'checkbox';
  const props = { id, 'aria-describedby': hint && id + 'h', onInput: (e) => onValue?.(isBox ? e.target.checked : e.target.value), ...rest };
  const control = options
    ? html`<select ...${props}>${options.map((o) => (Array.isArray(o) ? o : [o, o])).map(([value, text]) => html`<option value=${value}>${text}</option>`)}</select>`
    : html`<${rest.rows ? 'textarea' : 'input'} autocomplete="off" autocapitalize="off" spellcheck=${false} ...${props} />`;
  return html`<div class="field ${isBox ? 'box' : ''} ${extra}">
    <label for=${id}>${label}</label>${control}${hint && html`<small id=${id + 'h'}>${hint}</small>`}</div>`;
}

// A modal dialog, open while it is rendered. With `onSubmit(values)` it has a button named `submit`, and shows a refusal.
export function Dialog({ title, onClose, onSubmit, submit, cancel, danger, disabled, wide, children }) {
  const ref = useRef(), isOver = useRef(), id = useId(), action = useAction();
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog.showModal();
    // A table in front of the first field would get the focus otherwise.
    dialog.querySelector('input:enabled, select:enabled, textarea:enabled')?.focus();
    // Closing returns the focus to the opener. The event of this closing must not close a dialog that takes this one's place.
    return () => {
      isOver.current = true;
      dialog.close();
    };
  }, []);
  const send = (event) => {
    event.preventDefault();
    if (onSubmit && !disabled) action.run(() => onSubmit(Object.fromEntries(new FormData(event.target))));
  };
  // After Escape, the event `close` comes a frame late, when the next key may have pressed the opener again. `cancel` comes at once.
  const end = (event) => event.target === ref.current && !isOver.current && onClose();
  return html`<dialog ref=${ref} class=${wide ? 'wide' : null} aria-labelledby=${id} onCancel=${end} onClose=${end}><form onSubmit=${send}>
    <h2 id=${id}>${title}</h2>${children}<${Problem} error=${action.error} always />
    <div class="actions">
      <button type="button" onClick=${onClose}>${cancel ?? (onSubmit ? 'Cancel' : 'Close')}</button>
      ${onSubmit && html`<button class=${danger ? 'danger solid' : 'primary'} disabled=${disabled} aria-busy=${action.busy}>${submit}</button>`}
    </div></form></dialog>`;
}

// Asks for `name` to be typed before a destructive step.
export function Confirm({ name, children, ...rest }) {
  const [typed, setTyped] = useState('');
  // A text field can't hold line breaks.
  return html`<${Dialog} danger disabled=${typed !== name.replace(/[\r\n]/g, '')} ...${rest}>${children}
    <${Field} label=${html`Type <code>${name}</code> to confirm`} value=${typed} onValue=${setTyped} /><//>`;
}

// A button that opens the dialog which `dialog(close)` returns.
export function Opener({ dialog, children, ...rest }) {
  const [isOpen, setOpen] = useState(false);
  return html`<button type="button" onClick=${() => setOpen(true)} ...${rest}>${children}</button>${isOpen && dialog(() => setOpen(false))}`;
}

// ---- plots ----

// The value of a custom property of style.css, for a canvas.
export const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue('--' + name).trim();

// Returns the theme, and renders again when it changes.
export function useTheme() {
  const [, redraw] = useState();
  useEffect(() => {
    addEventListener('theme', redraw);
    return () => removeEventListener('theme', redraw);
  }, []);
  return document.documentElement.dataset.theme;
}

// A value between two gaps has no line, so it gets a point.
const alone = ({ data }, line) => data[line].flatMap((value, i, all) => (value != null && all[i - 1] == null && all[i + 1] == null ? [i] : []));

// Draws `lines` ([{label, values}]) over `times` (ms). All plots share one cursor, and the caption shows the values under it.
// `range` is [from, to] in ms. `onCursor(ms or null)` reports the pointer, and `cursor` (ms) sets it from outside.
export function Plot({ title, times, lines, format = compact, height = 120, range, cursor, onCursor }) {
  const box = useRef(), plot = useRef(), latest = useRef(), theme = useTheme();
  const [index, setIndex] = useState(null);
  latest.current = { range, onCursor };
  useLayoutEffect(() => {
    const axis = { stroke: colour('muted'), font: '11px Inter, system-ui, sans-serif', ticks: { show: false }, grid: { stroke: colour('line'), width: 1 } };
    // An axis of bytes has round numbers only at powers of two.
    const steps = format(1024).includes('KiB') && { incrs: Array.from({ length: 50 }, (_, n) => 2 ** n) };
    const size = () => ({ width: box.current.clientWidth, height });
    const u = plot.current = new uPlot({
      ...size(), ms: 1, legend: { show: false }, padding: [8, 4, 0, 0],
      cursor: { y: false, drag: { x: false }, sync: { key: 'all' } },
      scales: { x: { range: (_, from, to) => latest.current.range ?? [from, to] }, y: { range: (_, low, high) => [0, high > 0 ? high * 1.1 : 1] } },
      axes: [
        { ...axis, grid: { show: false }, size: 22, space: 64, values: (_, ticks, a, b, step) => ticks.map((t) => (t % 1000 ? '' : clock(t).slice(0, step < 6e4 ? 8 : 5))) },
        { ...axis, size: 64, space: 28, ...steps, values: (_, ticks) => ticks.map((n) => format(n)) },
      ],
      series: [{}, ...lines.map((_, i) => {
        const stroke = colour('plot' + (i % 5));
        return { stroke, width: 1.5, fill: lines.length < 3 ? stroke + '1a' : null, points: { show: false, size: 4, fill: stroke, filter: alone } };
      })],
      hooks: { setCursor: [({ cursor: { idx, left, event } }) => {
        setIndex(idx);
        if (event && box.current?.contains(event.target)) latest.current.onCursor?.(left < 0 ? null : u.posToVal(left, 'x'));
      }] },
    }, [[], ...lines.map(() => [])], box.current);
    const observer = new ResizeObserver(() => requestAnimationFrame(() => plot.current === u && box.current && u.setSize(size())));
    observer.observe(box.current);
    return () => { observer.disconnect(); u.destroy(); };
  }, [theme, lines.length, height]);
  useLayoutEffect(() => plot.current.setData([times, ...lines.map((line) => line.values)]), [theme, height, times, lines, range?.[0], range?.[1]]);
  useEffect(() => {
    if (cursor === undefined) return;
    plot.current.setCursor({ left: cursor === null ? -10 : plot.current.valToPos(cursor, 'x'), top: 0 }, false);
    setIndex(plot.current.cursor.idx);
  }, [cursor]);
  return html`<figure class="plot"><figcaption><strong>${title}</strong>
    ${index != null && html`<span>${clock(times[index])}</span>`}
    ${lines.map(({ label, values }, i) => html`<span class=${lines.length > 1 ? 'key key' + (i % 5) : null}>${lines.length > 1 && label + ' '}<b>
      ${format(index == null ? values.findLast((value) => value != null) : values[index])}</b></span>`)}
    </figcaption><div ref=${box} aria-hidden="true"></div></figure>`;
}
