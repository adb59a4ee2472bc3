// The screen of connectors under `ottla dev`, without logins and with them. The lane `connect_sql` has Apache's worker.
const fs = require('fs');
const path = require('path');
const { plan, run } = require('./plan');
const { logIn, withDev } = require('./dev');
const { staysText } = require('./hostile');
const { finish } = require('./sql');
const { Tab } = require('./tab');

const MARKUP = '<img id=evil src=x onerror=alert(1)>?#';

// The sink `invoices` expects JSON with a schema, so the first line stops it.
async function create(tab, data, names) {
  const file = (name) => `'file' = '${path.join(data, 'files', name)}'`;
  const text = "'value.converter' = 'org.apache.kafka.connect.storage.StringConverter'";
  fs.writeFileSync(path.join(data, 'files', 'orders'), 'paid\nsent\n');
  for (const name of names) {
    await finish(tab, name === 'orders'
      ? `CREATE SOURCE CONNECTOR "orders" WITH ('connector.class' = 'FileStreamSource', 'topic' = 'orders', ${file(name)}, ${text});`
      : `CREATE SINK CONNECTOR "${name}" WITH ('connector.class' = 'FileStreamSink', 'topics' = 'orders', ${file(name)}${name === 'invoices' ? '' : ', ' + text});`,
    'Created connector ' + name);
  }
}

async function withoutLogins({ base, bootstrap, data }) {
  const tab = Object.assign(await Tab.create(), { base, expected: /503/ });
  await tab.visit('connectors');
  await tab.sees('No connectors yet');
  await tab.follow('SQL');
  await create(tab, data, ['orders', 'archive', 'invoices']);
  await tab.follow('Connectors');
  await tab.sees(/archive\s+RUNNING\s+sink\s+FileStreamSink\w*\s+0\s[^]*invoices\s+FAILED\s.*offset/, 'tbody');
  await tab.audit('connectors');
  await tab.follow('archive');
  await tab.enter('button', 'Pause');
  await tab.sees('PAUSED', '[aria-label=Tasks]');
  await run(plan.ottla, ['produce', 'orders', '--bootstrap', bootstrap], 'late\n'.repeat(70));
  await tab.sees(/Lag\s+7\d/, '.facts');
  await tab.enter('button', 'Resume');
  await tab.sees(/Lag\s+0/, '.facts');
  await tab.visit('connectors/invoices');
  await tab.sees('errors.tolerance', '[role=alert]');
  await tab.audit();
  await tab.enter('button', 'Restart');
  await tab.sees('will restart invoices');

  await tab.follow('SQL');
  await finish(tab, 'DESCRIBE CONNECTOR "orders"; DROP CONNECTOR "invoices";', /RUNNING[^]*Dropped connector invoices/);
  await create(tab, data, [MARKUP]);
  await tab.follow(MARKUP);
  await tab.sees('RUNNING');
  await staysText(tab, 'h1', MARKUP);
}

async function withLogins({ base, data }) {
  const properties = path.join(data, 'security', 'admin.properties');
  await run(plan.ottla, ['user', 'create', 'alice', '--password-file', '-', '--command-config', properties], 'secret-of-alice\n');
  const tab = Object.assign(await Tab.create(), { base, expected: /40[134]|503/ });
  const enter = async (user, password) => {
    await logIn(tab, user, password);
    await tab.sees('Connect worker needs the password of User:' + user);
    await tab.type('Password', password);
    await tab.press('Enter');
    await tab.sees('No connectors yet');
  };
  await tab.visit('connectors');
  await enter('admin', fs.readFileSync(properties, 'utf8').match(/password="(.*)"/)[1]);
  await tab.follow('SQL');
  await create(tab, data, ['orders']);
  await tab.follow('Connectors');
  await tab.sees(/orders\s+RUNNING/, 'tbody');
  await tab.enter('button', 'Log out');
  await enter('alice', 'secret-of-alice');
}

async function connectors() {
  await withDev(['--nodes', 1], withoutLogins);
  await withDev(['--nodes', 1, '--secure'], withLogins);
}

module.exports = { connectors };
