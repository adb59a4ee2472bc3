// The schema registry: the list of subjects, two versions of a subject side by side, and the editor for a new version.
import { patch, post, remove, url, usePoll } from '../api.js';
import { sideBySide } from '../diff.js';
import { List, useList } from '../lists.js';
import { html, announce, count, go, indented, link, me, plural, setQuery, useMemo, useState } from '../ui.js';
import { Badge, Confirm, Dialog, Empty, Facts, Field, Opener, Page, Problem, TopicPage } from '../ui.js';

const TYPES = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };
const LEVELS = ['BACKWARD', 'FORWARD', 'FULL'].flatMap((level) => [level, level + '_TRANSITIVE']);
// The table grows by so many rows. A comparison with more rows leaves out equal lines that are far from a change.
const PAGE = 400, NEAR = 3, LINE_MAX = 2000;

// The page does not know the user's ACLs for a subject, so only the broker can refuse.
const offer = (text, Form, props, button) => !me.read_only
  && html`<${Opener} ...${button} dialog=${(close) => html`<${Form} ...${props} onClose=${close} />`}>${text}<//>`;

// The registry stores JSON without white space. Here a short object or array stays in one line, such as a field of a record.
function linesOf({ type, schema }) {
  if (type === 'PROTOBUF') return schema.trimEnd().split('\n');
  const lines = [], opened = [];
  for (const line of indented(schema).split('\n')) {
    lines.push(line);
    if (/[{[]$/.test(line)) opened.push(lines.length - 1);
    const from = /^ *[}\]]/.test(line) ? opened.pop() : NaN;
    if (!(lines.length - from < 16)) continue;
    const joined = lines.slice(from).reduce((text, next) => text + (text.endsWith(',') ? ' ' : '') + next.trim());
    if (joined.replace(/,$/, '').length <= 68) lines.splice(from, 16, joined);
  }
  return lines;
}

function Verdict({ is_compatible, reasons, level, same_as }) {
  if (same_as) return html`<p class="note">Version ${same_as} is this schema already, so there is nothing to save.</p>`;
  return html`<div class="note ${is_compatible ? 'ok' : 'bad'}"><strong>${is_compatible ? 'Compatible' : 'Not compatible'}</strong> at the level ${level}.
    ${reasons.length > 0 && html`<ul>${reasons.map((reason) => html`<li>${reason}</li>`)}</ul>`}</div>`;
}

// The first submit is a dry run. The second one saves exactly the draft that the dry run accepted.
// With `onDone`, the subject exists, and the draft begins as its version `from`.
function Editor({ name = '', from, onDone, onClose }) {
  const [draft, setDraft] = useState(() => ({
    name, type: from?.type ?? 'AVRO', references: from?.references ?? [],
    // Indentation could make a large schema too large for a request.
    schema: !from ? '' : from.schema.length > 1e5 ? from.schema : linesOf(from).join('\n'),
  }));
  const [checked, setChecked] = useState();
  const verdict = checked?.draft === draft && checked, { references } = draft;
  const bind = (field) => ({ value: draft[field], onValue: (value) => setDraft((old) => ({ ...old, [field]: value })) });
  const setReferences = bind('references').onValue, isReady = verdict.is_compatible && !verdict.same_as;
  const send = async () => {
    const answer = await post(url(['subjects', draft.name, 'versions'], { dry_run: !isReady }),
      { type: draft.type, schema: draft.schema, references: references.map((r) => ({ ...r, version: +r.version || -1 })) });
    if (!isReady) return setChecked({ draft, ...answer });
    announce(`Saved version ${answer.version} of ${answer.subject}, with the id ${answer.id}.`);
    onDone?.();
    onClose();
    go(['schemas', answer.subject]);
  };
  const reference = (one, i) => {
    const part = (field) => ({ value: one[field] ?? '', onValue: (value) => setReferences(references.with(i, { ...one, [field]: value })) });
    return html`<div class="toolbar" role="group" aria-label=${`Reference ${i + 1}`}>
      <${Field} label="Name in the schema" class="grow" required ...${part('name')} />
      <${Field} label="From subject" class="grow" required ...${part('subject')} />
      <${Field} label="Version" class="place" type="number" min="1" placeholder="latest" ...${part('version')} />
      <button type="button" onClick=${() => setReferences(references.toSpliced(i, 1))}>Remove</button></div>`;
  };
  return html`<${Dialog} wide title=${onDone ? `New version of ${name}` : 'Add a schema'} submit=${isReady ? 'Save' : 'Check'} onSubmit=${send} onClose=${onClose}>
    <div class="fields">${!onDone && html`<${Field} label="Subject" required hint="Serializers use TOPIC-value and TOPIC-key." ...${bind('name')} />`}
      <${Field} label="Type" class="place" options=${Object.entries(TYPES)} ...${bind('type')} /></div>
    <${Field} label="Schema" rows="10" required ...${bind('schema')} />
    ${references.map(reference)}
    <div><button type="button" onClick=${() => setReferences([...references, {}])}>Add a reference</button></div>
    <div role="status">${verdict ? html`<${Verdict} ...${verdict} />` : html`<small>The broker checks the schema first. Nothing changes until you save.</small>`}</div><//>`;
}

