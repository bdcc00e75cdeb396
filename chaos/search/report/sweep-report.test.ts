import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { RUN_FILES, writeJson } from '../../core/run/run-directory.ts';
import { Duration } from '../../core/util/files.ts';
import { link } from '../../faults/link.ts';
import { SWEEP_VARIANTS } from '../../faults/link-variants.ts';
import { createSharedFolder } from '../../report/shared/folder.ts';
import { translateToPortuguese } from '../../report/translation.ts';
import { sampleResults } from '../../test/support/sample-results.ts';
import { sweepModel } from '../../test/support/sweep-model.ts';
import { SWEEP_TRANSLATIONS } from './portuguese.ts';
import { writeSweepReports } from './report-files.ts';
import { renderSweepReport } from './sweep-report.ts';

it('says on the page of a passed sweep what was checked, when, of which version, and with which command', async () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'aethel-sweep-report-'));
  using _cleanUp = { [Symbol.dispose]: () => rmSync(directory, { recursive: true }) };
  for (const name of ['sweep-complete', 'sweep-killed']) {
    const runDirectory = path.join(directory, name);
    mkdirSync(runDirectory);
    writeJson(runDirectory, RUN_FILES.results, sampleResults());
    const sharedFolder = createSharedFolder(runDirectory);
    if (name === 'sweep-complete') writeJson(sharedFolder, RUN_FILES.results, sampleResults());
  }
  const { report } = await sweepModel(() => 'passed');

  writeSweepReports({ ...report, seed: 7, durationMs: 66_000 }, directory, [
    'sweep',
    '--target',
    'private.yml',
  ]);

  const [localPage, sharedPage] = ['', 'shared'].map((folder) =>
    readFileSync(path.join(directory, folder, RUN_FILES.report), 'utf8'),
  );
  for (const page of [localPage, sharedPage]) {
    expect(page).toMatch(/no acknowledged write is lost.*2026-01-01 12:00:00 UTC.*66 s.*0123456789abcdef/s);
    expect(page).toContain('A blank cell means');
    expect(page).not.toContain('a claim that nobody has translated');
  }
  expect(localPage).toContain('sweep --target private.yml --seed 7</code>');
  expect(sharedPage).not.toContain('private.yml');
});

it('keeps warnings away from the verdict, and sets commands apart from prose', async () => {
  const { report } = await sweepModel(() => 'passed');
  const remarks = ['Warning: a request is repeated.', 'To continue, run: lab sweep'];

  const page = renderSweepReport({ ...report, remarks }, '.');

  expect(page).toMatch(
    /<code class="command">lab sweep<.*Warnings, which fail no check.*a request is repeated/s,
  );
});

it.each(Object.entries(SWEEP_VARIANTS))(
  'names the fault %s on the timeline as in the tables',
  (name, { fields = {} }) => {
    const options = Object.entries(fields).map(([option, value]) => [
      option,
      option === 'hold' || option === 'delay' ? Duration.parse(value) : value,
    ]);
    const spec = { kind: 'link', nodes: ['db'], ...Object.fromEntries(options) };

    expect(typeof link.label === 'function' && link.label(spec)).toBe(`link: ${name}`);
  },
);

it('translates the sentence around a long quotation', () => {
  const logLine = 'x'.repeat(1_000);

  expect(translateToPortuguese(`After the fault, api logged: ${logLine}`, SWEEP_TRANSLATIONS)).toBe(
    `Após a falha, api registrou: ${logLine}`,
  );
});
