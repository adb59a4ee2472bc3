// The SQL screen: under `ottla dev`, without a server, in a read-only console, and with the ACLs of a user.
const assert = require('assert/strict');
const fs = require('fs');
const path = require('path');
const { plan, run, until } = require('./plan');
const { logIn, withDev } = require('./dev');
const { staysText } = require('./hostile');
const { Tab } = require('./tab');

const HOSTILE = '`; DROP STREAM sales; --\'"<img id=evil src=x onerror=alert(1)>';
const NAME = '`' + HOSTILE.replaceAll('`', '``') + '`', LITERAL = `'${HOSTILE.replaceAll("'", "''")}'`;
const SALES = "CREATE STREAM sales (shop STRING KEY, cents BIGINT) WITH (kafka_topic='sales', value_format='JSON', partitions=1);";
const REVENUE = `CREATE TABLE shops (id STRING PRIMARY KEY, city STRING) WITH (kafka_topic='shops', value_format='JSON', partitions=1);
INSERT INTO shops VALUES ('north', 'Oslo'); -- a comment; with a semicolon
CREATE TABLE revenue AS SELECT city, SUM(cents) AS cents FROM sales JOIN shops ON shop = id WHERE cents > 0 GROUP BY city;`;
const ROWS = '[aria-label=Rows]';

async function submit(tab, text) {
  await tab.type('Statements', '');
  await tab.page.keyboard.insertText(text);
  await tab.press('Control+Enter');
}

async function finish(tab, text, wanted) {
  await submit(tab, text);
  await tab.sees(wanted, '.results');
  await tab.sees('Run', 'button.primary');
}

async function liveRows(tab, produce) {
  await tab.tick('Read from the beginning');
  await finish(tab, `${SALES}\n${REVENUE}`, 'CTAS_REVENUE');
  await submit(tab, 'SELECT city, cents\nFROM revenue\nEMIT CHANGES;');
  await tab.sees('CITY', ROWS);
  await produce('north|{"cents":450}\nnorth|{"cents":1200}\n');
  await tab.sees(/Oslo\s+1650/, ROWS);
  await tab.sees('PUSH', '[aria-label=Queries]');
  await tab.audit('sql');
  await tab.enter('button', 'Stop');
  await until('the end of the query in the server', async () => !(await tab.text('[aria-label=Queries]')).includes('PUSH'));
}

async function internalGroups(tab) {
  await tab.visit('groups');
  await tab.sees('No consumer groups yet');
  await tab.tick('Show internal groups');
  await tab.sees(/_ottla-sql-default_-commands\s*Internal/);
  await tab.visit('groups/_ottla-sql-default_-commands');
  await tab.sees('This group is internal: it has the servers');
  assert.doesNotMatch(await tab.text(), /Delete group|Reset offsets/);
  await tab.visit('topics/_ottla-sql-default_-commands/settings');
  await tab.sees('This topic is internal: it has all streams');
  assert.doesNotMatch(await tab.text(), /Delete topic/);
}

async function controls(tab, produce) {
  const [id] = (await tab.text('[aria-label=Queries]')).match(/CTAS_\w+/);
  await tab.follow(id);
  await tab.sees(/SALES[^]*SHOPS[^]*JOIN[^]*AGGREGATE[^]*REVENUE/i, '.graph');
  await tab.audit('query');
  await tab.enter('button', 'Pause');
  await tab.sees('PAUSED', '.head');
  await produce('north|{"cents":1}\n'.repeat(3));
  await tab.sees(/Lag in records\s+3\s/, '.facts');
  await tab.enter('button', 'Resume');
  await tab.sees(/Lag in records\s+0\s/, '.facts');
  // The page may ask for the query once more.
  await tab.expecting(/400/, async () => {
    await tab.enter('button', 'Terminate');
    await tab.confirm(id);
    await tab.sees('No queries');
  });
}

async function mistakesAndLimits(tab, produce) {
  await finish(tab, "DEFINE a = '😀'; SELECT cnets FROM sales;\nDROP STREAM sales;", /Line 1, column 24:[^]*CENTS/);
  assert.equal(await tab.text('mark'), 'cnets');
  await tab.audit();
  await finish(tab, "SELECT '${a}', 9007199254740993, 1.10 FROM sales LIMIT 1", /😀\s+9007199254740993\s+1\.10/);
  await finish(tab, "SELECT LPAD(shop, 3000, 'x') FROM sales LIMIT 1;", /\sx{2000}…/);
  await finish(tab, 'SHOW TOPICS; PRINT shops FROM BEGINNING LIMIT 1;', /sales\s+1\s+1[^]*Oslo/);
  await produce('south|{"cents":1}\n'.repeat(10001));
  await finish(tab, 'SELECT * FROM sales EMIT CHANGES;', /10,000 rows.*at its limit/);
  assert.equal(await tab.page.locator(`${ROWS} tbody tr`).count(), 200);
}

