// Users, ACLs and roles, and the question which rule allows or denies an operation.
import { patch, post, remove, url, usePoll } from '../api.js';
import { List, useList } from '../lists.js';
import { html, announce, link, may, me, setQuery, useState, Badge, Confirm, Dialog, Empty, Field, Opener, Page, Problem, Table, Tabs } from '../ui.js';

const OPERATIONS = {
  TOPIC: 'READ WRITE CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS',
  GROUP: 'READ DELETE DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS',
  CLUSTER: 'DESCRIBE CREATE ALTER DESCRIBE_CONFIGS ALTER_CONFIGS CLUSTER_ACTION IDEMPOTENT_WRITE',
  TRANSACTIONAL_ID: 'WRITE DESCRIBE',
  DELEGATION_TOKEN: 'DESCRIBE',
  USER: 'CREATE_TOKENS DESCRIBE_TOKENS',
};
const words = (name) => name[0] + name.slice(1).toLowerCase().replaceAll('_', ' ');
const choices = (names) => names.map((name) => [name, words(name)]);
const resource = (acl) => html`<span class="muted">${words(acl.resource_type)}</span> ${acl.resource_type !== 'CLUSTER' && html`<code>${acl.name}</code>`}
  ${acl.pattern === 'PREFIXED' && html` <${Badge}>Prefix<//>`}`;
const ACL_COLUMNS = [
  { label: 'Principal', sort: 'principal', class: 'name', cell: (acl) => acl.principal },
  { label: 'Permission', sort: 'permission', cell: (acl) => html`<${Badge} kind=${acl.permission === 'ALLOW' ? 'ok' : 'bad'}>${words(acl.permission)}<//>` },
  { label: 'Operation', sort: 'operation', cell: (acl) => words(acl.operation) },
  { label: 'Resource', sort: 'name', class: 'name', cell: resource },
  { label: 'From', cell: (acl) => (acl.host === '*' ? 'Any host' : acl.host) },
];

// A button with its dialog, for callers who may change access.
const offer = (text, props, dialog) => may('ALTER') && html`<${Opener} ...${props} dialog=${dialog}>${text}<//>`;
const finish = (list, close, message) => { announce(message); list.reload(); close(); };
const noAuthorizer = (list) => list.data?.authorizer === false
  && html`<${Empty} title="This cluster checks no ACLs" command="ottla dev --secure">${list.data.message} To try ACLs, start a cluster with logins:<//>`;

// ---- users ----

function Password({ user, list, onClose }) {
  const [made, setMade] = useState();
  const save = async ({ name = user, password }) => {
    const body = { password: password || undefined };
    const answer = await (user ? patch(url(['users', user]), body) : post(url(['users']), { name, ...body }));
    finish(list, answer.password ? () => setMade(answer) : onClose, user ? `Changed the password of ${name}.` : `Created user ${name}.`);
  };
  if (made) {
    return html`<${Dialog} key="made" title=${'The password of ' + made.name} onClose=${onClose}>
      <${Field} label="Password" readonly value=${made.password} onFocus=${(e) => e.target.select()} hint="Copy it now. The broker can't show it again." /><//>`;
  }
  return html`<${Dialog} title=${user ? 'Change the password of ' + user : 'Create a user'} submit=${user ? 'Change' : 'Create'} onSubmit=${save} onClose=${onClose}>
    ${!user && html`<${Field} label="Name" name="name" required />`}
    <${Field} label="Password" name="password" type="password" autocomplete="new-password" hint="Leave it empty, and the broker makes a random one." /><//>`;
}

function DeleteUser({ name, list, onClose }) {
  const run = async () => {
    const left = await remove(url(['users', name]), { confirm: name });
    finish(list, onClose, `Deleted user ${name}. ACLs left: ${left.acls_left ?? 'unknown'}. Tokens left: ${left.tokens_left ?? 'unknown'}.`);
  };
  return html`<${Confirm} title="Delete the user" submit="Delete" name=${name} onSubmit=${run} onClose=${onClose}>
    <p>The user can't log in again. Its ACLs and delegation tokens remain.</p><//>`;
}

