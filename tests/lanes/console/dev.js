// The console of `ottla dev`: the time to the first record, and logins, users and ACLs with --secure.
const assert = require('assert/strict');
const fs = require('fs');
const net = require('net');
const path = require('path');
const { spawn } = require('child_process');
const { plan, reportTime, run, until } = require('./plan');
const { MARKUP, staysText } = require('./hostile');
const { Tab } = require('./tab');

const isFree = (port) => new Promise((resolve) => {
  const server = net.createServer().on('error', () => resolve(false)).listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
});

// `ottla dev` takes three ports each from PORT, PORT + 100 and PORT + 200 on. The consoles get those from PORT + 300 on, SQL + 500, and Connect + 550.
async function freePort() {
  for (;;) {
    const port = 12000 + Math.floor(Math.random() * 19000);
    if ((await Promise.all([0, 100, 200, 300, 500, 550].flatMap((step) => [0, 1, 2].map((n) => isFree(port + step + n))))).every(Boolean)) return port;
  }
}

// Runs `work` as soon as `ottla dev` says that the cluster is ready. Its first line must have the console's address.
async function withDev(options, work) {
  const port = await freePort(), data = path.join(plan.folder, 'dev-' + port), began = Date.now();
  const dev = spawn(plan.ottla, ['dev', '--data', data, '--port', port, '--console', port + 300, ...options], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = new Promise((resolve) => dev.on('exit', resolve));
  let output = '';
  dev.stdout.on('data', (bytes) => { output += bytes; });
  try {
    await until('ottla dev', () => output.includes('bootstrap servers'));
    const address = output.split('\n')[0].match(/https?:\/\/[\w.:]+\d/);
    assert(address, 'the first line of ottla dev has no address: ' + output);
    await work({ base: address[0] + '/', bootstrap: '127.0.0.1:' + port, data, began });
  } finally {
    for (const tab of Tab.open) await tab.close();
    dev.kill('SIGINT');
    await ended;
  }
}

// The browser runs already, with an empty cache. The time includes the commands that create the topic and write the record.
async function start() {
  for (const [nodes, msMax] of [[1, 1000], [3, 2000]]) {
    const tab = await Tab.create();
    await withDev(['--nodes', nodes], async ({ base, bootstrap, began }) => {
      const ready = Date.now();
      await run(plan.ottla, ['topic', 'create', 'greetings', '--bootstrap', bootstrap]);
      await run(plan.ottla, ['produce', 'greetings', '--bootstrap', bootstrap], 'hello, console\n');
      const written = Date.now();
      await tab.page.goto(base + '#/topics/greetings/records', { waitUntil: 'commit' });
      await tab.sees('hello, console');
      reportTime(`from ottla dev --nodes ${nodes} to the first record on the page (ready at ${ready - began}, written at ${written - began})`, Date.now() - began, msMax);
    });
  }
}

async function logIn(tab, user, password) {
  await tab.sees('Log in', 'h1');
  await tab.type('User', user);
  await tab.type('Password', password);
  await tab.press('Enter');
}

async function addAcls(tab, principal, name, operations, match = 'This name') {
  await tab.enter('button', 'Add ACLs');
  await tab.type('Principal', principal);
  await tab.type('Name', name);
  await tab.choose('Match', match);
  for (const operation of operations) await tab.tick(operation);
  await tab.enter('button', 'Add');
  await tab.sees(name, 'tbody');
}

async function ask(tab, user, topic, operation) {
  await tab.type('User', user);
  await tab.type('Name', topic);
  await tab.choose('Operation', operation);
  await tab.enter('button', 'Ask the broker');
}

// The super user makes alice a reader of some topics. Returns her password.
async function grantAccess(tab, cli) {
  await tab.follow('Access');
  await tab.enter('button', 'Create user');
  await tab.type('Name', 'alice');
  await tab.press('Enter');
  await tab.sees('The password of alice', 'dialog');
  const password = await tab.page.locator('dialog input').inputValue();
  await tab.press('Escape');
  await tab.sees('alice', 'tbody');
  await tab.audit();

  await tab.follow('ACLs', 'Access');
  await addAcls(tab, 'Role:readers', 'sales.', ['Read', 'Describe'], 'Names with this prefix');
  await cli('acl', 'allow', 'checkout', '--producer', '--topic', 'sales.orders');
  await cli('acl', 'allow', 'billing', '--consumer', '--topic', 'sales.orders', '--group', 'billing');
  await cli('acl', 'deny', 'alice', '--operation', 'read', '--topic', 'sales.cards');
  await tab.sees('sales.cards', 'tbody');
  await tab.audit('acls');

  await tab.follow('Roles', 'Access');
  await tab.enter('button', 'Grant role');
  await tab.type('Role', 'readers');
  await tab.type('User', 'alice');
  await tab.press('Enter');
  await tab.sees('User:alice', 'tbody');
  await tab.audit();

  await tab.follow('Which rule decides', 'Access');
  await ask(tab, 'alice', 'sales.orders', 'Read');
  await tab.sees('ALLOWED', '.health.ok');
  await tab.sees('Role:readers', 'tbody');
  await ask(tab, 'alice', 'sales.cards', 'Read');
  await tab.sees(/User:alice\s+Deny/, 'tbody');
  await tab.audit('why');
  return password;
}

async function hostileNames(tab, cli) {
  await cli('user', 'create', MARKUP);
  await cli('acl', 'allow', MARKUP, '--operation', 'read', '--group', MARKUP);
  await cli('role', 'grant', 'readers', MARKUP);
  for (const fragment of ['users', 'roles', 'why?' + new URLSearchParams({ user: MARKUP, resource_type: 'GROUP', name: MARKUP, operation: 'READ' }), 'acls']) {
    await tab.visit('access/' + fragment);
    await staysText(tab, 'tbody');
  }
  await tab.enter('button', `Remove Read on ${MARKUP} for User:${MARKUP}`);
  await staysText(tab, 'dialog');
  await tab.confirm('User:' + MARKUP);
  await tab.sees('Removed the ACL');
  await tab.follow('Roles', 'Access');
  await tab.enter('button', `Revoke readers from User:${MARKUP}`);
  await tab.confirm('User:' + MARKUP);
  await tab.sees('Revoked the role');
  await tab.follow('Users', 'Access');
  await tab.enter('button', 'Delete ' + MARKUP);
  await tab.confirm(MARKUP);
  await staysText(tab, '.toast');
  await tab.rows(2);
}

// Alice sees her topics, no others, and no button for a change.
async function asReader(tab) {
  await tab.sees('User:alice', 'header');
  await tab.sees('sales.orders');
  assert.doesNotMatch(await tab.text(), /salaries/);
  await tab.follow('sales.orders');
  await tab.follow('Partitions', 'sales.orders');
  await tab.rows(1);
  assert.doesNotMatch(await tab.text(), /Delete topic|Add partitions/);
  for (const screen of ['Overview', 'Groups', 'Brokers']) await tab.follow(screen);
  await tab.sees('sales.orders');
}

const secure = () => withDev(['--secure'], async ({ base, data }) => {
  const properties = path.join(data, 'security', 'admin.properties');
  const password = fs.readFileSync(properties, 'utf8').match(/password="(.*)"/)[1];
  const cli = (...args) => run(plan.ottla, [...args, '--command-config', properties]);
  for (const topic of ['sales.orders', 'salaries']) await cli('topic', 'create', topic, '--partitions', '1');
  const tab = Object.assign(await Tab.create(), { base });
  await tab.visit('topics');
  await tab.audit('login');
  await tab.follow('open a timeline file', 'Timeline');
  await tab.enter('link', 'Topics');
  await tab.expecting(/401/, async () => {
    await logIn(tab, 'admin', 'wrong');
    await tab.sees(/\w/, '[role=alert]');
  });
  await logIn(tab, 'admin', password);
  await tab.sees('salaries');

  const alice = await grantAccess(tab, cli);
  await hostileNames(tab, cli);
  await tab.visit('topics');
  await tab.expecting(/401/, async () => {
    await tab.enter('button', 'Log out');
    await logIn(tab, 'alice', alice);
  });
  await asReader(tab);
});

module.exports = { start, secure, logIn, withDev };
