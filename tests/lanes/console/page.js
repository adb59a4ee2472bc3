// The simulator's page (`cargo sim replay --html`), opened as a file: of a failure, of a long run that passes, and of a hostile plan.
const { spawnSync } = require('child_process');
const fs = require('fs');
const path = require('path');
const { pathToFileURL } = require('url');
const { plan, fail, reportTime, until } = require('./plan');
const { Tab } = require('./tab');

const EVENTS_MIN = 50000, FRAMES = 30, FRAME_MS_MAX = 50;
const HOSTILE = '</script><img id=evil src=x onerror=alert(1)><!--"\\';
const CALM = 'ottla-plan 1\nseed 1\nset first_broker_id 0\nset brokers 3\ntopic t0 partitions=3 replicas=3\nclient 0 plain\n';
const expect = (what, found, wanted) => found === wanted || fail(`the simulator's page has ${found} ${what}, not ${wanted}`);

// Writes a page and opens it. Returns the tab, and the lines of the same run's trace.
async function open(name, lines) {
  const [source, file] = ['.plan', '.html'].map((end) => path.join(plan.folder, name + end)), address = pathToFileURL(file).href;
  fs.writeFileSync(source, CALM + lines);
  // The simulator ends with an error when a promise breaks, so only the file tells whether it has worked.
  const { stdout, stderr, error } = spawnSync(plan.simulator, ['replay', source, '--trace', '--html', file], { encoding: 'utf8', maxBuffer: 1 << 27, timeout: 120000 });
  if (error || !fs.existsSync(file)) throw error ?? new Error(stderr);
  const tab = await Tab.create();
  tab.page.on('request', (request) => request.url() === address || request.url().startsWith('data:') || fail(`the page asks for ${request.url().slice(0, 200)}`));
  await tab.page.goto(address);
  await tab.page.locator('.run canvas[data-events]').waitFor();
  return { tab, canvas: tab.page.locator('.run canvas'), trace: stdout.split('\n').filter((line) => /^ *#\d+ /.test(line)) };
}

async function failure() {
  const { tab, canvas, trace } = await open('failure', 'bug 3\nat 2s client=0 produce topic=t0 partition=1 records=3\nheal 3s\n'), { page } = tab;
  const selected = async () => +(await tab.text('aside h2')).match(/Event (\d+)/)?.[1];
  const causeOf = (number) => +trace[number - 1].match(/<- #(\d+)/)?.[1];
  await tab.sees('Check I7 failed', 'aside .selected');
  expect('as the number of the broken promise', await selected(), trace.length);
  await tab.sees(/sends client \d+ the response to Produce/, '.chain li:first-child');
  await tab.audit();

  await tab.press('c');
  await tab.sees(`Event ${causeOf(trace.length)}`, 'aside h2');
  await tab.press('0');
  await until('all events in sight', async () => +await canvas.getAttribute('data-events') === trace.length);

  // A click into the middle of a lane of a disk. Its causes must be those of the trace.
  await tab.type('Search', 'has fsynced');
  await tab.sees(`${trace.filter((line) => line.includes('fsynced') && line.includes('has')).length} events found`);
  await tab.press('Enter');
  for (const group of ['Partitions', 'Clients', 'Links']) await page.getByLabel(group, { exact: true }).uncheck();
  const brokers = +(await tab.text('.head')).match(/(\d+) broker/)[1];
  expect('lanes of brokers and disks', +await canvas.getAttribute('data-lanes'), 2 * brokers);
  await tab.press('Escape');
  await tab.sees('No event is selected', 'aside');
  const { width } = await canvas.boundingBox();
  for (let x = 145; x < width && !await selected(); x += 10) await canvas.click({ position: { x, y: 82 } });
  await tab.sees('has fsynced', 'aside .selected');
  const shown = (await tab.text('.chain > li > button small')).match(/(?<=#)\d+/g).map(Number), wanted = [];
  for (let number = causeOf(await selected()); number && wanted.length < shown.length; number = causeOf(number)) wanted.push(number);
  expect('as causes', String(shown), String(wanted));
  await tab.sees('starts to write', '.chain li:first-child');
}

// A long run with a fault, whose plan has markup in it.
async function long() {
  const { tab, canvas, trace } = await open('long', `breaks ${HOSTILE}\nat 20s isolate broker=1 for=30s\nheal 150s\n`), { page } = tab;
  await tab.sees('All promises kept');
  if (trace.length < EVENTS_MIN) fail(`the long run has only ${trace.length} events`);
  expect('events in sight', +await canvas.getAttribute('data-events'), trace.length);

  // Each frame moves the pointer, and lasts until the browser has painted the lanes.
  const box = await canvas.boundingBox(), y = box.y + 100;
  await page.mouse.move(box.x + 400, y);
  await page.mouse.down();
  const profiler = await page.context().newCDPSession(page);
  const busyMs = async () => 1000 * (await profiler.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'ProcessTime').value;
  await profiler.send('Performance.enable');
  const busyBefore = await busyMs();
  const { times, least } = await canvas.evaluate(async (element, { x, y, frames }) => {
    const painted = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve))), times = [], seen = new Set();
    for (let frame = 0; frame < frames; frame++) {
      await painted();
      const began = performance.now();
      element.dispatchEvent(new PointerEvent('pointermove', { clientX: x + 6 + frame, clientY: y }));
      await painted();
      times.push(performance.now() - began);
      seen.add(+element.dataset.events);
    }
    return { times: times.sort((a, b) => a - b), least: seen.size > frames / 2 ? Math.min(...seen) : 0 };
  }, { x: box.x + 400, y, frames: FRAMES });
  const busy = (await busyMs() - busyBefore) / FRAMES;
  await page.mouse.up();
  if (least < EVENTS_MIN) fail(`the lanes did not move, or had only ${least} events in sight`);
  console.log(`  the median frame: ${Math.round(times[FRAMES / 2])} ms; the page's processor time for a frame: ${Math.round(busy)} ms`);
  reportTime(`the slowest of ${FRAMES} frames that pan ${least} events`, times.at(-1), FRAME_MS_MAX);

  await tab.type('Search', HOSTILE);
  await tab.sees('No event matches');
  await page.locator('.plan summary').click();
  await tab.sees(HOSTILE, '.plan');
  expect('elements from hostile text', await page.locator('#evil').count(), 0);
}

// The book's picture: an election after a cut, in a run with three clients.
async function photograph() {
  const operations = Array.from({ length: 47 }, (_, n) => `at ${n + 8}00ms client=0 produce topic=t0 partition=${n % 3} records=3 dice=${n}
at ${n + 8}40ms client=1 produce topic=t0 partition=${(n + 1) % 3} dice=a${n}\nat ${n + 8}70ms client=2 fetch topic=t0 partition=${n % 3} dice=b${n}\n`);
  const faults = ['1500ms crash broker=1 how=power-cut for=900ms', '2700ms slow-disk broker=2 for=900ms by=20ms', '3s isolate broker=0 for=1200ms', '4500ms pause broker=2 for=500ms'];
  const { tab, trace } = await open('picture', `client 1 idempotent\nclient 2 plain\n${operations.join('')}at ${faults.join('\nat ')}\nheal 5500ms\n`);
  const [election] = trace.find((line) => / 3\.\d+s .* becomes the leader of t0/.test(line)).match(/#\d+/);
  await tab.page.setViewportSize({ width: 1400, height: 720 });
  await tab.page.goto(tab.page.url().replace(/#.*|$/, election));
  await tab.sees('becomes the leader', 'aside .selected');
  await tab.page.screenshot({ path: path.join(plan.pictures, 'looking.png') });
}

async function page() {
  await failure();
  await long();
  if (plan.pictures) await photograph();
}

module.exports = { page };