const Users = ({ list }) => html`<${List} label="Users" search="Search users" list=${list} rowKey=${(u) => u.name} columns=${[
  { label: 'User', class: 'name', cell: (u) => html`<a href=${link(['access', 'acls'], { q: 'User:' + u.name })}>${u.name}</a>${me.principal === 'User:' + u.name && html`<${Badge}>You<//>`}` },
  { label: 'Mechanisms', class: 'tight', cell: (u) => u.mechanisms.map((m) => [html`<${Badge}>${m.name}<//>`, ' ']) },
  may('ALTER') && { num: true, cell: ({ name }) => [
    offer('Change password', { 'aria-label': 'Change password of ' + name }, (close) => html`<${Password} user=${name} list=${list} onClose=${close} />`),
    me.principal !== 'User:' + name
      && offer('Delete', { class: 'danger', 'aria-label': 'Delete ' + name }, (close) => html`<${DeleteUser} name=${name} list=${list} onClose=${close} />`),
  ] },
]} empty=${html`<${Empty} title="No users yet" command="ottla user create alice">A user logs in with a password, on a listener with SASL.<//>`} />`;

// ---- ACLs ----

function AddAcl({ list, onClose }) {
  const [type, setType] = useState('TOPIC');
  const operations = [...OPERATIONS[type].split(' '), 'ALL'];
  const add = async ({ principal, permission, name, pattern, host, ...boxes }) => {
    const chosen = operations.filter((operation) => boxes[operation]);
    if (!chosen.length) throw new Error('Choose at least one operation.');
    await post(url(['acls']), { principal, permission, resource_type: type, name, pattern, host: host || '*', operations: chosen });
    finish(list, onClose, `Added ACLs for ${principal}.`);
  };
  return html`<${Dialog} wide title="Add ACLs" submit="Add" onSubmit=${add} onClose=${onClose}>
    <div class="fields">
      <${Field} label="Principal" name="principal" required hint="alice, User:alice or Role:readers" />
      <${Field} label="Permission" name="permission" options=${choices(['ALLOW', 'DENY'])} />
      <${Field} label="From host" name="host" placeholder="Any host" /></div>
    <div class="fields">
      <${Field} label="Resource" options=${choices(Object.keys(OPERATIONS))} value=${type} onValue=${setType} />
      <${Field} label="Name" name="name" required disabled=${type === 'CLUSTER'} hint="* covers all names." />
      <${Field} label="Match" name="pattern" disabled=${type === 'CLUSTER'} options=${[['LITERAL', 'This name'], ['PREFIXED', 'Names with this prefix']]} /></div>
    <fieldset><legend>Operations</legend>${operations.map((name) => html`<${Field} key=${name} type="checkbox" name=${name} label=${words(name)} />`)}</fieldset><//>`;
}

const OneAcl = ({ acl }) => html`<${Table} label="ACL" rows=${[acl]} columns=${ACL_COLUMNS.map((column) => ({ ...column, sort: null }))} />`;

const Acls = ({ list }) => noAuthorizer(list) || html`<${List} label="ACLs" search="Search principals and names" list=${list} rowKey=${JSON.stringify} columns=${[
  ...ACL_COLUMNS,
  may('ALTER') && { num: true, cell: (acl) => offer('Remove', { class: 'danger', 'aria-label': `Remove ${words(acl.operation)} on ${acl.name} for ${acl.principal}` },
    (close) => html`<${Confirm} wide title="Remove the ACL" submit="Remove" name=${acl.principal} onClose=${close}
      onSubmit=${() => remove(url(['acls']), { ...acl, confirm: acl.principal }).then(() => finish(list, close, 'Removed the ACL.'))}><${OneAcl} acl=${acl} /><//>`) },
]} empty=${html`<${Empty} title="No ACLs yet" command="ottla acl allow alice --producer --topic orders">An ACL allows or denies an operation on a resource.<//>`} />`;

// ---- roles ----

function Grant({ list, onClose }) {
  const grant = ({ role, member }) => post(url(['roles', role, 'members']), { member }).then(() => finish(list, onClose, `Granted ${role} to ${member}.`));
  return html`<${Dialog} title="Grant a role" submit="Grant" onSubmit=${grant} onClose=${onClose}>
    <${Field} label="Role" name="role" required hint="A role has the ACLs of the principal Role:NAME." /><${Field} label="User" name="member" required /><//>`;
}

