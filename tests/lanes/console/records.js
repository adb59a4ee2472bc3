// The records of a topic: search, a link to one record, writing, the live view and export, and then a million records.
const assert = require('assert/strict');
const fs = require('fs');
const { api, fail, reportTime, until } = require('./plan');
const { lines, order, write } = require('./shop');
const { Tab } = require('./tab');

const MILLION = 1000000;
const HEAP_BYTES_MAX = 50e6;

async function records() {
  const tab = await Tab.create();
  await tab.visit('topics');
  await tab.follow('orders');
  await tab.rows(100);
  await tab.type('Filter (CEL)', 'value.total > > 1');
  await tab.expecting(/400/, async () => {
    await tab.press('Enter');
    await tab.sees('character', '[role=alert]');
  });
  await tab.type('Filter (CEL)', 'value.total > 220 && value.city == "Lima"');
  await tab.press('Enter');
  const matches = lines(2400, order).trim().split('\n').map((line) => JSON.parse(line.split('|')[1])).filter((o) => o.total > 220 && o.city === 'Lima');
  await tab.sees('The search is complete');
  await tab.rows(matches.length);
  await tab.audit('records');

  const download = tab.page.waitForEvent('download');
  await tab.enter('link', 'Export JSON lines');
  assert.equal(fs.readFileSync(await (await download).path(), 'utf8').trim().split('\n').length, matches.length);

  await tab.reach(tab.page.locator('tbody a').first());
  await tab.press('Enter');
  await tab.sees(/"city": "Lima"[^]*trace-id/, 'dialog');
  await tab.audit('record');
  const colleague = await Tab.create();
  await colleague.page.goto(tab.page.url());
  await colleague.sees(await tab.text('dialog pre'), 'dialog pre');
  await colleague.close();
  await tab.press('Escape');
  await tab.sees(/^\d+$/, 'tbody a:focus');

  await tab.visit('topics/audit-log/records');
  await tab.tick('Live');
  await tab.sees('Live:');
  await write('audit-log', 'admin|arrived while the page was open\n');
  await tab.sees('arrived while', 'tbody tr:first-child');
  await tab.enter('button', 'Write a record');
  await tab.type('Key', 'console');
  await tab.type('Value', 'written by keyboard');
  await tab.audit();
  await tab.enter('button', 'Write');
  await tab.sees('written by keyboard', 'tbody tr:first-child');

  await tab.visit('topics/__consumer_offsets/records?q=analytics');
  await tab.sees(/analytics.*orders/, 'tbody');
}

// The first search needs all records for its ten hits. The second one sends the page every seventh record, which it must not keep.
async function million() {
  await api('POST', 'topics', { name: 'million', partitions: 3 });
  await write('million', lines(MILLION, order), '-z', 'lz4', '-X', 'linger.ms=50');
  const tab = await Tab.create();
  await tab.visit('topics/million/records');
  await tab.rows(100);
  const devtools = await tab.page.context().newCDPSession(tab.page);
  let heapMax = 0, weighedAt = 0;
  // The browser decides how much garbage it leaves lying, so only the heap after a collection says what the page holds.
  const weigh = async () => {
    await devtools.send('HeapProfiler.collectGarbage');
    heapMax = Math.max(heapMax, (await devtools.send('Runtime.getHeapUsage')).usedSize);
    weighedAt = Date.now();
  };
  const finished = async (wanted) => {
    // The search may take longer than one wait, as long as it moves on.
    for (let text = ''; !wanted.test(text);) {
      text = await until('progress of the search', async () => {
        if (Date.now() - weighedAt > 1000) await weigh();
        const next = await tab.text('.progress');
        return next !== text && next;
      });
    }
  };

  const ids = Array.from({ length: 10 }, (_, n) => 70000 + 50000 + n * 100000);
  await tab.type('Filter (CEL)', `value.id in [${ids}]`);
  const began = Date.now();
  await tab.press('Enter');
  await tab.sees(/"id":\d+20000,/, 'tbody');
  reportTime('the first of ten hits in a million records is on the page after', Date.now() - began, 1000);
  await finished(/^10 records found, 1,000,000 read. The search is complete/);
  console.log(`  the whole search took ${Date.now() - began} ms`);

  await tab.visit('topics/million/records?' + new URLSearchParams({ filter: 'value.city == "Lima"', from: 'oldest', to: 'live' }));
  await finished(/142,857 records found, 1,000,000 read/);
  await weigh();
  console.log(`  the page's heap, after a collection, had at most ${(heapMax / 1e6).toFixed(1)} MB (promised: ${HEAP_BYTES_MAX / 1e6})`);
  if (heapMax > HEAP_BYTES_MAX) fail('the page needs too much memory');
  await tab.sees('The page keeps the last 2,000');
  await tab.close();
  await api('DELETE', 'topics/million', { confirm: 'million' });
}

module.exports = { records, million };
