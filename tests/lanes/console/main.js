// Runs the parts of the lane `console` in order. A part that fails does not stop the others.
const { plan, fail, failures } = require('./plan');
const { Tab, AXE_VERSION } = require('./tab');
const { openShop } = require('./shop');
const { topics, groups, brokers, overview } = require('./keyboard');
const { records, million } = require('./records');
const { schemas } = require('./schemas');
const { share } = require('./share');
const { sql } = require('./sql');
const { connectors } = require('./connectors');
const { timeline, replay } = require('./timeline');
const { page } = require('./page');
const { hostile } = require('./hostile');
const { start, secure } = require('./dev');
const { weight, kill } = require('./frame');

// The pictures come before the hostile names. The part `kill` leaves two brokers, and `timeline` shows what happened to the third.
const PARTS = { page, start, weight, records, topics, groups, brokers, secure, replay, overview, schemas, share, sql, connectors, million, hostile, kill, timeline };

async function attempt(name, part) {
  const began = Date.now(), known = failures.length;
  await part().catch((error) => fail(`${name}: ${error.stack}`));
  for (const tab of Tab.open) await tab.close();
  console.log(`${name}: ${failures.length > known ? 'failed' : 'passed'} in ${((Date.now() - began) / 1000).toFixed(1)} s`);
}

(async () => {
  for (const name of plan.parts) if (!PARTS[name]) fail(`there is no part ${name}; the parts are ${Object.keys(PARTS).join(', ')}`);
  if (!failures.length && plan.brokers.length) await attempt('shop', openShop);
  if (!failures.length) {
    for (const [name, part] of Object.entries(PARTS)) if (!plan.parts.length || plan.parts.includes(name)) await attempt(name, part);
  }
  console.log(`axe ${AXE_VERSION} checked ${Tab.audits} views, light and dark`);
  await Tab.quit();
  process.exit(failures.length ? 1 : 0);
})();