function Level({ subject, onDone, onClose }) {
  const [level, setLevel] = useState(subject.has_own_level ? subject.level : 'default');
  const save = async () => {
    announce(`${subject.name} has the level ${(await patch(url(['subjects', subject.name]), { level })).level ?? level}.`);
    onDone();
    onClose();
  };
  return html`<${Dialog} title="Change the compatibility level" submit="Save" onSubmit=${save} onClose=${onClose}>
    <p>BACKWARD: a new version must read the records of the latest one. FORWARD: the latest one must read the new records. FULL: both.
      ${' '}TRANSITIVE checks all versions.</p>
    <${Field} label="Level" value=${level} onValue=${setLevel} options=${[['default', 'The registry’s default'], ...LEVELS, 'NONE']} /><//>`;
}

function Delete({ subject: { name, versions }, onDone, onClose }) {
  const run = async ({ version }) => {
    await remove(url(['subjects', name, ...version ? ['versions', version] : []]), { confirm: name });
    announce(`Deleted ${version && `version ${version} of `}${name}.`);
    if (!version || versions.length === 1) return go(['schemas']);
    onDone();
    onClose();
    go(['schemas', name]);
  };
  return html`<${Confirm} title="Delete versions" submit="Delete" name=${name} onSubmit=${run} onClose=${onClose}>
    <p>This is a soft deletion: consumers can still read old records, because the ids stay. Producers no longer find the versions.</p>
    <${Field} label="Versions" name="version" options=${[['', 'All: the whole subject'], ...choices(versions)]} /><//>`;
}

const choices = (versions) => versions.toReversed().map((number) => [number, `Version ${number}`]);

const About = ({ version: { version, id, type, references } }) => html`<strong>Version ${version}</strong> · id ${id} · ${TYPES[type]}
  ${references.map((r) => html`<div>${r.name} is <a href=${link(['schemas', r.subject], { version: r.version })}>${r.subject}, version ${r.version}</a></div>`)}`;

// `versions` has one version, or two to compare.
function Texts({ versions }) {
  const [shown, setShown] = useState(PAGE), [showsAll, setShowsAll] = useState(false), isPair = versions.length > 1;
  const { texts, rows, isRough, changed } = useMemo(() => {
    // A new last field puts a comma behind the field before it, which is no change.
    const texts = versions.map(linesOf), bare = texts.map((lines) => lines.map((line) => line.replace(/,$/, '')));
    const compared = sideBySide(bare[0], bare.at(-1));
    return { texts, ...compared, changed: compared.rows.filter((row) => row.isChanged).length };
  }, []);
  const canFold = changed > 0 && rows.length > PAGE;
  const kept = useMemo(() => (canFold && !showsAll
    ? rows.filter((_, i) => rows.slice(Math.max(0, i - NEAR), i + NEAR + 1).some((row) => row.isChanged)) : rows), [showsAll]);
  const cells = ({ at, isChanged }) => texts.map((lines, side) => {
    const line = lines[at[side]], isMarked = isChanged && line != null, tone = isMarked ? ['bad', 'ok'][side] : '';
    return html`<td class="num muted ${tone}">${line != null && at[side] + 1} ${isMarked ? '−+'[side] : '\xa0'}</td>
      <td class=${tone}>${line?.slice(0, LINE_MAX)}${line?.length > LINE_MAX && html`<${Badge}>${count(line.length - LINE_MAX)} more characters<//>`}</td>`;
  });
  return html`${isPair && html`<div class="row"><p class="grow muted" role="status">
      ${changed ? `${plural(changed, 'changed line')}: − is only on the left, + is only on the right.` : 'The texts are equal.'}
      ${isRough && ' The versions differ so much that the table compares lines by their numbers.'}</p>
      ${canFold && html`<${Field} type="checkbox" label="Show all equal lines" checked=${showsAll} onValue=${setShowsAll} />`}</div>`}
    <div class="table texts" role="group" aria-label="Schema" tabindex="0"><table>
      <thead><tr>${versions.map((version) => html`<th scope="col" class="num">Line</th><th scope="col"><${About} version=${version} /></th>`)}</tr></thead>
      <tbody>${kept.slice(0, shown).map((row, i) => html`<tr class=${i > 0 && row.number > kept[i - 1].number + 1 ? 'gap' : null}>${cells(row)}</tr>`)}</tbody></table></div>
    ${kept.length > shown && html`<div class="row"><button onClick=${() => setShown(shown + 5 * PAGE)}>Show more</button>
      <small>The table shows ${count(shown)} of ${plural(kept.length, 'line')}.</small></div>`}`;
}

