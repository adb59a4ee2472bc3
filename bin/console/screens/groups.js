// The list of consumer groups, with their lag in records and in time.
import { useList } from '../lists.js';
import { Groups } from '../tables.js';
import { html, Empty, Page } from '../ui.js';

export default function GroupList({ query }) {
  const list = useList(['groups'], query, { sort: 'name' });
  const silent = list.data?.silent_brokers ?? [];
  return html`<${Page} title="Groups">
    ${silent.length > 0 && html`<p class="note warn">The list lacks the groups of brokers that do not answer: ${silent.join(', ')}.</p>`}
    <${Groups} list=${list} search="Search groups" empty=${html`<${Empty} title="No consumer groups yet" command="ottla consume greetings --group my-group">
      A group appears here when a consumer joins it:<//>`} /><//>`;
}
