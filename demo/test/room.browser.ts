/**
 * The control room in a real browser, on real nodes, started by its one command. Run by node:test and not by jest: it
 * needs no transform, must not run beside other tests that take the machine's two cores, and `npm test` has no browser.
 *
 * Times are printed, not judged: budgets are wide, the machine may be busy.
 */
/* oxlint-disable typescript/no-floating-promises -- node:test keeps the promises of its tests itself */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { after, before, describe, it } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { Browser, Locator, Page, Request } from 'playwright-core';
import { poll } from '../../chaos/core/util/poll.ts';
import { TOUR_STEPS } from '../room/model.ts';
import { launchChromium, NO_CHROMIUM, screenshot } from './chromium.ts';
import { startDemo } from './demo-process.ts';
import type { DemoProcess } from './demo-process.ts';
import { listAccessibilityProblems, listLayoutProblems, type Screen, SCREENS } from './layout.ts';

/** Many times what is usual: the machine may be busy with something else. */
const BUDGET = { timeout: 90_000 };
/** The initial balances of the ledger's accounts add up to this amount. */
const ISSUED_CENTS = 4_000_003_000;
const PROJECTOR = { width: 1280, height: 720 };
const EVIDENCE_FILE = `${import.meta.dirname}/../../test-results/browser/evidence.tar.gz`;
const LAB = `${import.meta.dirname}/../../gate/main.ts`;

