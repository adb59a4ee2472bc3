// The list of groups, and one group: its lag in each partition, its members, and the reset of its offsets.
import { post, remove, url, usePoll } from '../api.js';
import { Switch, useList } from '../lists.js';
import { Groups, GroupState, SHARE_COLUMNS, isShare, lag, seconds } from '../tables.js';
import { html, announce, count, go, link, may, plural, useState, Confirm, Dialog, Empty, Facts, Field, Opener, Page, Problem, Section, Table } from '../ui.js';

const ROWS_MAX = 500;
const TARGETS = [['earliest', 'Earliest record'], ['latest', 'Latest record'], ['time', 'Time'], ['shift', 'Shift'], ['offsets', 'Offsets'], ['group', 'Another group']];
const keyOf = (p) => `${p.topic}/${p.partition}`;
const PLACE = [
  { label: 'Topic', class: 'name', cell: (p) => html`<a href=${link(['topics', p.topic])}>${p.topic}</a>` },
  { label: 'Partition', cell: (p) => p.partition },
];
const Cut = ({ rows }) => rows.length > ROWS_MAX && html`<small>The table shows ${ROWS_MAX} of ${count(rows.length)} partitions.</small>`;

// Step one asks where the group shall continue, and gets the effect from a dry run.
function Plan({ group, form, setForm, onEffect, onClose }) {
  const bind = (name, more) => ({ value: form[name] ?? '', onValue: (value) => setForm({ ...form, [name]: value, ...more }) });
  const ofTopic = group.partitions.filter((p) => !form.topic || p.topic === form.topic);
  const chosen = ofTopic.filter((p) => !form.partition || p.partition === +form.partition).slice(0, ROWS_MAX);
  const offsetOf = (p) => form[keyOf(p)] ?? p.committed ?? p.start ?? '';
  const preview = async () => {
    const scope = { topic: form.topic || undefined, partition: form.partition ? +form.partition : undefined };
    const target = {
      time: { time: +new Date(form.time) }, shift: { by: +form.by }, group: { group: form.group },
      offsets: { offsets: chosen.map((p) => ({ topic: p.topic, partition: p.partition, offset: offsetOf(p) })) },
    }[form.to];
    onEffect(await post(url(['groups', group.name, 'reset'], { dry_run: true }), { to: form.to, ...(form.to !== 'offsets' && scope), ...target }));
  };
  return html`<${Dialog} wide title="Reset offsets" submit="Show the effect" onSubmit=${preview} onClose=${onClose}>
    <div class="fields">
      <${Field} label="Continue at" options=${TARGETS} ...${bind('to')} />
      <${Field} label="Topic" options=${[['', 'All topics'], ...group.topics]} ...${bind('topic', { partition: '' })} />
      <${Field} label="Partition" options=${[['', 'All partitions'], ...(form.topic ? ofTopic.map((p) => p.partition) : [])]} disabled=${!form.topic} ...${bind('partition')} /></div>
    ${form.to === 'time' && html`<${Field} label="Time" type="datetime-local" step="1" required hint="In your time zone. The group continues at the first record from then on." ...${bind('time')} />`}
    ${form.to === 'shift' && html`<${Field} label="Records" required pattern="[\\-+]?\\d+" hint="100 skips records, and -100 reads records again, in each partition." ...${bind('by')} />`}
    ${form.to === 'group' && html`<${Field} label="Group" required hint="This group gets the committed offsets of that group." ...${bind('group')} />`}
    ${form.to === 'offsets' && html`<${Table} label="Offsets" rows=${chosen} rowKey=${keyOf} columns=${[
      { label: 'Partition', cell: keyOf },
      { label: 'Start', num: true, cell: (p) => count(p.start) },
      { label: 'End', num: true, cell: (p) => count(p.end) },
      { label: 'Offset', num: true, cell: (p) => html`<input aria-label=${'Offset of ' + keyOf(p)} required pattern="\\d+" inputmode="numeric"
        value=${offsetOf(p)} onInput=${(e) => setForm({ ...form, [keyOf(p)]: e.target.value })} />` },
    ]} /><${Cut} rows=${ofTopic} />`}
    <small>Nothing changes until you have seen the effect and confirmed it.</small><//>`;
}

// Step two commits the offsets that it shows, even if the log has grown since the dry run.
function Effect({ group, effect, onDone, onClose }) {
  const reset = async () => {
    const offsets = effect.partitions.filter((p) => p.then != null).map(({ topic, partition, then }) => ({ topic, partition, offset: then }));
    await post(url(['groups', group.name, 'reset']), { to: 'offsets', offsets, confirm: group.name });
    announce(`Reset the offsets of ${group.name}.`);
    onDone();
  };
  const table = html`<p>The group will read <strong>${plural(effect.read_again, 'record')}</strong> again, and skip <strong>${count(effect.skipped)}</strong>.</p>
    <${Table} label="Effect" rows=${effect.partitions.slice(0, ROWS_MAX)} columns=${[
      { label: 'Partition', class: 'name', cell: (p) => html`${keyOf(p)}<small>${p.note}</small>` },
      ...[['Now', 'now'], ['Then', 'then'], ['Read again', 'read_again'], ['Skipped', 'skipped']].map(([label, name]) => ({ label, num: true, cell: (p) => count(p[name]) })),
    ]} /><${Cut} rows=${effect.partitions} />`;
  const props = { wide: true, title: 'The effect of the reset', cancel: 'Back', onClose };
  return group.members.length
    ? html`<${Dialog} ...${props}>${table}<p class="note warn">The broker refuses a reset while the group has members. Stop them first:
        ${' ' + group.members.slice(0, 10).map((m) => `${m.client_id} (${m.host})`).join(', ')}.</p><//>`
    : html`<${Confirm} ...${props} submit="Reset" name=${group.name} onSubmit=${reset}>${table}<//>`;
}