async function hostileText(tab) {
  await finish(tab, `SELECT ${LITERAL} AS ${NAME} FROM sales LIMIT 1;`, '1 row');
  for (const part of ['th', 'td']) await staysText(tab, `${ROWS} ${part}`, HOSTILE);
  await finish(tab, `EXPLAIN SELECT shop AS ${NAME} FROM sales WHERE shop = ${LITERAL} EMIT CHANGES;`, 'FILTER');
  await staysText(tab, '.graph', '<img id=evil');
  await submit(tab, `SELECT ${NAME} FROM sales;`);
  await staysText(tab, '[role=alert]', '<img id=evil');
  await tab.expecting(/400/, async () => {
    await tab.visit('sql/sources/' + encodeURIComponent('SALES' + HOSTILE));
    await tab.sees('INVALID_STATEMENT');
    await staysText(tab, 'h1', HOSTILE);
    await tab.follow('SQL');
  });
  await tab.follow('SALES');
  await tab.sees(/CENTS\s+BIGINT/, '[aria-label=Columns]');
}

async function withoutLogins({ base, bootstrap }) {
  const tab = Object.assign(await Tab.create(), { base });
  const produce = (lines) => run(plan.ottla, ['produce', 'sales', '--key-separator', '|', '--bootstrap', bootstrap], lines);
  await tab.expecting(/503/, async () => {
    await tab.visit('sql');
    await tab.sees('No streams or tables yet');
  });
  for (const step of [liveRows, controls, mistakesAndLimits, hostileText, internalGroups]) await step(tab, produce);
}

async function readOnly({ base, sqlServer }) {
  await run(plan.ottla, ['sql', sqlServer], `${SALES}\n${REVENUE}\nINSERT INTO sales VALUES ('north', 77);`);
  const tab = Object.assign(await Tab.create(), { base, expected: /403/ });
  await tab.visit('sql');
  await finish(tab, 'DROP TABLE revenue;', 'changes nothing');
  await finish(tab, "SET 'auto.offset.reset' = 'earliest'; SELECT * FROM sales EMIT CHANGES LIMIT 1;", /north\s+77/);
  for (const sql of ['TERMINATE ALL;', 'SELECT * FROM sales; TERMINATE ALL;']) {
    const answer = await fetch(`${base}api/sql/rows?${new URLSearchParams({ request: JSON.stringify({ sql }) })}`);
    assert.match(await answer.text(), /INVALID_STATEMENT/);
  }
  await tab.follow((await tab.text()).match(/CTAS_\w+/)[0]);
  await tab.sees('RUNNING', '.head');
  assert.equal(await tab.text('main button'), '');
}

async function withLogins({ base, data }) {
  const properties = path.join(data, 'security', 'admin.properties');
  const cli = (args, input) => run(plan.ottla, [...args, '--command-config', properties], input);
  await cli(['user', 'create', 'alice', '--password-file', '-'], 'secret-of-alice\n');
  await cli(['acl', 'allow', 'alice', '--consumer', '--topic', 'sales', '--group', 'any']);
  const tab = Object.assign(await Tab.create(), { base, expected: /40[13]|503/ });
  const enter = async (user, password) => {
    await logIn(tab, user, password);
    await tab.sees('needs the password of User:' + user);
    await tab.type('Password', password);
    await tab.press('Enter');
    assert.equal(await (await tab.field('Statements')).inputValue(), '');
  };
  await tab.visit('sql');
  await enter('admin', fs.readFileSync(properties, 'utf8').match(/password="(.*)"/)[1]);
  await finish(tab, `${SALES} INSERT INTO sales VALUES ('north', 77);`, 'Done.');
  await tab.enter('button', 'Log out');
  await enter('alice', 'secret-of-alice');
  await finish(tab, "INSERT INTO sales VALUES ('north', 1);", /Line 1, column \d+:.*write/i);
  await finish(tab, 'SELECT * FROM sales;', /1 row[^]*north\s+77/);
}

async function sql() {
  const tab = await Tab.create();
  await tab.visit('sql');
  await tab.sees(/No SQL server[^]*ottla\.console\.sql\.url[^]*ottla sql serve/);
  await tab.close();
  await withDev(['--nodes', 1], withoutLogins);
  await readOnly(plan.readOnly);
  await withDev(['--nodes', 1, '--secure'], withLogins);
}

module.exports = { sql, finish };
