// The switch between light and dark, and the search. The search loads the text of all pages at its first use.
'use strict';
const ROOT = new URL('.', document.currentScript.src);
const HITS_MAX = 30;
const html = document.documentElement;
// The console keeps its choice in the same place. A browser may refuse the storage.
try { if (localStorage.theme) html.dataset.theme = localStorage.theme; } catch {}

const load = async (path) => (await fetch(new URL(path, ROOT))).text();
const element = (tag, properties) => Object.assign(document.createElement(tag), properties);

/** The parts of a page between its headings. */
async function sectionsOf(name, page) {
  const sections = [];
  let isCode = false;
  for (const line of (await load(`${name}.txt`)).split('\n')) {
    const [, marks, heading] = (!isCode && line.replaceAll('`', '').match(/^(#+) (.*)/)) || [];
    if (heading) {
      const anchor = heading.toLowerCase().replaceAll(' ', '-').replace(/[^\p{L}\p{N}_-]/gu, '');
      sections.push({ title: marks === '#' ? page : `${page} › ${heading}`, href: `${ROOT}${name}.html#${anchor}`, text: '' });
    } else if (line === '```') isCode = !isCode;
    else if (sections.length) sections.at(-1).text += `${line.replaceAll('`', '').trim()} `;
  }
  return sections;
}

async function allSections() {
  const pages = (await load('pages.txt')).trim().split('\n');
  return (await Promise.all(pages.map((line) => sectionsOf(...line.split('\t'))))).flat();
}

/** The sections that have all words. Words in the title count most, and then the whole phrase. */
function search(sections, phrase) {
  const words = phrase.split(/\s+/);
  const hits = sections.flatMap((section) => {
    const [title, text] = [section.title.toLowerCase(), section.text.toLowerCase()];
    if (!words.every((word) => title.includes(word) || text.includes(word))) return [];
    const at = Math.max(0, (text.includes(phrase) ? text.indexOf(phrase) : text.indexOf(words[0])) - 60);
    const score = 2 * words.filter((word) => title.includes(word)).length + text.includes(phrase);
    return [{ ...section, score, text: `${at ? '…' : ''}${section.text.slice(at, at + 200)}…` }];
  });
  return hits.sort((one, other) => other.score - one.score);
}

document.addEventListener('DOMContentLoaded', () => {
  const [input, found, article] = ['header input', '#found', 'article'].map((name) => document.querySelector(name));
  let sections;
  const show = async () => {
    sections ??= allSections();
    const all = await sections.catch(() => { sections = undefined; });
    const phrase = input.value.trim().toLowerCase();
    [found.hidden, article.hidden] = [!phrase, !!phrase];
    if (!phrase) return;
    const hits = all ? search(all, phrase) : [];
    const rows = hits.slice(0, HITS_MAX).flatMap(({ href, title, text }) => [element('a', { href, textContent: title }), element('p', { textContent: text })]);
    const count = `${hits.length} ${hits.length === 1 ? 'section matches' : 'sections match'}`;
    found.replaceChildren(element('h1', { textContent: all ? count : 'The server of the book has stopped' }), ...rows);
    scrollTo(0, 0);
  };
  input.addEventListener('input', show);
  input.addEventListener('keydown', ({ key }) => key === 'Enter' && found.querySelector('a')?.focus());
  // A hit on this page loads no new one.
  found.addEventListener('click', ({ target }) => {
    if (target.href) [input.value, found.hidden, article.hidden] = ['', true, false];
  });
  document.addEventListener('keydown', (event) => {
    if (event.key !== '/' || event.target === input) return;
    event.preventDefault();
    input.focus();
  });
  document.querySelector('header button').addEventListener('click', () => {
    const isDark = (html.dataset.theme ?? (matchMedia('(prefers-color-scheme: dark)').matches && 'dark')) === 'dark';
    html.dataset.theme = isDark ? 'light' : 'dark';
    try { localStorage.theme = html.dataset.theme; } catch {}
  });
  const [nav, current] = ['nav', 'nav [aria-current]'].map((name) => document.querySelector(name));
  nav.scrollTop = current.offsetTop - nav.clientHeight / 2;
});
