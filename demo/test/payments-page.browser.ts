/** The page about payments, which the demo's evidence pack contains, is printed by a real browser. */
/* oxlint-disable typescript/no-floating-promises -- node:test keeps the promises of its tests itself */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Browser } from 'playwright-core';
import { FAULT_EVENT } from 'aethel-chaos/plugin';
import { SummaryPageSet } from '../../chaos/report/summary-pages.ts';
import { sampleResults } from '../../chaos/test/support/sample-results.ts';
import { LATTICE_FAULTS } from '../../gate/faults/index.ts';
import { LATTICE } from '../../gate/plugin/target.ts';
import { faultFacts } from '../../gate/test/support/fault-facts.ts';
import {
  createDrillOp,
  createGenesisOp,
  createPaymentOps,
  createSteadyCalls,
} from '../../gate/test/support/payment-ops.ts';
import { launchChromium, NO_CHROMIUM, screenshot } from './chromium.ts';
import { listReportLayoutProblems, SCREENS } from './layout.ts';

const LANGUAGES = [
  { button: 'EN', title: 'Payments under faults' },
  { button: 'PT', title: 'Pagamentos sob falhas' },
];

describe('the page about payments', { skip: NO_CHROMIUM }, () => {
  let browser: Browser;

  before(async () => {
    browser = await launchChromium();
  });
  after(() => browser?.close());

  for (const { button, title } of LANGUAGES) {
    it(`fits every screen and one A4 sheet in ${button}, even with a drill and every kind of fault`, async () => {
      const page = await browser.newPage();
      await page.setContent(renderFullestPage());
      await page.getByRole('button', { name: button }).click();
      for (const screen of SCREENS) {
        await page.setViewportSize(screen);
        if (process.env['SCREENSHOTS'])
          await screenshot(page, `payments-report-${screen.width}-${button}`, { fullPage: true });
        assert.deepEqual(await listReportLayoutProblems(page), [], `${screen.width} px`);
      }

      const pdf = await page.pdf({ preferCSSPageSize: true });
      const sheetSizes = [...pdf.toString('latin1').matchAll(/\/MediaBox \[0 0 (\S+) (\S+)\]/g)].map(
        ([, widthPt, heightPt]) => `${Math.round(Number(widthPt))} × ${Math.round(Number(heightPt))}`,
      );
      assert.equal(await page.locator('h1').innerText(), title);
      assert.deepEqual(sheetSizes, ['595 × 842']);
    });
  }
});

/** Renders the page of a run with thousands of payments, a drill in which the old site returns, and many faults. */
function renderFullestPage(): string {
  const killFacts = faultFacts({ kind: 'kill', nodes: ['node1'] });
  const faultLabels = LATTICE_FAULTS.flatMap(({ label }) => (typeof label === 'string' ? label : []));
  const faultEvents = faultLabels.map((label, id) => ({
    ...FAULT_EVENT.createOp({ ...killFacts, id, phase: 'begun', label }),
    time: 1,
  }));
  const events = [
    createGenesisOp(0),
    ...faultEvents,
    createDrillOp(1_000, { step: 'lost', site: 'north' }),
    createDrillOp(2_000, { step: 'commanded' }),
    createDrillOp(8_000, { step: 'returned' }),
    createDrillOp(8_750, { step: 'stopped', reason: 'taken over' }),
    createDrillOp(9_000, { step: 'listed', lostPayments: [{ id: 'north.1.a', amount: 123_456_789 }] }),
  ];
  const calls = ['north', 'south'].flatMap((site) => createSteadyCalls(site, 0, 3_000_000));

  const pages = new SummaryPageSet(LATTICE);
  for (const op of createPaymentOps(calls, events)) pages.add(op);
  return pages.render(sampleResults())[0]?.html ?? '';
}
