// The frame of the console: the router, the navigation, the theme and the login. Each screen is a file in screens/.
import { connection, get, post, remove, url, useAction } from './api.js';
import { html, me, useState, useEffect, useLayoutEffect, Empty, Field, Page, Problem } from './ui.js';

// Label, first part of the address, and the path of the icon.
const NAVIGATION = [
  ['Overview', '', 'M1.5 8h3l2-5 3 10 2-5h3'],
  ['Topics', 'topics', 'M2 3.5h12M2 8h12M2 12.5h7'],
  ['Groups', 'groups', 'M2 8h4m0 0 3-4.5h5M6 8h8M6 8l3 4.5h5'],
  ['Schemas', 'schemas', 'M6 2.5H4.5v4L3 8l1.5 1.5v4H6M10 2.5h1.5v4L13 8l-1.5 1.5v4H10'],
  ['SQL', 'sql', 'M2.5 4l4 4-4 4M8.5 12h5'],
  ['Connectors', 'connectors', 'M6 2v3M10 2v3M4 5h8v2.5a4 4 0 0 1-8 0zM8 11.5V14'],
  ['Brokers', 'brokers', 'M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.1M4.5 11.25h.1'],
  ['Timeline', 'timeline', 'M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM8 5v3l2 1.5'],
  ['Access', 'access', 'M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2'],
];

const LISTED = NAVIGATION.map(([, part]) => part || 'overview');

function screenName([first = 'overview', name, tab = 'records']) {
  if (first === 'topics' && name != null) return ['records', 'schemas'].includes(tab) ? tab : 'topic';
  return LISTED.includes(first) ? first : null;
}