describe('the control room', { skip: NO_CHROMIUM, concurrency: false }, () => {
  let hasFailed = false;
  /** The tests are the steps of one story. Those after a failure are skipped, so that the log ends with its cause. */
  function step(name: string, body: () => unknown, skip = false): void {
    it(name, { skip }, async (test) => {
      if (hasFailed) return test.skip('an earlier step has failed');
      hasFailed = true;
      await body();
      hasFailed = false;
    });
  }

  let demo: DemoProcess;
  let browser: Browser;
  let page: Page;
  const complaints: string[] = [];

  before(async () => {
    demo = await startDemo();
    console.log(`link after ${seconds(demo.startMs)} s`);
    browser = await launchChromium();
    page = await open('?lang=en&theme=dark', PROJECTOR);
  });
  after(async () => {
    await browser?.close();
    const output = await demo?.end();
    assert.match(output ?? '', /nothing left behind/);
  });

  step('opens on two sites that pay', async () => {
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
    await page.locator('.standing').getByText('Both sites pay').waitFor(BUDGET);
    await page.locator('[data-site="south"] .flow li').nth(2).waitFor(BUDGET);
    await page.getByText('direct link').waitFor(BUDGET);
    await recordMoney(page);
    await screenshot(page, 'story');
  });

  // `DEMO=compose` and `TOUR=1` play it. It takes four minutes, and `npm run demo -- --once` has the same steps.
  step(
    'plays the tour, and stops a second one',
    async () => {
      await page.getByRole('button', { name: 'Start the tour' }).click();
      const startedAt = performance.now();
      await page.getByRole('button', { name: 'Evidence', disabled: true }).waitFor(BUDGET);
      for (const at of TOUR_STEPS.keys()) {
        await page.locator('.tour-step:is(.is-pass, .is-fail, .is-inconclusive)').nth(at).waitFor(BUDGET);
        console.log((await page.locator('.tour-text h2').innerText()).replace('\n', ' '));
        await screenshot(page, `tour-${at + 1}`);
        await checkAllLayouts(page);
      }
      await page
        .getByText(`${TOUR_STEPS.length} of ${TOUR_STEPS.length} hypotheses confirmed`)
        .waitFor(BUDGET);
      console.log(`the tour took ${seconds(performance.now() - startedAt)} s`);
      // A new ledger has started, but the page still shows what the audience has seen.
      await page.getByRole('button', { name: 'Destroy the north', disabled: false }).waitFor(BUDGET);
      await page.getByRole('heading', { name: 'Service of the audited ledger' }).waitFor(BUDGET);
      assert.ok((await readMeasure(page, 'availability')) < 100);
      assert.ok((await readMeasure(page, 'lost')) > 0);
      const settledCount = await page.locator('[data-measure="settled"] b').innerText();
      await page.locator('.tour').getByText(`${settledCount} settled payments`).waitFor(BUDGET);
      await screenshot(page, 'tour-end');

      await page.getByRole('button', { name: 'Evidence' }).click();
      const packList = page.getByRole('dialog', { name: 'Evidence' });
      for (const [name, lostCount] of [
        ['Ledger 1: north destroyed while connected', 0],
        ['Ledger 2: north cut off, then destroyed', await readMeasure(page, 'lost')],
      ] as const) {
        assert.match(await evidence(page, packList.getByRole('link', { name })), /control-room.*pass/i);
        assert.match(readFromEvidence('results.json'), new RegExp(`settled payments lost: ${lostCount}"`));
      }
      await packList.getByRole('button', { name: 'Close' }).click();
      await page.locator('.standing').getByText('Both sites pay').waitFor(BUDGET);
      for (const name of ['Start the tour', 'Stop the tour'])
        await page.getByRole('button', { name }).click();
      await page.getByRole('button', { name: 'Start the tour' }).waitFor(BUDGET);
      await page.getByRole('button', { name: 'Payments' }).click();
    },
    !process.env['DEMO'] && !process.env['TOUR'],
  );

  // Before any other cut: a site may refuse for some seconds after a heal, and the page learns that a second late.
  step('never pays twice, and refuses a solvent payer only in a cut, while both sides pay', async () => {
    assert.deepEqual(await spend(page, 'Pay in the south'), ['settled']);
    assert.deepEqual((await spend(page, 'Try to spend it twice')).toSorted(), ['no-funds', 'settled']);

    await page.getByRole('button', { name: 'Cut between sites' }).click();
    await page.getByText('The sites cannot reach each other').waitFor(BUDGET);
    // The cut severs the direct link, and the north's link to the shared node.
    assert.equal(await page.locator('.link.is-direct.is-cut').count(), 1);
    assert.equal(await page.locator('.link.is-cut').count(), 2);
    assert.deepEqual(await spend(page, 'Pay in the south'), ['funds-unreachable']);
    assert.deepEqual(await spend(page, 'Try to spend it twice'), ['settled', 'funds-unreachable']);

    await page.getByRole('button', { name: 'Receipt' }).first().click();
    const receipt = page.getByRole('dialog', { name: 'Receipt' });
    assert.match(
      await receipt.innerText(),
      /settled.*R\$1,000\.00.*Zeca.*Aurora.*North.*signature is valid/s,
    );
    await screenshot(page, 'receipt');
    await page.setViewportSize({ width: 390, height: 844 });
    await screenshot(page, 'phone-receipt');
    assert.ok(await receipt.evaluate((dialog) => dialog.getBoundingClientRect().right <= 390));
    await page.setViewportSize(PROJECTOR);
    assert.deepEqual(await listAccessibilityProblems(page), []);
    const [download] = await Promise.all([
      page.waitForEvent('download', BUDGET),
      receipt.getByRole('link', { name: 'Download the JSON' }).click(),
    ]);
    assert.match(await readFile(await download.path(), 'utf8'), /"signature".*Zeca/);
    await receipt.getByRole('button', { name: 'Close' }).click();

    await screenshot(page, 'payments');
    await checkAllLayouts(page);
    await page.getByRole('button', { name: 'Heal the cut' }).click();
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
  });

  step('shows five nodes with one colour, all breathing P2P, and writes that are acknowledged', async () => {
    await page.getByRole('button', { name: 'Lattice' }).click();
    await glyphs(page).nth(4).waitFor(BUDGET);
    assert.equal(await glyphs(page).count(), 5);
    await page.locator('[data-group="0"][data-mode="P2P"]').nth(4).waitFor(BUDGET);
    // A disc takes 300 ms to change its colour, and the first payment may come after the page has opened.
    await page.waitForFunction(
      () =>
        new Set([...document.querySelectorAll('.glyph .disc')].map((disc) => getComputedStyle(disc).fill))
          .size === 1,
      undefined,
      BUDGET,
    );
    await moreWrites(page, 1);
    await screenshot(page, 'steady');
  });

  step('says HTTP where P2P is cut, while writes go on, and P2P again after the heal', async () => {
    await choose(page, 'node2');
    const startedAt = performance.now();
    await page.getByRole('group', { name: 'Cut' }).getByRole('button', { name: 'P2P' }).click();
    await glyph(page, 'node2').and(page.locator('[data-mode="HTTP"]')).waitFor(BUDGET);
    console.log(`click → HTTP on the badge after ${seconds(performance.now() - startedAt)} s`);
    await page.getByText('✓ verified').waitFor(BUDGET);
    await moreWrites(page, 40);
    await screenshot(page, 'p2p-cut');
    await shows(() => modes(page), ['P2P', 'HTTP', 'P2P', 'P2P', 'P2P']);
    await shows(() => groups(page), ['0', '0', '0', '0', '0']);
    await page.getByRole('button', { name: 'Heal', exact: true }).click();
    await page.locator('[data-mode="P2P"]').nth(4).waitFor(BUDGET);
  });

  step('shows two states when a line is drawn across the lattice, and one after the heal', async () => {
    await page.getByRole('button', { name: 'Partition …' }).click();
    await page.getByRole('button', { name: 'Draw it' }).click();
    const box = await page.locator('.graph').boundingBox();
    assert.ok(box !== null);
    await page.mouse.move(box.x + box.width * 0.05, box.y + box.height * 0.62);
    await page.mouse.down();
    await page.mouse.move(box.x + box.width * 0.5, box.y + box.height * 0.6, { steps: 4 });
    await page.mouse.move(box.x + box.width * 0.95, box.y + box.height * 0.62, { steps: 4 });
    await page.mouse.up();
    await page.locator('.glyph[data-group="1"]').nth(1).waitFor(BUDGET);
    await moreWrites(page, 40);
    await screenshot(page, 'partition');
    await shows(() => groups(page), ['0', '0', '1', '1', '0']);
    await page.getByRole('button', { name: 'Heal all' }).click();
    await page.locator('.glyph[data-group="0"]').nth(4).waitFor(BUDGET);
  });

  step('pays with one ledger process, turns red without any, and shows how long that took', async () => {
    await page.getByRole('button', { name: 'Payments' }).click();
    await page.locator('[data-process="north-1"]').click();
    await page.getByText('A ledger process is out').waitFor(BUDGET);
    await moreWrites(page, 20);
    await page.locator('[data-process="north-2"]').click();
    await page.locator('.header.is-down').getByText('North does not pay').waitFor(BUDGET);
    // The oldest of 120 waiting payments has passed its deadline.
    await page.getByText(/Not paying: (1[2-9]|[2-9]\d)\d payments/).waitFor(BUDGET);
    assert.ok((await readMeasure(page, 'in-doubt')) >= 50);
    await screenshot(page, 'outage');
    for (const name of ['north-1', 'north-2']) await page.locator(`[data-process="${name}"]`).click();
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
    assert.match(await page.locator('[data-measure="pause-north"] b').innerText(), /^\d\d\.\d s$|min$/);
    await shows(() => readMeasure(page, 'in-doubt'), 0);
    assert.ok((await readMeasure(page, 'expired')) > 0);
    assert.ok((await readMeasure(page, 'refused')) > 0);
    assert.ok((await readMeasure(page, 'availability')) < 99.9);
    assert.deepEqual(await listViolations(page), []);
  });

  step('has a button that works for each other fault and setting', async () => {
    const faults = page.locator('.fault');
    await page.locator('[data-machine="node3"]').click();
    for (const name of ['HTTP', 'Both', 'Freeze']) {
      await page.locator('.actions').getByRole('button', { name, exact: true }).click();
      await faults.getByText('✓ verified').waitFor(BUDGET);
      await page.getByRole('button', { name: 'Heal all' }).click();
      await page.getByText('Two sites settle payments').waitFor(BUDGET);
    }
    const form = page.locator('.form');
    for (const last of ['Cancel', 'Partition']) {
      await page.getByRole('button', { name: 'Partition …' }).click();
      await form.getByRole('button', { name: 'node1' }).click();
      await form.getByRole('button', { name: last, exact: true }).click();
    }
    await faults.getByText('✓ verified').waitFor(BUDGET);
    await page.getByRole('button', { name: 'Heal all' }).click();
    for (const name of ['Light theme', 'Dark theme', /^PT/, /^EN/, 'Table', 'Lattice'])
      await page.getByRole('button', { name }).click();
  });

  step('shows a restart as running, and disables the buttons that would have to wait for it', async () => {
    await page.getByRole('button', { name: 'Payments' }).click();
    await choose(page, 'node1');
    await page.getByRole('button', { name: 'Restart' }).click();
    // One look sees all three facts, because the restart may end at any moment.
    await page
      .locator('.room:has(.running-command:text("Restarting node1")):has([aria-busy="true"]:text("Restart"))')
      .getByRole('button', { name: 'Cut between sites', disabled: true })
      .waitFor(BUDGET);
    await screenshot(page, 'restarting');
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
  });

  step('shows the processes of a site without a quorum as waiting, and not as dead', async () => {
    for (const name of ['node1', 'node2']) {
      await choose(page, name);
      await page.getByRole('button', { name: 'Kill', exact: true }).click();
    }
    await page.locator('[data-site="north"] [data-state="waiting"]').first().waitFor(BUDGET);
    assert.equal(await page.locator('[data-state="stopped"]').count(), 0);
    await screenshot(page, 'waiting');
    await page.getByRole('button', { name: 'Heal all' }).click();
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
  });

  step('runs one fault when all buttons are pressed in quick succession, and queues none', async () => {
    await choose(page, 'node4');
    await page.getByRole('button', { name: 'Restart' }).click({ trial: true });
    const sentCommands: string[] = [];
    const recordCommand = (request: Request): void => {
      if (request.method() === 'POST') sentCommands.push(request.postDataJSON().do);
    };
    page.on('request', recordCommand);

    // Each button is pressed twice. The page gets time to render between two clicks, but the server's responses do not.
    await page.evaluate(`(async () => {
      const realFetch = window.fetch;
      const allPressed = Promise.withResolvers();
      window.fetch = (...args) => allPressed.promise.then(() => realFetch(...args));
      const buttons = [...document.querySelectorAll('button[aria-busy]')];
      const restartButton = buttons.find((button) => button.textContent === 'Restart');
      for (const button of [restartButton, ...buttons, ...buttons]) {
        button.click();
        await new Promise((resolve) => setTimeout(resolve));
      }
      window.fetch = realFetch;
      allPressed.resolve();
    })()`);

    await page
      .locator('[aria-busy="true"]')
      .first()
      .waitFor({ state: 'detached', ...BUDGET });
    page.off('request', recordCommand);
    assert.deepEqual(sentCommands.toSorted(), ['conflict', 'restart']);
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
    assert.equal(await page.locator('.fault').count(), 0);
    await page.getByRole('button', { name: 'Lattice' }).click();
  });

  step('shows a killed node as gone, and started again with the colour of the others', async () => {
    await choose(page, 'node5');
    await page.getByRole('button', { name: 'Kill', exact: true }).click();
    await glyph(page, 'node5').and(page.locator('[data-condition="killed"]')).waitFor(BUDGET);
    await moreWrites(page, 20);
    await screenshot(page, 'killed');
    await page.getByRole('button', { name: 'Restart' }).click();
    // One look for both: node5's old root may count as the others' for a moment, before it has caught up.
    const graph = page.locator('.graph:has([data-node="node5"][data-mode="P2P"])');
    await graph.locator('.glyph[data-group="0"]').nth(4).waitFor(BUDGET);
  });

  step('keeps both sides of a conflict, and one value once it is settled', async () => {
    // An earlier step has left a conflict on the page, which stays until the new conflict has arisen.
    const oldKey = await page.locator('.conflict code').innerText();
    await page.getByRole('button', { name: 'Create a conflict' }).click();
    const card = page.locator('.conflict', { hasNot: page.getByText(oldKey, { exact: true }) });
    await card.getByText('kept as well').waitFor(BUDGET);
    await screenshot(page, 'conflict');
    await card.getByRole('button', { name: 'Resolve it' }).click();
    await card.getByText('one value again').waitFor(BUDGET);
  });

  step('can be steered without a pointer', async () => {
    await choose(page, 'all');
    await page.locator('.node-button').first().focus();
    await page.keyboard.press('Enter');
    assert.equal(await page.locator('.node-button').first().getAttribute('aria-pressed'), 'true');
    await page.keyboard.press('Tab');
    await page.locator(':focus[aria-label^="node2; mode P2P; state A"]').waitFor(BUDGET);
    await page.getByRole('button', { name: 'Write …' }).press('Enter');
    await page.getByLabel('Value').fill('written by keyboard');
    await page.keyboard.press('Enter');
    await page.locator('.log').getByText('greeting was written on node1').waitFor(BUDGET);
  });

  step('states its limits', async () => {
    await page.getByRole('button', { name: 'Limits' }).click();
    const text = await page.locator('.limits').innerText();
    assert.match(text, /read every payment.*One token.*no account statements.*no receipt.*offline wallets/s);
  });

  step('takes over an isolated site, lists its lost payments, and stops it when it returns', async () => {
    await page.getByRole('button', { name: 'Disaster drill' }).click();
    await page.getByRole('button', { name: 'Only isolate it' }).click();
    await page.getByText('The north seems lost').waitFor(BUDGET);
    await takeOver(page);
    await page.getByRole('button', { name: 'Reconnect the old site' }).click();
    await page.getByText('has stopped itself').waitFor(BUDGET);
    await screenshot(page, 'drill-returned');

    await page.getByRole('button', { name: 'List them' }).click();
    const list = page.getByRole('dialog', { name: 'Settled payments lost' });
    const shownCount = Math.min(await readMeasure(page, 'lost'), 100);
    await shows(() => list.locator('dt').count(), shownCount);
    await screenshot(page, 'drill-lost-payments');
    assert.deepEqual(await listAccessibilityProblems(page), []);
    await list.getByRole('button', { name: 'Close' }).click();
  });

  step('hands out a pack of the session that `verify` accepts, and goes on paying', async () => {
    const verified = await evidence(page);
    assert.match(verified, /control-room/);
    assert.doesNotMatch(verified, /REFUSED|\bFAIL\b/);
    await page.getByText('Two sites settle payments').waitFor(BUDGET);

    const lostReceipts = readFromEvidence('lost-receipts.jsonl').split('\n');
    assert.equal(lostReceipts.length, await readMeasure(page, 'lost'));
  });

  step('reconnects an isolated site before it makes a pack, and checks that the site stops', async () => {
    await page.getByRole('button', { name: 'Only isolate it' }).click();
    await page.getByText('The north seems lost').waitFor(BUDGET);
    await evidence(page);

    assert.match(readFromEvidence('results.json'), /the old site stopped \d+ ms after it returned/);
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
  });

  step('loses no payment if a site is destroyed while it is connected', async () => {
    await page.getByRole('button', { name: 'Destroy it connected' }).click();
    await page.getByText('The north is destroyed').waitFor(BUDGET);
    await takeOver(page, { expectsLosses: false });
    await screenshot(page, 'drill-no-losses');

    assert.doesNotMatch(await evidence(page), /REFUSED|\bFAIL\b/);
    await page.getByText('Two sites settle payments').waitFor(BUDGET);
  });

  step(
    'turns red when a site is destroyed, and shows the recovery time and the losses of its takeover',
    async () => {
      await page.getByRole('button', { name: 'Destroy the north' }).dblclick();
      await page.getByText('The north is destroyed').waitFor(BUDGET);
      await page.locator('.header.is-down').waitFor(BUDGET);
      await page.getByRole('button', { name: 'Take over' }).click({ trial: true });
      assert.ok(await page.getByRole('button', { name: 'Heal all' }).isDisabled());
      await screenshot(page, 'drill-destroyed');
      await takeOver(page);
      await screenshot(page, 'drill-taken-over');
      await checkAllLayouts(page);
    },
  );

  // Freezing the lab also stops its payers, which spoils the check of pauses. No later step looks at the checks.
  step('says so when the lab falls silent, and goes on by itself when it is back', async () => {
    demo.signal('SIGSTOP');
    try {
      await page.locator('.standing').getByText('Connection to the lab lost').waitFor(BUDGET);
    } finally {
      demo.signal('SIGCONT');
    }
    await page.locator('.standing').getByText('In sync').waitFor(BUDGET);
    await moreWrites(page, 10);
  });

  step(
    'has shown one total all the time, which is the sum of the sites and the money in transit',
    async () => {
      const amounts = (await page.evaluate('[...window.shownMoney]')) as readonly string[];
      assert.ok(amounts.length > 1, 'money has moved between the sites');
      for (const line of amounts) {
        const [north = 0, south = 0, inTransit = 0, total] = line.split(' ').map(Number);
        assert.deepEqual([north + south + inTransit, total], [ISSUED_CENTS, ISSUED_CENTS]);
      }
    },
  );

  step('had nothing to complain of in the console', () => {
    assert.deepEqual(complaints, []);
  });

  async function open(query: string, viewport: Screen): Promise<Page> {
    const opened = await browser.newPage({ viewport });
    opened.setDefaultTimeout(BUDGET.timeout);
    opened.on('console', (message) => {
      if (message.type() === 'error' || message.type() === 'warning') complaints.push(message.text());
    });
    opened.on('pageerror', (error) => complaints.push(error.message));
    await opened.goto(demo.url + query);
    return opened;
  }
});

