// A share group in the list of groups and on its own page: waiting, locked and dead records.
const { spawn } = require('child_process');
const { plan, api, fail, run } = require('./plan');
const { lines, write } = require('./shop');
const { Tab } = require('./tab');

const words = (line) => [...line.split(' '), '--bootstrap-server', plan.bootstrap];
const WORKER = 'kafka-console-share-consumer --topic uploads --group thumbnails';

async function share() {
  await api('POST', 'topics', { name: 'uploads', partitions: 1 });
  await run(plan.ottla, words('kafka-configs --alter --entity-type groups --entity-name thumbnails '
    + '--add-config share.auto.offset.reset=earliest,share.record.lock.duration.ms=60000'));
  await write('uploads', lines(340, (n) => `upload-${n}|picture ${n}`));
  await run(plan.ottla, words(`${WORKER} --reject --max-messages 3`));
  await run(plan.ottla, words(`${WORKER} --max-messages 200`));
  // The long lines fill a pipe that nobody reads, so this worker keeps its locks.
  const stuck = spawn(plan.ottla, words(`${WORKER} --max-messages 25 --command-property client.id=resizer-1 `
    + `--formatter-property line.separator=${'.'.repeat(100000)}`), { stdio: ['ignore', 'pipe', 'ignore'] });
  const tab = await Tab.create();
  await tab.visit('groups');
  await tab.sees(/thumbnails\s+Stable\s+uploads\s+1\s+112\s+25\s+3\s+137/, 'tbody');
  await tab.audit();
  await tab.follow('thumbnails');
  await tab.sees(/Waiting\s+112\s+Locked\s+25\s+Dead\s+3\b/, '.facts');
  await tab.sees(/uploads\s+0\s+203\s+340\s+112\s+25\s+3\s+137/, '[aria-label=Partitions]');
  await tab.sees('resizer-1', '[aria-label=Members]');
  if ((await tab.text()).includes('Reset offsets')) fail('the page offers a reset that the API refuses');
  await tab.audit('share-group');
  stuck.stdout.resume();
  await tab.sees(/Waiting\s+112\s+Locked\s+0\b/, '.facts');
  await tab.sees('No consumer of this group is running');
  await tab.enter('button', 'Delete group');
  await tab.confirm('thumbnails');
  await tab.sees('Deleted group thumbnails');
  await api('DELETE', 'topics/uploads', { confirm: 'uploads' });
}

module.exports = { share };
