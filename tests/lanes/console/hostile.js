// Puts markup into every place that shows foreign data. It must appear as text, and make no element.
// The CSP would stop its scripts, but this test does not rely on that: it looks for the elements themselves.
const fs = require('fs');
const path = require('path');
const { plan, api, fail, kcat, member, until } = require('./plan');
const { Tab } = require('./tab');

const MARKUP = `"'></td><img id=evil src=x onerror=alert(1)>&lt;/?#%2F\${1}`;
const DEEP = '['.repeat(1000) + JSON.stringify(MARKUP) + ']'.repeat(1000);
// A topic's name can't have markup, but it can be long, or the name of a property of every object.
const TOPICS = ['constructor', 'w'.repeat(249)];

async function staysText(tab, selector = 'main', text = MARKUP) {
  await tab.sees(text, selector);
  const made = await tab.page.locator('#evil, main img, main script, main iframe, [href^="javascript:"]').count();
  if (made) fail(`${tab.place} has made ${made} elements from foreign data`);
  await tab.fitsPhone();
}

async function inRecords(tab) {
  const write = (input, ...more) => kcat(['-P', '-t', 'constructor', ...more], input);
  await write(MARKUP, '-k', MARKUP, '-H', 'note=' + MARKUP);
  await write(DEEP);
  await write(JSON.stringify({ [MARKUP]: MARKUP, link: 'javascript:alert(1)' }).replace('{', '{"__proto__":{"innerHTML":"<img id=evil>"},'));
  await write(Buffer.concat([Buffer.from([0xff, 0, 0x1b]), Buffer.from('<img id=evil>')]));
  await write('<img id=evil>'.repeat(20000));
  await api('POST', 'topics/constructor/records', { value: 'x', headers: [{ key: MARKUP, value: MARKUP }] });
  await tab.visit('topics/constructor/records');
  await tab.rows(6);
  await staysText(tab, 'tbody');
  const escaped = JSON.stringify(MARKUP);
  for (const [offset, text] of [MARKUP, escaped, '__proto__', 'ff 00 1b', 'first 64 KiB', MARKUP].entries()) {
    await tab.visit(`topics/constructor/records?partition=0&offset=${offset}`);
    await tab.sees('offset ' + offset, 'dialog h2');
    await staysText(tab, 'dialog', text);
  }
  await tab.visit('topics/constructor/records?' + new URLSearchParams({ q: MARKUP }));
  await staysText(tab, 'tbody');
}

async function inGroups(tab) {
  const consumer = member(MARKUP, MARKUP, 'constructor');
  await until('the hostile member', async () => (await api('GET', 'groups/' + encodeURIComponent(MARKUP))).partitions?.[0]?.committed);
  for (const fragment of ['topics/__consumer_offsets/records?q=evil', 'topics/constructor/consumers', 'groups']) {
    await tab.visit(fragment);
    await staysText(tab, 'tbody', fragment.includes('records') ? '<img id=evil' : MARKUP);
  }
  await tab.follow(MARKUP);
  await staysText(tab, '[aria-label=Members]');
  await tab.audit();
  await tab.enter('button', 'Reset offsets');
  await tab.enter('button', 'Show the effect');
  await staysText(tab, 'dialog .note');
  consumer.kill();
  await tab.visit('');
  await staysText(tab, '.advice');
}

// The broker repeats a bad name or value in its refusal.
async function inAddressesAndErrors(tab) {
  const name = encodeURIComponent(MARKUP);
  await tab.expecting(/status of 40[04]/, async () => {
    for (const fragment of [`topics/${name}/records`, `topics/${name}/settings`, `groups/no${name}`, `brokers/${name}`]) {
      await tab.visit(fragment);
      await tab.sees(/\w/, '[role=alert]');
      await staysText(tab, 'h1');
    }
    await tab.visit(`topics/orders/records?filter=${name}`);
    await staysText(tab, '[role=alert]');
    for (const fragment of ['topics/%E0%A4%A/partitions', 'constructor', 'access/constructor', 'access/why?resource_type=constructor', `topics?sort=${name}`,
      `timeline?last=${name}&show=${name}&from=1e999&to=-1&event=${name}`, 'topics/' + TOPICS[1] + '/partitions']) {
      await tab.visit(fragment);
      await staysText(tab, 'h1', /\w/);
    }
    await tab.visit(`topics?q=${name}`);
    await staysText(tab, '.empty');

    await tab.visit('topics/constructor/settings');
    await tab.enter('button', 'Edit cleanup.policy');
    await tab.type('Value', MARKUP);
    await tab.press('Enter');
    await staysText(tab, '[role=alert]', '<img id=evil');
  });
}

// The cluster's timeline names a deleted group. A file can have anything in any field.
async function inTimelines(tab) {
  await api('DELETE', 'groups/' + encodeURIComponent(MARKUP), { confirm: MARKUP });
  await tab.visit('timeline');
  await staysText(tab, 'tbody', '<img id=evil');
  const odd = [MARKUP, null, -1, 1e308, [MARKUP], { type: 'img', props: { id: 'evil' } }, '__proto__'];
  const event = (value, time, kind) => JSON.stringify({
    time, kind, broker: value, number: value, level: value, text: value, seen_by: value,
    fields: { topic: value, who: value, from: value, to: value, peer: value, address: value, without_leader_ms: value },
  });
  const file = path.join(plan.folder, 'hostile.jsonl');
  fs.writeFileSync(file, [JSON.stringify({ timeline: 1, seed: '<img id=evil>', end: MARKUP }), DEEP, 'null', '{"time":', MARKUP,
    ...odd.flatMap((value, n) => [event(value, value, value), event(value, n, 'leader_changed'), event(value, n, 'broker_gone')]), event(MARKUP, 99, 'promise_broken')].join('\n'));
  await tab.pickFile('Open a file', file);
  await tab.sees('seed <img');
  await staysText(tab, 'tbody');
}

async function hostile() {
  for (const name of TOPICS) await api('POST', 'topics', { name, partitions: 1 });
  const tab = await Tab.create();
  await tab.visit('topics');
  await staysText(tab, 'tbody', TOPICS[1]);
  for (const fragment of ['brokers/3/settings', 'brokers/3/folders']) {
    await tab.visit(fragment);
    await staysText(tab, 'tbody', '<img id=evil>');
  }
  for (const part of [inRecords, inGroups, inAddressesAndErrors, inTimelines]) await part(tab);
}

module.exports = { hostile, MARKUP, staysText };
