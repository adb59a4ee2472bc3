// Lists that the broker searches, sorts and cuts into pages. The address holds the search, so a link shows the same list.
import { url, usePoll } from './api.js';
import { html, count, link, setQuery, useEffect, useRef, useState, Empty, Field, Problem, Table } from './ui.js';

// `more` has further parameters of the route, and can name the first `sort`. `every` is as in `usePoll`.
export function useList(parts, query, more = {}, every) {
  const [q, after, sort] = [query.get('q') ?? '', query.get('after'), query.get('sort') ?? more.sort];
  return { q, after, sort, ...usePoll(url(parts, { ...more, q, sort, after }), every) };
}

function Search({ label, q }) {
  const [text, setText] = useState(q);
  const sent = useRef(q);
  useEffect(() => { if (q !== sent.current) setText(sent.current = q); }, [q]);
  useEffect(() => {
    const timer = text !== sent.current && setTimeout(() => setQuery({ q: sent.current = text, after: null }), 150);
    return () => clearTimeout(timer);
  }, [text]);
  return html`<input class="search" type="search" aria-label=${label} placeholder=${label} value=${text} onInput=${(e) => setText(e.target.value)} />`;
}

// A Table of `useList`, with a search field named `search`, and with the children as further filters.
export function List({ list, search, empty, children, ...table }) {
  const { data, error, q, after, sort } = list;
  const nothing = q ? html`<${Empty} title="No match">No name contains “${q}”.<//>` : empty;
  return html`${search && html`<div class="row"><${Search} label=${search} q=${q} />${children}
      <span class="actions muted" role="status">${data && `${count(data.total)} found`}</span></div>`}
    <${Problem} error=${error} />
    ${(data || !error) && html`<${Table} rows=${data?.items} sort=${sort} onSort=${(next) => setQuery({ sort: next, after: null })} empty=${nothing} ...${table} />`}
    ${(after || data?.after) && html`<div class="actions">
      <button disabled=${!after} onClick=${() => setQuery({ after: null })}>First page</button>
      <button disabled=${!data?.after} onClick=${() => setQuery({ after: data.after })}>Next page</button></div>`}`;
}

// A box that sets one value of the address.
export const Switch = ({ label, name, query }) => html`<${Field} type="checkbox" label=${label} checked=${query.has(name)}
  onValue=${(isOn) => setQuery({ [name]: isOn && 1, after: null })} />`;

// Links to the things of `kind` (topics, groups or brokers), with commas between them.
export const Links = ({ kind, names, most = 4 }) => (names.length ? [
  names.slice(0, most).map((name, i) => html`${i > 0 && ', '}<a href=${link([kind, name])}>${name === '' ? '(no name)' : name}</a>`),
  names.length > most && ` and ${names.length - most} more`,
] : '–');
