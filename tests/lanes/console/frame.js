// What holds for the page as a whole: its weight, and how it shows a broker that dies.
const { plan, api, fail, reportTime, until } = require('./plan');
const { Tab } = require('./tab');

const BYTES_MAX = 100000;
const SCREENS = [['', 'Throughput'], ['topics', 'payments'], ['topics/orders/records', 'customer-'], ['topics/orders/settings', 'retention.ms'],
  ['groups', 'billing'], ['groups/billing', 'billing-1'], ['schemas', 'No schemas yet'], ['sql', 'No SQL server'], ['connectors', 'No Connect worker'],
  ['brokers', 'orders'], ['timeline', 'orders'], ['access', 'No users']];

// Counts the bytes on the wire, with headers, of everything but the API's answers, for a visit to every screen with an empty cache.
async function weight() {
  const tab = await Tab.create();
  const sizes = [];
  tab.page.on('request', (request) => request.url().startsWith(tab.base) || fail(`the page asks ${request.url()}`));
  tab.page.on('requestfinished', (request) => request.url().includes('/api/') || sizes.push(request.sizes()));
  for (const [fragment, text] of SCREENS) {
    await tab.visit(fragment);
    await tab.sees(text);
  }
  const bytes = (await Promise.all(sizes)).reduce((sum, size) => sum + size.responseBodySize + size.responseHeadersSize, 0);
  console.log(`  all screens load ${bytes} bytes in ${sizes.length} files (promised: ${BYTES_MAX})`);
  if (bytes > BYTES_MAX) fail('the page is too heavy');
}

// Kills the controller, which is the hardest case, while one tab watches from another broker and one from the victim.
async function kill() {
  const { controller } = await api('GET', 'cluster');
  const victim = plan.brokers.find((broker) => broker.id === controller);
  plan.brokers = plan.brokers.filter((broker) => broker !== victim);
  const [watcher, orphan] = [await Tab.create(), await Tab.create()];
  orphan.base = victim.console;
  for (const tab of [watcher, orphan]) {
    await tab.visit('');
    await tab.sees('3 of 3');
  }
  orphan.expected = /net::ERR_/;
  const killed = Date.now();
  process.kill(victim.pid, 'SIGKILL');
  await watcher.sees(new RegExp(`Broker ${victim.id}[^]*Down`), 'tr.bad');
  reportTime('a killed broker is red after', Date.now() - killed, 2000);
  await watcher.sees(`Broker ${victim.id} is down`, '.health');
  await orphan.sees('does not answer', '.banner');
  await orphan.sees('Last known state', '.health');
  await orphan.audit();
  await orphan.close();

  await until('a leader for each partition', async () => (await api('GET', 'cluster')).counts?.without_leader === 0);
  await watcher.audit();
  await watcher.follow('Brokers');
  await watcher.type('Search by topic', 'orders');
  await watcher.rows(3 + 6);
  await watcher.sees(`${victim.id} is down`, '[aria-label=Partitions]');
  await watcher.audit('brokers');
}

module.exports = { weight, kill };