/** Checks what the page shows now on every screen, first in Portuguese and then in English. */
async function checkAllLayouts(page: Page): Promise<void> {
  for (const languageButton of [/^PT/, /^EN/]) {
    await page.getByRole('button', { name: languageButton }).click();
    for (const screen of SCREENS) {
      await page.setViewportSize(screen);
      assert.deepEqual(await listLayoutProblems(page), [], `${languageButton.source} at ${screen.width} px`);
    }
  }
  await page.setViewportSize(PROJECTOR);
}

function glyphs(page: Page): Locator {
  return page.locator('.glyph');
}

function glyph(page: Page, name: string): Locator {
  return page.locator(`.glyph[data-node="${name}"]`);
}

async function choose(page: Page, name: string): Promise<void> {
  await page.locator('.chips').getByRole('button', { name, exact: true }).click();
}

/** @returns the outcomes of Zeca's attempts, once their receipts are checked */
async function spend(page: Page, button: string): Promise<readonly string[]> {
  const ids = (): Promise<readonly (string | null)[]> =>
    page.locator('[data-receipt]').evaluateAll((all) => all.map((one) => one.getAttribute('data-receipt')));
  const [before] = await ids();
  await page.getByRole('button', { name: button }).click();
  await shows(async () => ![undefined, before].includes((await ids())[0]), true);
  // The button is disabled until the last receipt is there.
  await page.getByRole('button', { name: button }).click({ trial: true });
  assert.deepEqual(await page.getByText('INVALID').count(), 0);
  return page
    .locator('.attempt')
    .evaluateAll((all) => all.map((one) => one.getAttribute('data-outcome') ?? ''));
}

