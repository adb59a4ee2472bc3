// @ts-check
// The SQL server and the Connect worker check the user's password themselves, and the console's cookie has none.
import { get, url, useAction } from './api.js';
import { html, me, Field, Problem } from './ui.js';

// The headers for their routes. They stay in memory only.
export const login = { headers: {} };
addEventListener('logout', () => { login.headers = {}; });

export const needsPassword = (error) => me.login && /^((SQL|CONNECT)_LOGIN|SASL_)/.test(error?.error);

// Tries the password at the route `part`.
export function Password({ server, part, onDone }) {
  const action = useAction();
  const send = (event) => {
    event.preventDefault();
    const bytes = new TextEncoder().encode(`${me.principal.replace('User:', '')}:${event.target.elements[0].value}`);
    const headers = { Authorization: 'Basic ' + btoa(String.fromCharCode(...bytes)) };
    action.run(() => get(url([part]), headers).then(() => onDone(Object.assign(login.headers, headers))));
  };
  return html`<form class="login card" onSubmit=${send}><p>The ${server} needs the password of ${me.principal}, to apply your ACLs.</p>
    <${Field} label="Password" type="password" autocomplete="current-password" required />
    <${Problem} error=${action.error} always /><button class="primary" aria-busy=${action.busy}>Continue</button></form>`;
}
