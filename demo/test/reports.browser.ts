/** The lab's HTML reports in a real browser: on every screen, on paper, and in both languages. */
/* oxlint-disable typescript/no-floating-promises -- node:test keeps the promises of its tests itself */
import assert from 'node:assert/strict';
import { existsSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { renderRunReport } from '../../chaos/report/html/run-report.ts';
import { writeSweepSummary } from '../../chaos/search/report/report-files.ts';
import { renderSweepReport } from '../../chaos/search/report/sweep-report.ts';
import { sampleProofs, sampleResults, sampleTimeline } from '../../chaos/test/support/sample-results.ts';
import { failAt, sweepModel } from '../../chaos/test/support/sweep-model.ts';
import { launchChromium, NO_CHROMIUM, screenshot } from './chromium.ts';
import { listReportLayoutProblems, PHONE, SCREENS } from './layout.ts';
import { SAVED_REPORTS_DIRECTORY, saveSweepReport } from './saved-reports.ts';

const PROJECT_ROOT = path.join(import.meta.dirname, '../..');
const SWEEP_PAGE = 'report.html';
const RUN_PAGE = 'run/report.html';
/** WCAG's minimum for small text. */
const MIN_CONTRAST = 4.5;

describe('the reports', { skip: NO_CHROMIUM }, () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'aethel-reports-'));
  let browser: Browser;
  let page: Page;
  const open = (file: string, query: string) =>
    page.goto(`${pathToFileURL(path.join(directory, file)).href}?${query}`);

  before(async () => {
    await writeReports(directory);
    browser = await launchChromium();
    page = await browser.newPage();
  });
  after(async () => {
    await browser?.close();
    rmSync(directory, { recursive: true });
  });

  for (const file of [SWEEP_PAGE, RUN_PAGE]) {
    for (const language of ['en', 'pt']) {
      it(`shows all of ${file} on every screen: ${language}`, async () => {
        await open(file, `lang=${language}`);
        for (const screen of SCREENS) {
          await page.setViewportSize(screen);
          const name = `${file === RUN_PAGE ? 'run' : 'sweep'}-report-${screen.width}-${language}`;
          if (process.env['SCREENSHOTS']) await screenshot(page, name, { fullPage: true });
          assert.deepEqual(await listReportLayoutProblems(page), [], name);
        }
      });
    }
  }

  it('keeps the chosen language through a reload, a link to a run, and the link back', async () => {
    await open(SWEEP_PAGE, 'lang=en');
    await page.getByRole('button', { name: 'PT' }).click();
    await page.reload();
    await page.getByRole('link', { name: 'A linha do tempo' }).click();
    await page.getByRole('link', { name: 'Todos os resultados' }).click();
    await page.getByRole('heading', { name: 'O que foi verificado' }).waitFor();
  });

  for (const colorScheme of ['light', 'dark'] as const) {
    it(`has legible labels on the strips of every colour: ${colorScheme}`, async () => {
      await page.emulateMedia({ colorScheme });
      await open(RUN_PAGE, 'lang=en');
      const colourPairs = await page
        .locator('text.state')
        .evaluateAll((labels) =>
          labels.map((label) =>
            [label, label.previousElementSibling ?? label].map((one) => getComputedStyle(one).fill),
          ),
        );

      assert.equal(new Set(colourPairs.map(([, background]) => background)).size, 4);
      assert.deepEqual(
        colourPairs.filter((colours) => computeContrast(colours) < MIN_CONTRAST),
        [],
      );
    });
  }

  it('has no dead link and no missing file in the saved reports', async () => {
    assert.deepEqual(await listDeadReferences(page, SAVED_REPORTS_DIRECTORY), []);
  });

  it('saves a sweep with everything that its pages name', async () => {
    const sweepDirectory = path.join(directory, 'sweep');
    const savedDirectory = path.join(directory, 'saved');
    await writeReports(sweepDirectory);

    saveSweepReport(
      sweepDirectory,
      savedDirectory,
      'npx aethel-chaos sweep --target ledger/gateway/target.yml',
    );
    rmSync(sweepDirectory, { recursive: true });

    assert.deepEqual(await listDeadReferences(page, savedDirectory), []);
  });

  it('prints one drawing of each chart, and keeps it together with its heading', async () => {
    await page.setViewportSize(PHONE);
    await page.emulateMedia({ media: 'print' });
    await open(RUN_PAGE, 'lang=en');
    const breakRules = await page
      .locator('h2, h3, .note')
      .evaluateAll((elements) => elements.map((element) => getComputedStyle(element).breakAfter));

    assert.deepEqual([...new Set(breakRules)], ['avoid']);
    assert.equal(await page.locator('svg.lanes:visible').count(), 1);
  });
});