// The address names the `version` on the right, and the one that it is compared `with`. By default, these are the last two.
function Subject({ name, query }) {
  const { data: subject, error, reload } = usePoll(url(['subjects', name]));
  const numbers = subject?.versions ?? [], number = +query.get('version') || numbers.at(-1);
  const other = +(query.get('with') ?? numbers.findLast((one) => one < number)) || 0;
  const [left, right] = [other, number].map((one) => usePoll(subject && one ? url(['subjects', name, 'versions', one]) : null, 0));
  const versions = (other ? [left, right] : [right]).map((one) => one.data), props = { subject, onDone: reload };
  return html`<${Page} title=${name} parent=${['Schemas', '#/schemas']} actions=${subject && html`${offer('Change level', Level, props)}
      ${offer('Delete', Delete, props, { class: 'danger' })}
      ${offer('New version', Editor, { name, from: right.data, onDone: reload }, { class: 'primary', disabled: !right.data })}`}>
    <${Problem} error=${error ?? right.error ?? left.error} />
    ${subject && html`<${Facts} items=${[
      ['Versions', count(numbers.length)], ['Latest version', numbers.at(-1)],
      [subject.has_own_level ? 'Compatibility level' : 'Compatibility level (default)', subject.level], subject.mode !== 'READWRITE' && ['Mode', subject.mode],
    ]} /><div class="fields">
      <${Field} label="Left" value=${other} options=${[[0, 'Nothing'], ...choices(numbers)]} onValue=${(one) => setQuery({ with: one })} />
      <${Field} label="Right" value=${number} options=${choices(numbers)} onValue=${(one) => setQuery({ version: one })} /></div>
    ${versions.every(Boolean) && html`<${Texts} key=${other + '/' + number} versions=${versions} />`}`}<//>`;
}

// With `topic`, the list is a tab of that topic.
function Subjects({ topic, query }) {
  const list = useList(['subjects'], query, { sort: 'name', topic }, 10000);
  const actions = offer('Add a schema', Editor, { name: topic && topic + '-value' }, { class: 'primary' });
  return html`<${topic ? TopicPage : Page} title=${topic ?? 'Schemas'} topic=${topic} tab="schemas" actions=${actions}>
    <${List} label="Subjects" search=${!topic && 'Search subjects'} list=${list} rowKey=${(s) => s.name} columns=${[
      { label: 'Subject', sort: 'name', class: 'name', cell: (s) => html`<a href=${link(['schemas', s.name])}>${s.name}</a>` },
      { label: 'Type', class: 'tight', cell: (s) => TYPES[s.type] ?? '–' },
      { label: 'Latest version', num: true, cell: (s) => s.version ?? '–' },
      { label: 'Id', num: true, cell: (s) => s.id ?? '–' },
      { label: 'Compatibility level', cell: (s) => s.level ?? '–' },
    ]} empty=${html`<${Empty} title=${topic ? 'This topic has no schema' : 'No schemas yet'}>
      ${me.login && 'The list has only the subjects whose topics you may read. '}A producer with an Avro, Protobuf or JSON Schema serializer registers
      ${' '}its schema under the subject ${topic ?? 'TOPIC'}-value. <a href="docs/schemas.html">Connect a client to the registry</a>.<//>`} /><//>`;
}

export default function Schemas({ parts: [first, name], query }) {
  return first === 'schemas' && name != null ? html`<${Subject} name=${name} query=${query} />` : html`<${Subjects} topic=${name} query=${query} />`;
}
