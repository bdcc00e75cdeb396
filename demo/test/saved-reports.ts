/**
 * `node demo/test/saved-reports.ts NAME COMMAND` saves the latest sweep as one of the gateway's saved reports. COMMAND
 * is the command of that sweep. Everything that the pages name is saved with them, so that they work from a clone.
 */
import { cpSync, mkdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { RUN_FILES } from '../../chaos/core/run/run-directory.ts';
import { toPortablePath } from '../../chaos/core/util/files.ts';
import { SHARED_FOLDER } from '../../chaos/report/shared/folder.ts';
import { readSweepSummary, SUMMARY_FILE } from '../../chaos/search/report/report-files.ts';
import type { FindingSummary } from '../../chaos/search/report/summary.ts';
import { readSweepOrigin } from '../../chaos/search/report/sweep-origin.ts';
import { renderSweepReport } from '../../chaos/search/report/sweep-report.ts';

export const SAVED_REPORTS_DIRECTORY = path.join(import.meta.dirname, '../../ledger/gateway/saved-reports');
/** Captures the scenario file in a command that repeats a finding. */
const SCENARIO_PATTERN = /(?<=^(?:repeat|try the first suspect): .* run )\S+/;

/** Replaces the directory's content. Paths in commands are relative to the current directory, as in the sweep. */
export function saveSweepReport(sweepDirectory: string, directory: string, command: string): void {
  const summary = readSweepSummary(path.join(sweepDirectory, SUMMARY_FILE));
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });

  const findings = summary.findings.map((finding) => saveFinding(finding, directory));
  // The state of the sweep is not saved, so nobody can resume it.
  const remarks = summary.remarks.filter((remark) => !remark.startsWith('To continue'));
  const context = { origin: readSweepOrigin(sweepDirectory), command };
  writeFileSync(
    path.join(directory, RUN_FILES.report),
    renderSweepReport({ ...summary, findings, remarks }, directory, context),
  );
}

/** Copies the failed run and the scenario. The generated test is left out, because the repository would run it. */
function saveFinding(finding: FindingSummary, directory: string): FindingSummary {
  const copy = (source: string): string => {
    const destination = path.join(directory, path.basename(source));
    cpSync(source, destination, { recursive: true, filter: (file) => path.basename(file) !== SHARED_FOLDER });
    return destination;
  };

  const details = finding.details
    .filter((line) => !line.startsWith('test: '))
    .map((line) => line.replace(SCENARIO_PATTERN, (scenario) => toPortablePath('.', copy(scenario))));
  const report = finding.report && path.join(copy(path.dirname(finding.report)), RUN_FILES.report);
  return { ...finding, details, report };
}

if (import.meta.main) {
  const [name = '', command] = process.argv.slice(2);
  if (!/^[\w-]+$/.test(name) || command === undefined) {
    console.error('Usage: node demo/test/saved-reports.ts NAME "COMMAND OF THE SWEEP"');
    process.exitCode = 2;
  } else {
    saveSweepReport(realpathSync('chaos-results/latest'), path.join(SAVED_REPORTS_DIRECTORY, name), command);
  }
}
