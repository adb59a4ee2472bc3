// The tabs of a topic beside its records: partitions, consumers and settings.
import { patch, post, remove, url, usePoll } from '../api.js';
import { useList } from '../lists.js';
import { atLeast, Groups, Partitions, Settings, TopicHealth, Value } from '../tables.js';
import { html, announce, bytes, count, go, may, plural, useState, Confirm, Dialog, Empty, Facts, Field, Opener, Problem, Table, TopicPage } from '../ui.js';

function PartitionsTab({ topic, query }) {
  const list = useList(['topics', topic.name, 'partitions'], query, { sort: 'partition' });
  return html`<${Facts} items=${[
    ['Partitions', count(topic.partitions)], ['Replication factor', count(topic.replication_factor)],
    ['Records', atLeast(topic.records, topic)], ['Size of one replica', bytes(topic.bytes)],
  ]} /><${Partitions} topic list=${list} />`;
}

function Grow({ topic, onDone, onClose }) {
  const grow = async ({ total }) => {
    await post(url(['topics', topic.name, 'partitions']), { partitions: +total });
    announce(`Topic ${topic.name} has ${total} partitions.`);
    onDone();
    onClose();
  };
  return html`<${Dialog} title="Add partitions" submit="Add" onSubmit=${grow} onClose=${onClose}>
    <p>The topic has ${plural(topic.partitions, 'partition')}. With more, producers send most keys to another partition than before. You can't remove partitions.</p>
    <${Field} label="New total" name="total" type="number" min=${topic.partitions + 1} required /><//>`;
}

function Delete({ topic, onClose }) {
  const run = async () => {
    await remove(url(['topics', topic.name]), { confirm: topic.name });
    announce(`Deleted topic ${topic.name}.`);
    go(['topics']);
  };
  return html`<${Confirm} title="Delete the topic" submit="Delete" name=${topic.name} onSubmit=${run} onClose=${onClose}>
    <p>The brokers delete ${topic.records == null ? 'all records' : plural(topic.records, 'record')} for good.
      ${topic.groups?.length > 0 && ` The topic has ${plural(topic.groups.length, 'consumer group')}.`}</p><//>`;
}

// The first submit is a dry run. The second one saves exactly the value that the dry run showed.
function Edit({ topic, setting, onDone, onClose }) {
  const [text, setText] = useState(setting.value ?? '');
  const [usesDefault, setUsesDefault] = useState(false);
  const [checked, setChecked] = useState();
  const value = usesDefault ? null : text;
  const changes = checked?.value === value && checked.changes;
  const send = async () => {
    const answer = await patch(url(['topics', topic.name, 'settings'], { dry_run: !changes }), { settings: { [setting.name]: value } });
    if (!changes) return setChecked({ value, changes: answer.changes });
    announce(`Saved ${setting.name}.`);
    onDone();
    onClose();
  };
  return html`<${Dialog} title=${setting.name} submit=${changes ? 'Save' : 'Check'} onSubmit=${send} onClose=${onClose}>
    <p class="muted">${setting.meaning}</p>
    <${Field} label="Value" value=${text} onValue=${setText} disabled=${usesDefault} onFocus=${(e) => e.target.select()} />
    ${setting.origin === 'topic' && html`<${Field} type="checkbox" checked=${usesDefault} onValue=${setUsesDefault}
      label=${html`Use the default: <${Value} name=${setting.name} value=${setting.default} />`} />`}
    <div role="status">${changes ? html`<${Table} label="Changes" rows=${changes} empty=${html`<p class="note">The value stays the same.</p>`} columns=${[
      { label: 'Now', cell: (c) => html`<${Value} name=${c.name} value=${c.now} />` },
      { label: 'After saving', cell: (c) => html`<${Value} name=${c.name} value=${c.then} />` },
    ]} />` : html`<small>The broker checks the value first. Nothing changes until you save.</small>`}</div><//>`;
}

export default function Topic({ parts: [, name, tab], query }) {
  const { data: topic, error, reload } = usePoll(url(['topics', name]));
  const offer = (operation, Form, text, props) => may(operation, topic.operations ?? [])
    && html`<${Opener} ...${props} dialog=${(close) => html`<${Form} topic=${topic} onDone=${reload} onClose=${close} />`}>${text}<//>`;
  const edit = (setting) => !setting.is_read_only && html`<${Opener} aria-label=${'Edit ' + setting.name}
    dialog=${(close) => html`<${Edit} topic=${topic} setting=${setting} onDone=${reload} onClose=${close} />`}>Edit<//>`;
  const actions = topic && !topic.is_internal && [offer('ALTER', Grow, 'Add partitions'), offer('DELETE', Delete, 'Delete topic', { class: 'danger' })];
  return html`<${TopicPage} topic=${name} tab=${tab} badge=${topic && html`<${TopicHealth} topic=${topic} />`} actions=${actions}>
    <${Problem} error=${error} />
    ${topic?.is_internal && html`<p class="note">This topic is internal: it has ${topic.content}.</p>`}
    ${topic && (tab === 'settings' ? html`<${Settings} settings=${topic.settings} action=${may('ALTER_CONFIGS', topic.operations ?? []) && edit} />`
    : tab === 'consumers' ? html`<${Groups} topic list=${{ data: { items: topic.groups ?? [] } }} empty=${html`<${Empty} title="No group consumes this topic"
        command=${`ottla consume ${topic.name} --group my-group`}>A group appears here when it joins or commits an offset.<//>`} />`
    : html`<${PartitionsTab} topic=${topic} query=${query} />`)}<//>`;
}
