// The timeline: of the live cluster after a broker was killed, and of a file from the simulator.
const fs = require('fs');
const { plan } = require('./plan');
const { Tab } = require('./tab');

// Steps to the newest election, and zooms to it.
async function inspectElection(tab) {
  await tab.choose('Show', 'Leaders');
  await tab.sees(/leader/i, 'tbody');
  await tab.reach(tab.page.locator('canvas[tabindex]'));
  for (let steps = 0; steps < 200 && !(await tab.text('h2')).includes('this election'); steps++) await tab.press('ArrowLeft');
  await tab.sees('The two seconds before this election');
  await tab.choose('Show', 'All events');
}

async function timeline() {
  const tab = await Tab.create();
  await tab.visit('');
  await tab.follow('Timeline');
  await tab.sees('orders', 'tbody');
  await inspectElection(tab);
  await tab.enter('button', 'Zoom to it');
  await tab.audit('timeline');
  await tab.enter('button', 'Follow now');
  await tab.enter('button', 'Try this in the simulator');
  await tab.sees(/crash broker=\d/, 'dialog');
  await tab.audit('plan');
}

async function replay() {
  const { seed } = JSON.parse(fs.readFileSync(plan.timeline, 'utf8').split('\n')[0]);
  const tab = await Tab.create();
  await tab.visit('timeline');
  await tab.pickFile('Open a file', plan.timeline);
  await tab.sees('Simulated, seed ' + seed);
  await tab.sees(/\d\.\d{3} s/, 'tbody');
  await inspectElection(tab);
  await tab.audit('replay');
}

module.exports = { timeline, replay };
