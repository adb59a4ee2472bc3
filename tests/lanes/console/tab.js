// One tab of the browser, used by keyboard alone: it has no way to click. Every tab fails the lane on a console error or a CSP report.
const fs = require('fs');
const path = require('path');
const { chromium } = require('playwright-core');
const axe = require('axe-core');
const { plan, PATIENCE_MS, fail, until } = require('./plan');

const WIDE = { width: 1280, height: 800 };
const PHONE = { width: 360, height: 740 };
const TABS_MAX = 200;
const AXE = fs.readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');
let browser;

class Tab {
  static open = new Set();
  static audits = 0;

  // Each tab has its own cache and cookies.
  static async create() {
    browser ??= await chromium.launch({ executablePath: plan.chromium, args: ['--disable-lcd-text', '--font-render-hinting=none'] });
    const context = await browser.newContext({ viewport: WIDE, ignoreHTTPSErrors: true, colorScheme: 'light', timezoneId: 'UTC', locale: 'en-US' });
    context.setDefaultTimeout(PATIENCE_MS);
    await context.addInitScript(() => addEventListener('securitypolicyviolation', (e) => console.error(`CSP report: ${e.violatedDirective} ${e.blockedURI}`)));
    const tab = Object.assign(new Tab(), { page: await context.newPage(), base: plan.brokers[0]?.console });
    tab.page.on('pageerror', (error) => fail(`${tab.place} threw ${error.stack}`));
    tab.page.on('dialog', (dialog) => { fail(`${tab.place} opened an alert`); dialog.dismiss(); });
    tab.page.on('console', (message) => {
      if (message.type() === 'error' && !tab.expected?.test(message.text())) fail(`${tab.place} logged: ${message.text()} ${message.location().url}`);
    });
    Tab.open.add(tab);
    return tab;
  }

  static quit() { return browser?.close(); }

  close() {
    Tab.open.delete(this);
    return this.page.context().close();
  }

