// The page's client of /api: requests, polling and server-sent events. It knows no screen.
const { useState, useEffect, useRef } = preactHooks;

// The broker's refusal. `error` is Kafka's name for it. The status is 0 if the broker did not answer.
export class ApiError extends Error {
  constructor(status, error, message) {
    super(message);
    this.status = status;
    this.error = error;
  }
}

// The frame listens for "answered", "silent" and "logged-out".
export const connection = new EventTarget();
const tell = (name) => connection.dispatchEvent(new Event(name));

// Builds a query string, and leaves out empty values.
export function search(query = {}) {
  const pairs = query instanceof URLSearchParams ? [...query] : Object.entries(query);
  const text = String(new URLSearchParams(pairs.filter(([, value]) => value != null && value !== '' && value !== false)));
  return text && '?' + text;
}

// url(['topics', name], {q: 'a'}) is "api/topics/NAME?q=a". It is relative, so a proxy can serve the console under a prefix.
export const url = (parts, query) => 'api/' + parts.map(encodeURIComponent).join('/') + search(query);

async function open(address, options) {
  let response;
  try {
    response = await fetch(address, { cache: 'no-store', ...options });
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    tell('silent');
    throw new ApiError(0, 'NETWORK_EXCEPTION', 'The broker does not answer.');
  }
  tell('answered');
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  if (response.status === 401) tell('logged-out');
  throw new ApiError(response.status, body.error ?? 'UNKNOWN_SERVER_ERROR', body.message ?? `The broker answered with status ${response.status}.`);
}

// A string or a file as `body` is sent as it is.
function optionsOf(method, body, headers, signal) {
  const options = { method, headers, signal };
  if (method !== 'GET') {
    options.headers = { ...headers, 'Content-Type': 'application/json', 'X-Ottla': '1' };
    options.body = typeof body === 'string' || body instanceof Blob ? body : JSON.stringify(body ?? {});
  }
  return options;
}

export async function request(method, address, body, headers) {
  const options = optionsOf(method, body, headers, AbortSignal.timeout(method === 'GET' ? 10000 : 60000));
  const text = await (await open(address, options)).text();
  return text ? JSON.parse(text) : {};
}
export const get = (address, headers) => request('GET', address, null, headers);
export const post = (address, body, headers) => request('POST', address, body, headers);
export const patch = (address, body) => request('PATCH', address, body);
export const remove = (address, body) => request('DELETE', address, body);

// Calls onEvent(name, data) for each server-sent event, until the broker ends the stream or `signal` aborts it.
// Unlike EventSource, it reports the reason of a refusal and never starts a search again by itself.
export async function stream(address, onEvent, signal, headers, body) {
  try {
    const response = await open(address, optionsOf(body ? 'POST' : 'GET', body, { ...headers, Accept: 'text/event-stream' }, signal));
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '', name = 'message', data = '';
    for (;;) {
      const { value, done } = await reader.read();
      if (done) return;
      const lines = (rest + value).split('\n');
      rest = lines.pop();
      for (const line of lines) {
        if (signal?.aborted) return;
        if (line.startsWith('event:')) name = line.slice(6).trim();
        else if (line.startsWith('data:')) data += line.slice(5);
        else if (!line) {
          if (data) onEvent(name, JSON.parse(data));
          name = 'message';
          data = '';
        }
      }
    }
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
}

// Gets `address` now, and again `every` ms after each answer (0: once). It rests while the tab is hidden; a null address asks nothing.
// The last data stays during an error and while only the query changes, so a table does not blink.
export function usePoll(address, every = 2000, headers) {
  const [state, setState] = useState({});
  const again = useRef();
  const path = address?.split('?')[0];
  useEffect(() => {
    if (!address) return;
    let timer, turn = 0;
    const ask = async () => {
      clearTimeout(timer);
      const mine = ++turn;
      const answer = await get(address, headers).then((data) => ({ data }), (error) => ({ error }));
      if (mine !== turn) return;
      const isGone = [403, 404].includes(answer.error?.status);
      setState((old) => ({ path, data: old.path === path && !isGone ? old.data : undefined, ...answer }));
      if (every) timer = setTimeout(() => document.hidden || ask(), answer.error ? Math.max(every, 2000) : every);
    };
    const wake = () => every && !document.hidden && ask();
    again.current = ask;
    document.addEventListener('visibilitychange', wake);
    ask();
    return () => {
      turn++;
      again.current = null;
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', wake);
    };
  }, [address, every]);
  return { ...(state.path === path && state), reload: () => again.current?.() };
}

// Runs a change for a form. `run(work)` sets `busy` meanwhile, and keeps a refusal in `error`.
export function useAction() {
  const [state, setState] = useState({});
  const run = async (work) => {
    if (state.busy) return;
    setState({ busy: true });
    try {
      await work();
      setState({});
    } catch (error) {
      setState({ error });
    }
  };
  return { ...state, run };
}
