// The main job of each screen, done by keyboard alone. The API, asked beside the browser, confirms each change.
const assert = require('assert/strict');
const { api, ottla, until } = require('./plan');
const { Tab } = require('./tab');

async function overview() {
  const tab = await Tab.create();
  await tab.visit('');
  await tab.press('Tab');
  await tab.sees('Skip to the content', ':focus');
  await tab.press('Enter');
  await tab.sees('Overview', 'h1:focus');
  await tab.sees('3 of 3');
  await tab.page.locator('.health.ok').waitFor();
  await tab.sees(/Records written\s+[1-9]/, 'figcaption');
  await tab.sees('audit-log', '.advice');
  await tab.audit('overview');

  await tab.enter('button', 'Dark theme');
  await tab.page.reload();
  await tab.sees('Light theme', 'header');
  assert.equal(await tab.page.evaluate(() => document.documentElement.dataset.theme), 'dark');
}

async function topics() {
  const tab = await Tab.create();
  await tab.visit('');
  await tab.follow('Topics');
  await tab.sees('payments');
  await tab.audit('topics');
  await tab.enter('button', 'Records');
  await tab.sees('audit-log', 'tbody tr:last-child');

  // Polling must leave the focus and the typed text alone.
  await tab.type('Search topics', 'pay');
  await tab.rows(1);
  await tab.page.waitForResponse(/api\/topics\?/);
  await tab.page.keyboard.type('ments');
  await until('the search in the address', () => tab.page.url().includes('q=payments'));

  await tab.enter('button', 'Create topic');
  await tab.press('Escape');
  await tab.sees('Create topic', 'button:focus');
  await tab.press('Enter');
  // A key that follows Escape at once opens the dialog again.
  for (let times = 0; times < 10; times++) {
    await tab.sees('Create', 'dialog[open]');
    await tab.press('Escape');
    await tab.press('Enter');
  }
  await tab.type('Name', 'orders');
  await tab.expecting(/409/, async () => {
    await tab.press('Enter');
    await tab.sees('TOPIC_ALREADY_EXISTS', 'dialog');
  });
  await tab.audit();
  await tab.type('Name', 'returns');
  await tab.type('Partitions', '2');
  await tab.choose('Keep records', '1 day');
  await tab.enter('button', 'Create');
  await tab.sees('returns', 'h1');
  const retention = async () => (await api('GET', 'topics/returns')).settings.find((s) => s.name === 'retention.ms').value;
  assert.equal(await retention(), '86400000');

  await tab.follow('Partitions', 'returns');
  await tab.rows(2);
  await tab.enter('button', 'Add partitions');
  await tab.type('New total', '3');
  await tab.press('Enter');
  await tab.rows(3);

  await tab.follow('Settings', 'returns');
  await tab.enter('button', 'Edit retention.ms');
  await tab.type('Value', '3600000');
  await tab.press('Enter');
  await tab.sees(/86400000 \(1 d\)\s+3600000 \(1 h\)/, 'dialog');
  assert.equal(await retention(), '86400000', 'the dry run has changed the setting');
  await tab.audit();
  await tab.press('Enter');
  await until('the new retention', async () => await retention() === '3600000');
  await tab.sees(/3600000 \(1 h\)\s+This topic/, 'main > .table');
  await tab.enter('button', 'Edit retention.ms');
  await tab.tick('Use the default: 604800000 (7 d)');
  await tab.enter('button', 'Check');
  await tab.enter('button', 'Save');
  await until('the default retention', async () => await retention() === '604800000');
  await until('the end of the dialog', async () => !await tab.text('dialog'));

  await tab.enter('button', 'Delete topic');
  await tab.expecting(/404/, async () => {
    await tab.confirm('returns');
    await tab.sees('Topics', 'h1');
  });
  await until('the end of the topic', async () => (await api('GET', 'topics/returns')).status === 404);

  await tab.visit('topics/orders/partitions');
  await tab.rows(6);
  await tab.audit('partitions');
  await tab.follow('Consumers', 'orders');
  await tab.sees(/analytics[^]*billing/);
  await tab.audit();
  await tab.follow('Settings', 'orders');
  await tab.sees(/2592000000 \(30 d\)\s+This topic/);
  await tab.audit('settings');
}

async function groups() {
  const tab = await Tab.create();
  await tab.visit('');
  await tab.follow('Groups');
  await tab.sees(/fraud-check\s+Empty\s+payments\s+0\s+150\s+[\d.]+ (s|min)/);
  await tab.audit('groups');

  await tab.follow('recommendations');
  await tab.sees('recommender-2');
  await tab.audit('group');
  await tab.enter('button', 'Reset offsets');
  await tab.enter('button', 'Show the effect');
  await tab.sees(/Stop them first.*recommender-1/, 'dialog');
  await tab.press('Escape');
  await tab.sees('Continue at', 'dialog');
  await tab.press('Escape');
  await tab.sees('Reset offsets', 'button:focus');

  await tab.follow('Groups');
  await tab.follow('fraud-check');
  await tab.enter('button', 'Reset offsets');
  await tab.choose('Continue at', 'Offsets');
  await tab.sees('payments/0', 'dialog');
  await tab.audit();
  const effect = async (text) => {
    await tab.enter('button', 'Show the effect');
    await tab.sees(text, 'dialog');
    await tab.enter('button', 'Back');
  };
  await effect('read 0 records again, and skip 0');
  await tab.choose('Continue at', 'Shift');
  await tab.type('Records', '-10');
  await effect('read 60 records again');
  await tab.choose('Continue at', 'Time');
  await tab.reach(await tab.field('Time'));
  for (const key of [...'01012001', 'Tab', ...'010101A']) await tab.press(key);
  await effect('read 1,750 records again');
  await tab.choose('Continue at', 'Another group');
  await tab.type('Group', 'fraud-check');
  await effect('read 0 records again');
  await tab.choose('Continue at', 'Earliest record');
  await tab.enter('button', 'Show the effect');
  await tab.sees('read 1,750 records again', 'dialog');
  assert.equal((await api('GET', 'groups/fraud-check')).lag, 150, 'the dry run has changed the offsets');
  await tab.audit('reset');
  await tab.confirm('fraud-check');
  await tab.sees(/Lag in records\s+1,900/, '.facts');
  assert.match(await ottla(['consume', 'payments', '--group', 'fraud-check', '--max-messages', '1900', '--key-separator', '|']), /order-70000\|/);

  await tab.follow('Groups');
  await tab.follow('old-export');
  await tab.enter('button', 'Delete group');
  await tab.expecting(/404/, async () => {
    await tab.confirm('old-export');
    await tab.sees('Groups', 'h1');
  });
  assert.equal((await api('GET', 'groups/old-export')).status, 404);
}

async function brokers() {
  const tab = await Tab.create();
  await tab.visit('');
  await tab.follow('Brokers');
  await tab.type('Search by topic', 'orders');
  await tab.rows(3 + 6);
  await tab.audit();
  await tab.choose('Show', 'With a problem');
  await tab.sees('No match');
  await tab.follow('Broker 2');
  await tab.sees('payments');
  await tab.follow('Folders', 'Broker 2');
  await tab.sees('data-2');
  await tab.audit();
  await tab.follow('Settings', 'Broker 2');
  await tab.type('Search settings', 'default.replication');
  await tab.sees(/default\.replication\.factor[^]*3\s+Broker’s file/);
  await tab.audit();

  await tab.follow('Access');
  await tab.follow('ACLs', 'Access');
  await tab.sees('This cluster checks no ACLs');
  await tab.audit();
}

module.exports = { overview, topics, groups, brokers };