  get place() { return this.page.url().replace(/^[^#]*/, '').slice(0, 80) || 'the page'; }

  // Opens a link, as somebody does who got it from a colleague.
  async visit(fragment) {
    await this.page.goto(this.base + '#/' + fragment);
    await this.page.locator('h1').waitFor();
  }

  // The browser logs each refused request as an error. During `work`, errors that match `pattern` are the point of the test.
  async expecting(pattern, work) {
    this.expected = pattern;
    await work();
    await this.page.evaluate(() => new Promise((resolve) => setTimeout(resolve, 50)));
    this.expected = null;
  }

  // ---- finding: in the open dialog if there is one ----

  async scope() { return this.page.locator(await this.page.locator('dialog[open]').count() ? 'dialog[open]' : 'body'); }
  async role(role, name) { return (await this.scope()).getByRole(role, { name, exact: true }).first(); }
  async field(label) { return (await this.scope()).getByLabel(label, { exact: true }).and(this.page.locator('input, select, textarea')).first(); }
  text(selector = 'main') { return this.page.evaluate((all) => [...document.querySelectorAll(all)].map((e) => e.innerText).join('\n'), selector); }

  async sees(wanted, selector = 'main') {
    const has = (text) => (typeof wanted === 'string' ? text.includes(wanted) : wanted.test(text));
    await until(`${JSON.stringify(String(wanted))} in ${selector}`, async () => has(await this.text(selector))).catch(async (error) => {
      throw new Error(`${error.message} of ${this.place}, which shows: ${JSON.stringify((await this.text()).slice(0, 1500))}`);
    });
  }

  rows(count) { return until(`${count} rows in ${this.place}`, async () => await this.page.locator('main tbody tr').count() === count); }

  // ---- the keyboard ----

  press(key) { return this.page.keyboard.press(key); }

  // Presses Tab or Shift+Tab until the element has the focus, which must then be visible.
  async reach(locator) {
    const element = await locator.elementHandle();
    for (let presses = 0; presses < TABS_MAX; presses++) {
      const key = await element.evaluate((e) => (e === document.activeElement ? getComputedStyle(e).outlineStyle
        : document.activeElement.compareDocumentPosition(e) & Node.DOCUMENT_POSITION_FOLLOWING ? 'Tab' : 'Shift+Tab'));
      if (key === 'none') fail(`${this.place}: the focus on ${locator} is not visible`);
      if (!key.endsWith('Tab')) return;
      await this.press(key);
    }
    throw new Error(`${this.place}: the key Tab does not reach ${locator}`);
  }

  async enter(role, name) {
    await this.reach(await this.role(role, name));
    await this.press('Enter');
  }

  // Follows a link to another screen. The focus must move to that screen's heading.
  async follow(name, heading = name) {
    await this.enter('link', name);
    await until(`the focus on the heading ${heading}`, () => this.page.evaluate((text) => document.activeElement.matches('h1')
      && document.activeElement.textContent === text && document.title.startsWith(text), heading));
  }

  async type(label, text) {
    await this.reach(await this.field(label));
    await this.press('Control+a');
    await (text ? this.page.keyboard.type(text) : this.press('Delete'));
  }

  async choose(label, text) {
    const select = await this.field(label);
    await this.reach(select);
    const steps = await select.evaluate((e, wanted) => [...e.options].findIndex((o) => o.text === wanted) - e.selectedIndex, text);
    for (let n = 0; n < Math.abs(steps); n++) await this.press(steps > 0 ? 'ArrowDown' : 'ArrowUp');
  }

  async tick(label) {
    await this.reach(await this.field(label));
    await this.press('Space');
  }

  // The system's file dialog is outside the browser, so the test answers in its place.
  async pickFile(button, file) {
    const chooser = this.page.waitForEvent('filechooser');
    await this.enter('button', button);
    await (await chooser).setFiles(file);
  }

  // Types the name that a destructive step asks for. Enter must do nothing before that.
  async confirm(name) {
    await this.sees('to confirm', 'dialog');
    await this.type(`Type ${name} to confirm`, name.slice(0, -1));
    if (await this.page.locator('dialog button.danger').isEnabled()) fail(`${this.place}: a wrong name confirms`);
    await this.page.keyboard.type(name.slice(-1));
    await this.press('Enter');
  }

  // ---- checks of what is on the screen ----

  async inTheme(theme) {
    await this.page.emulateMedia({ colorScheme: theme });
    await until('the theme ' + theme, () => this.page.evaluate((wanted) => document.documentElement.dataset.theme === wanted, theme));
  }

  // Runs axe in both themes, and checks that a phone need not scroll sideways. With `picture`, the book shows this screen.
  async audit(picture) {
    const { page } = this;
    await until('the end of loading', async () => !await page.locator('.loading').count());
    if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(AXE);
    for (const theme of ['dark', 'light']) {
      await this.inTheme(theme);
      const found = await page.evaluate(async () => (await axe.run({ preload: false, resultTypes: ['violations'] })).violations
        .map((v) => `${v.id} at ${v.nodes[0].html.slice(0, 120)}: ${v.nodes[0].failureSummary}`));
      for (const violation of found) fail(`axe in ${this.place}, ${theme}: ${violation}`);
      if (picture && plan.pictures) await this.photograph(`${picture}-${theme}`);
    }
    await this.fitsPhone();
    Tab.audits++;
  }

  async fitsPhone() {
    await this.page.setViewportSize(PHONE);
    const width = await this.page.evaluate(() => document.documentElement.scrollWidth);
    if (width > PHONE.width) fail(`${this.place} is ${width} pixels wide on a phone of ${PHONE.width}`);
    await this.page.setViewportSize(WIDE);
  }

  async photograph(name) {
    await until('the end of the last message', async () => !await this.text('.toast'));
    await this.page.evaluate(() => new Promise((resolve) => { scrollTo(0, 0); setTimeout(resolve, 200); }));
    await this.page.screenshot({ path: path.join(plan.pictures, name + '.png'), caret: 'initial' });
  }
}

module.exports = { Tab, AXE_VERSION: axe.version };