function readRoute() {
  const [path, ...query] = location.hash.replace(/^#\/?/, '').split('?');
  const decode = (part) => { try { return decodeURIComponent(part); } catch { return part; } };
  return { path, parts: path.split('/').filter(Boolean).map(decode), query: new URLSearchParams(query.join('?')) };
}

function useEvent(target, name, listener) {
  useLayoutEffect(() => {
    target.addEventListener(name, listener);
    return () => target.removeEventListener(name, listener);
  });
}

// A browser can forbid storage. The choice then lasts until the page closes.
const systemIsDark = matchMedia('(prefers-color-scheme: dark)');
let chosenTheme;
try { chosenTheme = localStorage.theme; } catch {}
function applyTheme() {
  document.documentElement.dataset.theme = chosenTheme ?? (systemIsDark.matches ? 'dark' : 'light');
  dispatchEvent(new Event('theme'));
}
function switchTheme() {
  chosenTheme = document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark';
  try { localStorage.theme = chosenTheme; } catch {}
  applyTheme();
}

function Login({ onDone }) {
  const action = useAction();
  // The screens forget what the last user has typed.
  useLayoutEffect(() => { dispatchEvent(new Event('logout')); }, []);
  useLayoutEffect(() => document.querySelector('[name=user]').focus(), []);
  const send = (event) => {
    event.preventDefault();
    action.run(() => post(url(['session']), Object.fromEntries(new FormData(event.target))).then(onDone));
  };
  return html`<form class="login card" onSubmit=${send}><${Page} title="Log in">
    <p class="muted">Use the name and password of a user of this cluster.</p>
    <${Field} label="User" name="user" autocomplete="username" required />
    <${Field} label="Password" name="password" type="password" autocomplete="current-password" required />
    <${Problem} error=${action.error} always />
    <button class="primary" aria-busy=${action.busy}>Log in</button>
    <p class="muted">You can <a href="#/timeline">open a timeline file</a> without a login.</p>
  <//></form>`;
}

const screens = new Map();
const load = (name) => import(`./screens/${name}.js`).then((module) => screens.set(name, module.default), () => screens.set(name, Broken));
let hasNavigated = false;

function Screen({ parts, query }) {
  const name = screenName(parts);
  const [, redraw] = useState();
  const [error] = preactHooks.useErrorBoundary((thrown) => console.error(thrown));
  const Loaded = screens.get(name);
  useLayoutEffect(() => {
    if (name && !Loaded) {
      load(name).then(redraw);
    } else if (hasNavigated) {
      // A screen reader then reads the heading, and the next Tab goes into the screen.
      document.querySelector('h1')?.focus();
      scrollTo(0, 0);
    }
  }, [Loaded]);
  if (!name) return html`<${Page} title="No such page"><${Empty} title="The console has no page at this address."><a href="#/">Go to the overview</a><//><//>`;
  return error ? html`<${Broken} />` : Loaded && html`<${Loaded} parts=${parts} query=${query} />`;
}

const Broken = () => html`<${Page} title="The console can't show this page">
  <button onClick=${() => location.reload()}>Load it again</button><//>`;

const Icon = ({ path }) => html`<svg viewBox="0 0 16 16" aria-hidden="true"><path d=${path} /></svg>`;

function App() {
  const [route, setRoute] = useState(readRoute);
  const [isSilent, setSilent] = useState(false);
  const [refusal, setRefusal] = useState();
  const [message, setMessage] = useState();
  const [, redraw] = useState();
  const askMe = () => get(url(['me'])).then(
    (answer) => { Object.assign(me, answer, { ready: !answer.login || !!answer.principal }); setRefusal(); },
    (error) => { me.ready ??= false; setRefusal(error); },
  ).then(() => redraw({}));
  useLayoutEffect(() => { askMe(); }, []);
  useEffect(() => {
    const timer = isSilent && setInterval(() => document.hidden || askMe(), 2000);
    return () => clearInterval(timer);
  }, [isSilent]);
  useEffect(() => {
    const timer = setTimeout(setMessage, 6000);
    return () => clearTimeout(timer);
  }, [message]);
  useEvent(window, 'hashchange', () => { hasNavigated = true; setRoute(readRoute()); });
  useEvent(window, 'announce', (event) => setMessage({ text: event.detail }));
  useEvent(window, 'theme', redraw);
  useEvent(connection, 'silent', () => setSilent(true));
  useEvent(connection, 'answered', () => setSilent(false));
  useEvent(connection, 'logged-out', () => me.ready && askMe());

  const section = route.parts[0] ?? '';
  const isDark = document.documentElement.dataset.theme === 'dark';
  const skip = (event) => { event.preventDefault(); document.querySelector('h1')?.focus(); };
  let content;
  if (me.ready || (me.ready === false && section === 'timeline')) content = html`<${Screen} key=${route.path + me.ready} ...${route} />`;
  else if (me.login) content = html`<${Login} onDone=${() => { hasNavigated = true; return askMe(); }} />`;
  else if (refusal) content = html`<${Page} title="No connection"><${Problem} error=${refusal} /><//>`;
  return html`<header class="side">
      <a class="skip" href="#/" onClick=${skip}>Skip to the content</a>
      <a class="brand" href="#/"><img src="icon.svg" alt="" width="24" height="24" />Ottla</a>
      <nav aria-label="Main">${NAVIGATION.map(([label, part, path]) =>
        html`<a href=${'#/' + part} aria-current=${part === section ? 'page' : null}><${Icon} path=${path} />${label}</a>`)}</nav>
      <div class="who">
        ${me.ready && html`<p>${me.login && html`<strong>${me.principal}</strong>`}Broker ${me.broker}${me.read_only && ', read-only'}</p>`}
        <a href="docs/"><${Icon} path="M8 4C6.5 3 4.5 2.8 2 3v9.5c2.5-.2 4.5 0 6 1 1.5-1 3.5-1.2 6-1V3c-2.5-.2-4.5 0-6 1v9.5" />Book</a>
        ${me.ready && me.login && html`<button class="quiet" onClick=${() => remove(url(['session'])).then(askMe, askMe)}>
          <${Icon} path="M6 2.5H3v11h3M7 8h7m-3-3 3 3-3 3" />Log out</button>`}
        <button class="quiet" onClick=${switchTheme}><${Icon} path="M13.5 9.5a5.7 5.7 0 1 1-7-7 5.3 5.3 0 0 0 7 7z" />${isDark ? 'Light' : 'Dark'} theme</button>
      </div>
    </header>
    <main>
      ${isSilent && html`<p class="note bad banner" role="alert"><strong>The broker at ${location.host} does not answer.</strong>
        ${' '}This page shows its last answer and keeps trying. Each broker has its own console.</p>`}
      ${content}
      <div class="toast" role="status">${message && html`<p>${message.text}</p>`}</div>
    </main>`;
}

systemIsDark.addEventListener('change', applyTheme);
applyTheme();
preact.render(html`<${App} />`, document.body.appendChild(document.createElement('div')));
// The first screen comes first. The others follow, so they open at once, and also while the broker is down.
setTimeout(() => [...LISTED, 'records', 'topic'].forEach(load), 1000);
