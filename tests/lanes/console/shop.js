// Fills the cluster with the topics, groups and traffic of a small shop, so that the screens show what a user would see.
const { spawn } = require('child_process');
const { plan, ottla, kcat, member, api, until } = require('./plan');

const CITIES = ['Prague', 'Lisbon', 'Osaka', 'Nairobi', 'Toronto', 'Lima', 'Oslo'];
const TOPICS = [
  ['orders', 6, { 'retention.ms': '2592000000', 'max.message.bytes': '2097152' }], ['payments', 6], ['shipments', 3], ['page-views', 6, { 'retention.ms': '86400000' }],
  ['customers', 3, { 'cleanup.policy': 'compact' }], ['inventory', 3, { 'cleanup.policy': 'compact' }], ['audit-log', 1, { 'retention.ms': '-1' }],
];

const lines = (count, line, from = 0) => Array.from({ length: count }, (_, n) => line(from + n) + '\n').join('');
const order = (n) => `customer-${1000 + n * 37 % 411}|` + JSON.stringify({
  id: 70000 + n, total: (n * 7919 % 24000 + 499) / 100, city: CITIES[n * 3 % 7], status: ['paid', 'paid', 'shipped', 'created', 'refunded'][n % 5],
});
const view = (n) => `visit-${n % 997}|` + JSON.stringify({ path: '/products/' + n % 313, ms: 20 + n * 31 % 400 });
const write = (topic, text, ...more) => kcat(['-P', '-t', topic, '-K', '|', '-X', 'partitioner=murmur2', ...more], text);

// Writes a slow wave of records until the lane ends.
function startTraffic(topic, line, perTick) {
  const producer = spawn(plan.ottla, ['produce', topic, '--key-separator', '|', '--bootstrap', plan.bootstrap], { stdio: ['pipe', 'ignore', 'ignore'] });
  producer.stdin.on('error', () => {});
  let written = 10000;
  setInterval(() => {
    const count = Math.ceil(perTick * (1.2 + Math.sin(Date.now() / 9000) / 2 + Math.random() / 3));
    if (!producer.stdin.writableNeedDrain) producer.stdin.write(lines(count, line, written += count));
  }, 250).unref();
}

async function openShop() {
  await ottla(['topic', 'delete', 'ready']);
  for (const [name, partitions, settings] of TOPICS) {
    const answer = await api('POST', 'topics', { name, partitions, settings });
    if (answer.error) throw new Error(answer.message);
  }
  await Promise.all([
    write('orders', lines(2400, order), '-H', 'source=web', '-H', 'trace-id=4bf92f3577b34da6'),
    write('payments', lines(1900, (n) => `order-${70000 + n}|{"amount":${n % 240}.99,"method":"card"}`)),
    write('shipments', lines(800, (n) => `order-${70000 + n}|{"carrier":"post","to":"${CITIES[n % 7]}"}`)),
    write('customers', lines(411, (n) => `customer-${1000 + n}|{"city":"${CITIES[n % 7]}"}`)),
    write('inventory', lines(313, (n) => `product-${n}|${n * 13 % 90}`)),
    write('audit-log', lines(57, (n) => `admin|changed the price of product ${n}`)),
  ]);
  await Promise.all([['analytics', 'orders', 1500], ['fraud-check', 'payments', 1750], ['old-export', 'shipments', 100]]
    .map(([group, topic, count]) => ottla(['consume', topic, '--group', group, '--max-messages', String(count)])));
  member('billing', 'billing-1', 'orders');
  member('billing', 'billing-2', 'orders');
  member('recommendations', 'recommender-1', 'page-views');
  member('recommendations', 'recommender-2', 'page-views', 'pipe');
  await until('two members in each group', async () => (await api('GET', 'groups')).items.filter((g) => g.state === 'Stable' && g.members === 2).length === 2);
  startTraffic('page-views', view, plan.pictures ? 400 : 40);
}

module.exports = { openShop, lines, order, write };
