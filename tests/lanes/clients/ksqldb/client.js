// Uses each call of the npm package `ksqldb-client`: client.js PORT
const assert = require('assert/strict');
const { setTimeout: sleep } = require('timers/promises');
const KsqldbClient = require('ksqldb-client');

const client = new KsqldbClient({ host: 'http://127.0.0.1', port: Number(process.argv[2]) });
const LOANS = [{ BOOK: 'Emma', DAYS: 7 }, { BOOK: 'Emma', DAYS: 14 }, { BOOK: 'Ulysses', DAYS: 90 }];

async function succeeds(request) {
  const { status, error, data } = await request;
  assert.deepEqual([status, error], [200, undefined]);
  return data;
}

// The rows exist already, so the server has several at once. The client needs each in a frame of its own.
async function push() {
  const seen = [];
  let closed;
  await succeeds(client.streamQuery('SELECT * FROM loans EMIT CHANGES;', ({ metadata, rows = [] }) => {
    if (seen.push(...rows) === LOANS.length) closed = succeeds(client.terminatePushQuery(metadata.queryId));
  }, { properties: { 'auto.offset.reset': 'earliest' } }));
  await closed;
  assert.deepEqual(seen, LOANS);
}

(async () => {
  await client.connect();
  await succeeds(client.executeStatement("CREATE STREAM loans (book STRING KEY, days INT) WITH (kafka_topic='loans', value_format='JSON', partitions=1);"));
  await succeeds(client.executeStatement('CREATE TABLE lent AS SELECT book, SUM(days) AS total FROM loans GROUP BY book;'));
  for (const [list, name] of [['listStreams', '"LOANS"'], ['listTables', '"LENT"'], ['listTopics', '"loans"'], ['listQueries', 'CTAS_LENT']]) {
    assert.match(JSON.stringify(await client[list]()), new RegExp(name));
  }
  assert.deepEqual((await client.describeSource('loans')).fields.map((field) => field.name), ['BOOK', 'DAYS']);
  for (const loan of LOANS) await succeeds(client.insertInto('loans', loan));
  await push();
  // The lane ends this program if the row never comes.
  while (!(await client.query("SELECT * FROM lent WHERE book = 'Ulysses';")).data?.rows.length) await sleep(100);
  assert.deepEqual((await succeeds(client.query("SELECT total FROM lent WHERE book = 'Emma';"))).rows, [{ TOTAL: 21 }]);
  const { status, error } = await client.query('SELECT * FROM nowhere;');
  assert.deepEqual([status, error.error_code], [400, 40001]);
  await client.disconnect();
})();