/** Opens every page below the directory, and lists the links and the paths in its text that lead nowhere. */
async function listDeadReferences(page: Page, directory: string): Promise<readonly string[]> {
  const files = globSync('**/*.html', { cwd: directory });
  assert.ok(files.length > 1);

  const references: string[] = [];
  for (const file of files) {
    await page.goto(pathToFileURL(path.join(directory, file)).href);
    const links = await page.evaluate(() => Array.from(document.links, ({ href }) => href));
    const text = await page.locator('main').innerText();
    const paths = text.match(/(?<=--resume |test: )\S+|\S+\.yml/g) ?? [];
    references.push(...links.map((link) => fileURLToPath(link)), ...paths);
  }
  return references.filter((reference) => !existsSync(path.resolve(PROJECT_ROOT, reference)));
}

/** Writes the files of a sweep with one finding, and of that finding's run. */
async function writeReports(directory: string): Promise<void> {
  const { report } = await sweepModel(failAt({ 'lose-response a': 'no-duplicates' }));
  const scenario = path.join(directory, 'gateway-no-duplicates-1f495e97.yml');
  const command = `npx aethel-chaos run ${scenario} --target ledger/gateway/target.yml`;
  const remarks = [`To continue, run: npx aethel-chaos sweep --resume ${directory}`];
  mkdirSync(path.dirname(path.join(directory, RUN_PAGE)), { recursive: true });
  writeFileSync(scenario, '');
  const findings = report.findings.map((finding) => ({
    ...finding,
    details: [...finding.details, `repeat: ${command}`, `test: ${scenario}.test.ts`],
    report: path.join(directory, RUN_PAGE),
  }));
  const trials = report.trials.map((trial) => ({
    ...trial,
    point: `gateway → ledger: POST /transfers/${trial.point}`,
  }));
  const results = sampleResults();
  const origin = { ...results, claims: ['nothing takes effect twice', 'nothing that was accepted is lost'] };
  const summary = { ...report, findings, trials, remarks };
  writeSweepSummary(summary, directory);
  writeFileSync(path.join(directory, SWEEP_PAGE), renderSweepReport(summary, directory, { origin, command }));

  const timeline = sampleTimeline();
  const colourStrips = (['green', 'amber', 'red', 'grey'] as const).map((colour) => ({
    node: 'a-service-with-a-long-name-1',
    lane: { name: 'submit', legend: { on: { colour, meaning: 'outcome unknown' } } },
    changes: [{ at: 0, state: 'on' }],
  }));
  const firstError = { text: 'payment will be retried {"reference":"135959-9d2c-9"}', at: 6_000, times: 1 };
  const diagnosis = {
    nodes: ['gateway', 'ledger', 'database'].map((node) => ({
      node,
      isVictim: false,
      deaths: 0,
      firstError,
      lines: [],
    })),
    links: [
      { from: 'gateway', to: 'ledger', isBroken: true },
      { from: 'ledger', to: 'database', isBroken: false },
    ],
    failedCalls: [],
  };
  for (const { node } of diagnosis.nodes) writeFileSync(path.join(directory, 'run', `${node}.log`), '');
  writeFileSync(
    path.join(directory, RUN_PAGE),
    renderRunReport({
      results: { ...results, diagnosis },
      evidence: { version: 1, proofs: sampleProofs() },
      timeline: { ...timeline, strips: [...timeline.strips, ...colourStrips] },
      hasParentReport: true,
    }),
  );
}

/** Computes the contrast of two colours of the form `rgb(r, g, b)`, as WCAG 2 defines it. */
function computeContrast(colours: readonly string[]): number {
  const luminances = colours.map((colour) => {
    const [red = 0, green = 0, blue = 0] = (colour.match(/\d+/g) ?? [])
      .map((channel) => Number(channel) / 255)
      .map((share) => (share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4));
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
  });
  return (Math.max(...luminances) + 0.05) / (Math.min(...luminances) + 0.05);
}