/** Takes over the lost north, and checks that both sites pay again and that the drill's figures appear. */
async function takeOver(page: Page, { expectsLosses = true } = {}): Promise<void> {
  await page.getByRole('button', { name: 'Take over' }).dblclick();
  await page.locator('[data-process="north-4"][data-state="serving"]').waitFor(BUDGET);
  await page.locator('.standing').getByText('Both sites pay').waitFor(BUDGET);
  assert.ok((await readMeasure(page, 'recovery')) > 0);
  assert.equal((await readMeasure(page, 'lost')) > 0, expectsLosses);
  assert.deepEqual(await listViolations(page), []);
  console.log((await page.locator('.drill-figures').innerText()).replaceAll('\n', ' · '));
}

function listViolations(page: Page): Promise<readonly (string | null)[]> {
  return page
    .locator('.checks [data-verdict="fail"]')
    .evaluateAll((checks) => checks.map((check) => check.getAttribute('title')));
}

async function readMeasure(page: Page, name: string): Promise<number> {
  const text = await page.locator(`[data-measure="${name}"] b`).innerText();
  return Number.parseFloat(text.replaceAll(',', ''));
}

/** Makes the page collect each combination of amounts that it shows, as cents, in the set `shownMoney`. */
async function recordMoney(page: Page): Promise<void> {
  await page.evaluate(`
    window.shownMoney = new Set();
    new MutationObserver(() => {
      const cents = [...document.querySelectorAll('[data-money]')].map((one) => one.textContent.replace(/\\D/g, ''));
      if (cents.length === 4) shownMoney.add(cents.join(' '));
    }).observe(document.body, { subtree: true, childList: true, characterData: true });`);
}