const Member = ({ role, member: { principal, permission, host }, list }) => html`<div class="row">
  <span>${principal}${permission === 'DENY' && ' (denied)'}${host !== '*' && ' from ' + host}</span>
  ${offer('Revoke', { class: 'danger', 'aria-label': `Revoke ${role} from ${principal}` }, (close) => html`<${Confirm} title=${'Revoke the role ' + role}
    submit="Revoke" name=${principal} onClose=${close}
    onSubmit=${() => remove(url(['roles', role, 'members', principal]), { confirm: principal }).then(() => finish(list, close, 'Revoked the role.'))} />`)}</div>`;

const Roles = ({ list }) => noAuthorizer(list) || html`<${List} label="Roles" search="Search roles" list=${list} rowKey=${(r) => r.name} columns=${[
  { label: 'Role', class: 'name', cell: (r) => html`<a href=${link(['access', 'acls'], { q: 'Role:' + r.name })}>${r.name}</a>` },
  { label: 'Rules', class: 'name', cell: (r) => r.rules.map((acl) => html`<div>${words(acl.permission)} ${words(acl.operation).toLowerCase()}: ${resource(acl)}</div>`) },
  { label: 'Members', class: 'name', cell: (r) => r.members.map((m) => html`<${Member} key=${JSON.stringify(m)} role=${r.name} member=${m} list=${list} />`) },
]} empty=${html`<${Empty} title="No roles yet">A role is a set of ACLs that several users share. Add ACLs for the principal Role:NAME, then grant the role.<//>`} />`;

// ---- which rule decides ----

function Why({ query }) {
  const [form, setForm] = useState({ resource_type: 'TOPIC', operation: 'READ', ...Object.fromEntries(query) });
  const { data, error, reload } = usePoll(query.has('user') ? url(['acls', 'why'], query) : null, 0);
  const bind = (name) => ({ value: form[name] ?? '', onValue: (value) => setForm({ ...form, [name]: value }) });
  const operations = (Object.hasOwn(OPERATIONS, form.resource_type) ? OPERATIONS[form.resource_type] : OPERATIONS.TOPIC).split(' ');
  const operation = operations.includes(form.operation) ? form.operation : operations[0];
  const isCluster = form.resource_type === 'CLUSTER';
  const ask = (event) => {
    event.preventDefault();
    setQuery({ ...form, operation, name: !isCluster && form.name });
    reload();
  };
  return html`<form class="card toolbar" onSubmit=${ask}>
      <${Field} class="grow" label="User" required ...${bind('user')} />
      <${Field} label="Resource" options=${choices(Object.keys(OPERATIONS))} ...${bind('resource_type')} />
      <${Field} class="grow" label="Name" required disabled=${isCluster} ...${bind('name')} />
      <${Field} label="Operation" options=${choices(operations)} ...${bind('operation')} value=${operation} />
      <${Field} label="From host" placeholder="Optional" ...${bind('host')} />
      <button class="primary">Ask the broker</button></form>
    <${Problem} error=${error} />
    <div class="stack" role="status">${error ? null : data ? html`<p class="health card ${data.allowed ? 'ok' : 'bad'}">${data.sentence}</p>
      ${data.note && html`<p class="note">${data.note}</p>`}${data.acl && html`<${OneAcl} acl=${data.acl} />`}`
    : html`<p class="muted">The broker decides as it does for a real request, and names the rule.</p>`}</div>`;
}

const LISTS = { users: [Users, 'Create user', Password], acls: [Acls, 'Add ACLs', AddAcl], roles: [Roles, 'Grant role', Grant] };

const Frame = ({ tab, actions, children }) => html`<${Page} title="Access" actions=${actions}>
  <${Tabs} label="Access" tabs=${[['users', 'Users'], ['acls', 'ACLs'], ['roles', 'Roles'], ['why', 'Which rule decides']]
    .map(([name, text]) => [text, link(['access', name]), name === tab])} />${children}<//>`;

function Listed({ tab, query }) {
  const [Rows, text, Form] = LISTS[tab];
  const list = useList([tab], query);
  const actions = list.data?.authorizer !== false && offer(text, { class: 'primary' }, (close) => html`<${Form} list=${list} onClose=${close} />`);
  return html`<${Frame} tab=${tab} actions=${actions}><${Rows} list=${list} /><//>`;
}

export default ({ parts: [, tab], query }) => (tab === 'why'
  ? html`<${Frame} tab="why"><${Why} query=${query} /><//>`
  : html`<${Listed} tab=${Object.hasOwn(LISTS, tab) ? tab : 'users'} query=${query} />`);
