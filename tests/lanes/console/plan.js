// The plan from console.py, and the programs and reports that all parts share. It knows no screen.
const { spawn } = require('child_process');

const plan = JSON.parse(process.argv[2]);
const PATIENCE_MS = 20000;
const failures = [];
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// Reports a finding and goes on, so that one run shows all of them.
function fail(text) {
  failures.push(text);
  console.log('FAILED: ' + text);
}

function reportTime(what, ms, msMax) {
  console.log(`  ${what}: ${Math.round(ms)} ms (promised: ${msMax})`);
  if (plan.judgesTimes && ms > msMax) fail(`${what} took longer than promised`);
}

// Waits until `check` returns a true value, and returns that.
async function until(what, check) {
  for (const deadline = Date.now() + PATIENCE_MS; Date.now() < deadline; await sleep(20)) {
    const value = await check();
    if (value) return value;
  }
  throw new Error(`waited ${PATIENCE_MS / 1000} s in vain for ${what}`);
}

// Runs a program to its end, and returns its output.
function run(program, args, input = '') {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { timeout: 120000 });
    let output = '';
    for (const pipe of [child.stdout, child.stderr]) pipe.on('data', (bytes) => { output += bytes; });
    child.on('error', reject).on('close', (status) => (status === 0 ? resolve(output) : reject(new Error(`${program} ${args.join(' ')}: ${output}`))));
    child.stdin.on('error', () => {}).end(input);
  });
}

const ottla = (args, input) => run(plan.ottla, [...args, '--bootstrap', plan.bootstrap], input);
const kcat = (args, input) => run('kcat', ['-b', plan.bootstrap, ...args], input);

// Starts a member of a group, which commits often. With a 'pipe' as `output`, the member gets stuck when that is full, and lags.
const member = (group, clientId, topic, output = 'ignore') => spawn('kcat',
  ['-b', plan.bootstrap, '-qJ', '-X', 'client.id=' + clientId, '-X', 'auto.offset.reset=earliest', '-X', 'auto.commit.interval.ms=500', '-G', group, topic],
  { stdio: ['ignore', output, 'ignore'] });

// Asks the first broker's API beside the browser, to prepare a case or to see what the page has done.
async function api(method, path, body) {
  const response = await fetch(plan.brokers[0].console + 'api/' + path,
    { method, body: body && JSON.stringify(body), headers: { 'Content-Type': 'application/json', 'X-Ottla': '1' } });
  return { status: response.status, ...await response.json() };
}

module.exports = { plan, PATIENCE_MS, failures, sleep, fail, reportTime, until, run, ottla, kcat, member, api };