/** @returns what `verify` says about the pack that the button or link downloads */
async function evidence(
  page: Page,
  control: Locator = page.getByRole('button', { name: 'Evidence' }),
): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent('download', BUDGET), control.click()]);
  const verify = (...more: string[]) =>
    spawnSync(process.execPath, [LAB, 'verify', EVIDENCE_FILE, ...more], { encoding: 'utf8' });
  await download.saveAs(EVIDENCE_FILE);
  const { status, stdout } = verify('--trust', /[0-9a-f]{64}/.exec(verify().stdout)?.[0] ?? '');
  assert.equal(status, 0, stdout);
  return stdout;
}

/** Returns the text of a file in the pack that `evidence` has last downloaded. */
function readFromEvidence(fileName: string): string {
  return execFileSync('tar', ['-xzOf', EVIDENCE_FILE, fileName], { encoding: 'utf8' });
}

/** Waits for a picture. A busy machine may show another one for a moment, for example when heartbeats come late. */
async function shows<T>(look: () => Promise<T>, wanted: T): Promise<void> {
  let seen: T | undefined;
  await poll(
    async () => {
      seen = await look();
      return isDeepStrictEqual(seen, wanted) || null;
    },
    { everyMs: 50, budgetMs: BUDGET.timeout },
  );
  assert.deepEqual(seen, wanted);
}

async function modes(page: Page): Promise<readonly (string | null)[]> {
  return glyphs(page).evaluateAll((all) => all.map((one) => one.getAttribute('data-mode')));
}

async function groups(page: Page): Promise<readonly (string | null)[]> {
  return glyphs(page).evaluateAll((all) => all.map((one) => one.getAttribute('data-group')));
}

/** Waits until the page shows so many more acknowledged writes. */
async function moreWrites(page: Page, count: number): Promise<void> {
  const targetCount = (await readMeasure(page, 'settled')) + count;
  await shows(async () => (await readMeasure(page, 'settled')) >= targetCount, true);
}

function seconds(ms: number): string {
  return (ms / 1000).toFixed(2);
}
