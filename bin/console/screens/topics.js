// The list of topics, and the dialog that creates one.
import { post, url } from '../api.js';
import { List, Switch, useList } from '../lists.js';
import { atLeast, TopicHealth } from '../tables.js';
import { html, announce, bytes, count, go, link, me, Badge, Dialog, Empty, Field, Opener, Page } from '../ui.js';

const RETENTIONS = [['', 'Default'], [36e5, '1 hour'], [864e5, '1 day'], [6048e5, '7 days'], [2592e6, '30 days'], [-1, 'For ever']];

function Create({ onClose }) {
  const create = async ({ name, partitions, replicas, ...settings }) => {
    await post(url(['topics']), {
      name, partitions: +partitions || undefined, replication_factor: +replicas || undefined,
      settings: Object.fromEntries(Object.entries(settings).filter(([, value]) => value)),
    });
    announce(`Created topic ${name}.`);
    go(['topics', name, 'records']);
  };
  return html`<${Dialog} title="Create a topic" submit="Create" onSubmit=${create} onClose=${onClose}>
    <${Field} label="Name" name="name" required maxlength="249" hint="Letters, digits, dots, hyphens and underscores." />
    <div class="fields">
      <${Field} label="Partitions" name="partitions" type="number" min="1" placeholder="Default" />
      <${Field} label="Replication factor" name="replicas" type="number" min="1" placeholder="Default" /></div>
    <div class="fields">
      <${Field} label="Keep records" name="retention.ms" options=${RETENTIONS} />
      <${Field} label="Cleanup policy" name="cleanup.policy" options=${[['', 'Default'], 'delete', 'compact', 'compact,delete']} /></div><//>`;
}

export default function Topics({ query }) {
  const list = useList(['topics'], query, { sort: 'name', internal: String(query.has('internal')) });
  // An ACL for a prefix also allows a new topic, and /api/me does not report those. So only the broker can refuse.
  const actions = !me.read_only && html`<${Opener} class="primary" dialog=${(close) => html`<${Create} onClose=${close} />`}>Create topic<//>`;
  return html`<${Page} title="Topics" actions=${actions}>
    <${List} label="Topics" search="Search topics" list=${list} rowKey=${(t) => t.name} columns=${[
      { label: 'Topic', sort: 'name', class: 'name', cell: (t) => html`<a href=${link(['topics', t.name, 'records'])}>${t.name}</a>${t.is_internal && html`<${Badge}>Internal<//>`}` },
      { label: 'State', sort: 'health', cell: (t) => html`<${TopicHealth} topic=${t} />` },
      { label: 'Partitions', sort: 'partitions', num: true, cell: (t) => count(t.partitions) },
      { label: 'Replicas', sort: 'replication_factor', num: true, cell: (t) => count(t.replication_factor) },
      { label: 'Records', sort: 'records', num: true, cell: (t) => atLeast(t.records, t) },
      { label: 'Size', sort: 'bytes', num: true, cell: (t) => bytes(t.bytes) },
    ]} empty=${html`<${Empty} title="No topics yet" command="ottla topic create greetings --partitions 3">
      ${me.login && 'The list has only the topics that you may describe. '}You can also create a topic from a terminal:<//>`}>
      <${Switch} label="Show internal topics" name="internal" query=${query} /><//><//>`;
}
