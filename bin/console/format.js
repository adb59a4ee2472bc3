// Formats numbers, sizes, times and JSON for people. A missing value is a dash.
const orDash = (format) => (value) => (value == null || Number.isNaN(value) ? '–' : format(value));
const short = (n) => String(+n.toFixed(Math.abs(n) < 10 ? 1 : 0));
const two = (n) => String(n).padStart(2, '0');

// Offsets arrive as strings, and keep all their digits.
export const count = orDash((n) => (/^-?\d+$/.test(n) ? BigInt(n) : Number(n)).toLocaleString('en-US', { maximumFractionDigits: 1 }));
export const plural = (n, word) => `${count(n)} ${word}${Number(n) === 1 ? '' : 's'}`;

const scaled = (step, units) => orDash((value) => {
  let n = Number(value), unit = 0;
  for (; Math.abs(n) >= step && unit < units.length - 1; unit++) n /= step;
  return short(n) + units[unit];
});
export const bytes = scaled(1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB', ' PiB', ' EiB']);
export const compact = scaled(1000, ['', 'k', 'M', 'G', 'T']);

export const duration = orDash((value) => {
  const ms = Number(value);
  const [size, unit] = [[864e5, 'd'], [36e5, 'h'], [6e4, 'min'], [1e3, 's']].find(([size]) => Math.abs(ms) >= size) ?? [1, 'ms'];
  return `${short(ms / size)} ${unit}`;
});

// Times are milliseconds since 1970, shown in the browser's zone. A producer can set a timestamp that no calendar has.
const dated = (format) => orDash((ms) => {
  const date = new Date(Number(ms));
  return isNaN(date) ? String(ms) : format(date);
});
export const clock = dated((d) => `${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`);
export const time = dated((d) => `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())} ${clock(+d)}`);
export const timeMs = dated((d) => `${time(+d)}.${String(d.getMilliseconds()).padStart(3, '0')}`);
export const ago = orDash((ms) => {
  const age = Date.now() - ms;
  return age < -2000 ? time(ms) : age < 2000 ? 'now' : duration(age) + ' ago';
});

// Indents valid JSON without parsing it, so large numbers keep their digits. It indents 32 levels at most.
export function indented(text) {
  let depth = 0;
  const line = (step) => '\n' + '  '.repeat(Math.max(0, Math.min(depth += step, 32)));
  return text.replace(/"(?:[^"\\]|\\.)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g, (token) => (token.length > 1 || token <= ' ' ? token.trim()
    : '{['.includes(token) ? token + line(1) : token === ',' ? token + line(0) : token === ':' ? ': ' : line(-1) + token));
}
