// The screen Schemas, by keyboard alone: the verdict before saving, two versions side by side, and a decoded record.
const assert = require('assert/strict');
const { api } = require('./plan');
const { Tab } = require('./tab');

const EVIL = '<img id=evil src=x>';
const MONEY = '{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}';
const field = (name, type, more) => ({ name, type, ...more });
const invoice = (...fields) => `{"type": "record", "name": "Invoice", "fields": [\n${fields.map((one) => '  ' + JSON.stringify(one)).join(',\n')}\n]}`;
const FIRST = [field('id', 'long'), field('total', 'Money'), field('items', 'int')];
const SECOND = [...FIRST.slice(0, 2), field('items', 'long')];

async function schemas() {
  const register = async (subject, body) => assert.equal((await api('POST', `subjects/${encodeURIComponent(subject)}/versions`, body)).status, 200);
  const tab = await Tab.create();
  // Typing a schema key by key would take seconds.
  const paste = async (text) => {
    await tab.type('Schema', '');
    await tab.page.keyboard.insertText(text);
  };
  await api('POST', 'topics', { name: 'invoices', partitions: 1 });
  await tab.visit('topics/invoices/schemas');
  await tab.sees('This topic has no schema');
  await register('money', { schema: MONEY });
  await tab.enter('button', 'Add a schema');
  await paste(invoice(...FIRST));
  await tab.enter('button', 'Add a reference');
  await tab.type('Name in the schema', 'Money');
  await tab.type('From subject', 'money');
  await tab.press('Enter');
  await tab.sees('Compatible at the level BACKWARD', 'dialog');
  await tab.enter('button', 'Save');
  await tab.sees('Money is money, version 1', 'th');

  await tab.enter('button', 'New version');
  await paste(invoice(...SECOND, field('city', 'string')));
  await tab.enter('button', 'Check');
  await tab.sees(/Not compatible[^]*city/, 'dialog .note');
  await tab.audit('verdict');
  await paste(invoice(...SECOND, field('city', 'string', { default: '' })));
  await tab.enter('button', 'Check');
  await tab.sees('Compatible', 'dialog .note.ok');
  assert.deepEqual((await api('GET', 'subjects/invoices-value')).versions, [1]);
  await tab.press('Enter');
  await tab.sees('2 changed lines');
  assert.match(await tab.text('td.bad'), /^\d+ −\n *{"name": "items", "type": "int"}$/);
  await tab.sees('"city"', 'td.ok');
  await tab.audit('schema');

  await tab.enter('button', 'Change level');
  await tab.choose('Level', 'FULL');
  await tab.enter('button', 'Save');
  await tab.sees('FULL', '.facts');
  const { id } = await api('GET', 'subjects/invoices-value/versions/2');
  await api('POST', 'topics/invoices/records', { value: { base64: Buffer.from([0, 0, 0, 0, id, 14, 84, 2, 8, ...Buffer.from('Lima')]).toString('base64') } });
  await tab.follow('money, version 1', 'money');
  await tab.visit('topics/invoices/records?filter=value.total.cents==42');
  await tab.sees('"city":"Lima"', 'tbody');

  // Markup stays text, and a long schema shows only the lines near its changes.
  const long = (first, last) => ({ type: 'JSON', schema: JSON.stringify({ title: first, examples: Array.from({ length: 5000 }, (_, n) => `example ${n}`), description: last }) });
  await register(EVIL, long('a', 'b'));
  await register(EVIL, long(EVIL, 'c'));
  await tab.visit('schemas');
  await tab.follow(EVIL);
  await tab.sees('2 changed lines');
  await tab.sees(EVIL, 'td.ok');
  assert.ok(await tab.page.locator('tbody tr').count() < 20 && !await tab.page.locator('#evil').count());
  await tab.enter('button', 'Delete');
  await tab.confirm(EVIL);
  await tab.sees('2 found');
  await tab.sees(/invoices-value\s+Avro\s+2\s+\d+\s+FULL/);
}

module.exports = { schemas };
