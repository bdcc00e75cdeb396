/** Writes all reports of a sweep (see ../sweep.ts) from its summary, and reads such a summary back. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { RUN_FILES, writeJson } from '../../core/run/run-directory.ts';
import { parseText, readText, toPortablePath } from '../../core/util/files.ts';
import { formatLabCommand } from '../../core/util/program.ts';
import { writeJunit } from '../../report/junit.ts';
import { appendToJobSummary } from '../../report/markdown-summary.ts';
import { copySharedRun, createSharedFolder } from '../../report/shared/folder.ts';
import { renderSweepJunit, renderSweepMarkdown } from './ci-reports.ts';
import { toSharedSummary } from './shared-summary.ts';
import { SweepSummary } from './summary.ts';
import { readSweepOrigin } from './sweep-origin.ts';
import { formatSweepReport, renderSweepReport } from './sweep-report.ts';

export const SUMMARY_FILE = 'summary.json';

/**
 * Writes the reports into the directory and into its folder `shared`, and to the page of a GitHub job. Returns the
 * lines for the terminal.
 *
 * @param sweepArguments The arguments that select the same target and trials again. Only the local page shows them.
 */
export function writeSweepReports(
  summary: SweepSummary,
  directory: string,
  sweepArguments?: readonly string[],
): readonly string[] {
  const origin = readSweepOrigin(directory);
  const command = sweepArguments && formatLabCommand([...sweepArguments, '--seed', String(summary.seed)]);
  const reportPath = path.join(directory, RUN_FILES.report);
  writeFileSync(reportPath, renderSweepReport(summary, directory, { origin, command }));

  const sharedFolder = createSharedFolder(directory);
  const sharedSummary = mapReportPaths(toSharedSummary(summary), (report) =>
    path.join(copySharedRun(path.dirname(report), sharedFolder), RUN_FILES.report),
  );
  writeSweepSummary(sharedSummary, sharedFolder);
  writeFileSync(
    path.join(sharedFolder, RUN_FILES.report),
    renderSweepReport(sharedSummary, sharedFolder, { origin }),
  );
  writeJunit(renderSweepJunit(sharedSummary), [directory, sharedFolder]);
  appendToJobSummary(renderSweepMarkdown(sharedSummary));
  return [...formatSweepReport(summary), `report: ${reportPath}`];
}

/** Saves the summary with relative paths, because the directory may be moved, for example as a CI job's artifact. */
export function writeSweepSummary(summary: SweepSummary, directory: string): void {
  writeJson(
    directory,
    SUMMARY_FILE,
    mapReportPaths(summary, (report) => toPortablePath(directory, report)),
  );
}

/** @throws BadFileError if the file is not the summary of a sweep. */
export function readSweepSummary(file: string): SweepSummary {
  const summary = parseText(readText(file), SweepSummary, file);
  return mapReportPaths(summary, (report) => path.resolve(path.dirname(file), report));
}

function mapReportPaths(summary: SweepSummary, convert: (report: string) => string): SweepSummary {
  return {
    ...summary,
    findings: summary.findings.map((finding) =>
      finding.report === undefined ? finding : { ...finding, report: convert(finding.report) },
    ),
  };
}