function Reset({ group, onDone, onClose }) {
  const [form, setForm] = useState({ to: 'earliest' });
  const [effect, setEffect] = useState();
  return effect
    ? html`<${Effect} group=${group} effect=${effect} onClose=${() => setEffect()} onDone=${() => { onDone(); onClose(); }} />`
    : html`<${Plan} group=${group} form=${form} setForm=${setForm} onEffect=${setEffect} onClose=${onClose} />`;
}

function Delete({ group, onClose }) {
  const run = async () => {
    await remove(url(['groups', group.name]), { confirm: group.name });
    announce(`Deleted group ${group.name}.`);
    go(['groups']);
  };
  return html`<${Confirm} title="Delete the group" submit="Delete" name=${group.name} onSubmit=${run} onClose=${onClose}>
    <p>The broker deletes the committed offsets. A consumer that joins later starts where its <code>${isShare(group) && 'share.'}auto.offset.reset</code> says.</p><//>`;
}

function Details({ group }) {
  const clients = new Map(group.members.map((m) => [m.id, m.client_id || m.id]));
  const worst = group.partitions.reduce((most, p) => Math.max(most, p.lag ?? 0), 1);
  const rows = group.partitions.length > ROWS_MAX ? [...group.partitions].sort((a, b) => b.lag - a.lag).slice(0, ROWS_MAX) : group.partitions;
  return html`<${Facts} items=${[
      ...(isShare(group) ? SHARE_COLUMNS.map(({ label, cell }) => [label, cell(group)]) : [['Lag in records', lag(group)]]),
      ['Lag in time', seconds(group.lag_seconds)], ['Members', group.members.length],
      ['Protocol', group.protocol], !isShare(group) && group.assignor && ['Assignor', group.assignor],
      ['Coordinator', html`<a href=${link(['brokers', group.coordinator])}>Broker ${group.coordinator}</a>`],
    ]} />
    ${group.stalls?.length > 0 && html`<${Section} title="Dead letters that wait">
      <p class="note warn">The broker can't write these dead letters, so the queue stops in their partitions.</p>
      <${Table} label="Dead letters that wait" rows=${group.stalls.slice(0, ROWS_MAX)} rowKey=${keyOf}
        columns=${[...PLACE, { label: 'Cause', class: 'name', cell: (p) => p.cause }]} /><${Cut} rows=${group.stalls} /><//>`}
    <${Section} title="Partitions"><${Table} label="Partitions" rows=${rows} rowKey=${keyOf} empty=${html`<${Empty} title="The group has not committed an offset yet" />`} columns=${[
      ...PLACE,
      !isShare(group) && { label: 'Member', class: 'name', cell: (p) => clients.get(p.member) ?? '–' },
      { label: isShare(group) ? 'Start' : 'Committed', num: true, cell: (p) => count(p.committed) },
      { label: 'End', num: true, cell: (p) => count(p.end) },
      ...(isShare(group) ? SHARE_COLUMNS : []),
      { label: 'Lag in records', num: true, cell: (p) => html`${count(p.lag)}<meter aria-hidden="true" value=${(p.lag ?? 0) / worst} />` },
      { label: 'Lag in time', num: true, cell: (p) => seconds(p.lag_seconds) },
    ]} /><${Cut} rows=${group.partitions} /><//>
    <${Section} title="Members"><${Table} label="Members" rows=${group.members} rowKey=${(m) => m.id} empty=${html`<p class="card muted">No consumer of this group is running.</p>`} columns=${[
      { label: 'Client', class: 'name', cell: (m) => html`${m.client_id}<small>${m.instance_id}</small>` },
      { label: 'Host', class: 'mono', cell: (m) => m.host },
      { label: 'Member id', class: 'name mono', cell: (m) => m.id },
      { label: 'Assignment', class: 'name', cell: (m) => m.assignment.map((a) => html`<div>${a.topic} <span class="muted">${a.partitions.join(', ')}</span></div>`) },
    ]} /><//>`;
}

function Group({ parts: [, name] }) {
  const { data: group, error, reload } = usePoll(url(['groups', name]));
  const offer = (operation, Form, text, style) => may(operation, group.operations ?? [])
    && html`<${Opener} class=${style} dialog=${(close) => html`<${Form} group=${group} onDone=${reload} onClose=${close} />`}>${text}<//>`;
  return html`<${Page} title=${name} parent=${['Groups', '#/groups']} badge=${group && html`<${GroupState} state=${group.state} />`}
    actions=${group && !group.is_internal && [!isShare(group) && offer('READ', Reset, 'Reset offsets'), offer('DELETE', Delete, 'Delete group', 'danger')]}>
    ${group?.is_internal && html`<p class="note">This group is internal: it has ${group.content}.</p>`}
    <${Problem} error=${error} />${group && html`<${Details} group=${group} />`}<//>`;
}

function GroupList({ query }) {
  const list = useList(['groups'], query, { sort: 'name', internal: String(query.has('internal')) });
  const silent = list.data?.silent_brokers ?? [];
  return html`<${Page} title="Groups">
    ${silent.length > 0 && html`<p class="note warn">The list lacks the groups of brokers that do not answer: ${silent.join(', ')}.</p>`}
    <${Groups} list=${list} search="Search groups" empty=${html`<${Empty} title="No consumer groups yet" command="ottla consume greetings --group my-group">
      A group appears here when a consumer joins it:<//>`}>
      <${Switch} label="Show internal groups" name="internal" query=${query} /><//><//>`;
}

export default (route) => html`<${route.parts.length > 1 ? Group : GroupList} ...${route} />`;
