/**
 * Creates the output of `aethel config check`: the settings that a node would start with on this machine, and all
 * problems and warnings. The check starts nothing and creates no files.
 */
import type { ConfigInspection } from './config.ts';
import { formatConfigProblem, type ConfigProblem } from '../errors.ts';
import { checkLogFile } from './log-file.ts';
import { SECRET_NAMES } from './secrets.ts';

export interface ConfigReport {
  /** The output of the command, as plain text or as JSON. */
  readonly text: string;
  /** True if there are no problems, so that a node can start. There may still be warnings. */
  readonly isValid: boolean;
}

/** The number of spaces between the longest name and the column of values. */
const COLUMN_GAP = 2;

/**
 * Creates the report. For each secret, it shows the length and the source, but never the value.
 *
 * @param inspection The result of loading the settings, with the problems that the loading has found.
 */
export function createConfigReport(inspection: ConfigInspection, isJson: boolean): ConfigReport {
  const problems = [...inspection.problems, ...listLogFileProblems(inspection)];
  const text = isJson ? formatJsonReport(inspection, problems) : formatTextReport(inspection, problems);
  return { text, isValid: problems.length === 0 };
}

function formatJsonReport(inspection: ConfigInspection, problems: readonly ConfigProblem[]): string {
  const { settings, secrets, warnings } = inspection;
  const report = {
    ok: problems.length === 0,
    settings: Object.fromEntries(settings.map(({ name, value, from }) => [name, { value, from }])),
    secrets: Object.fromEntries(SECRET_NAMES.map((name) => [name, secrets.get(name) ?? null])),
    problems,
    warnings,
  };
  return JSON.stringify(report, null, 2);
}

function formatTextReport(inspection: ConfigInspection, problems: readonly ConfigProblem[]): string {
  const { settings, secrets, warnings } = inspection;
  const allNames = [...settings.map((setting) => setting.name), ...SECRET_NAMES];
  const nameWidth = Math.max(...allNames.map((name) => name.length)) + COLUMN_GAP;

  const settingLines = settings.map(
    (setting) => `${setting.name.padEnd(nameWidth)}${formatValue(setting.value)}  (${setting.from})`,
  );
  const secretLines = SECRET_NAMES.map((name) => {
    const secret = secrets.get(name);
    const description = secret === undefined ? 'not set' : `set, ${secret.bytes} bytes  (${secret.source})`;
    return `${name.padEnd(nameWidth)}${description}`;
  });
  const conclusion =
    problems.length === 0
      ? 'a node can start with these settings'
      : 'no node can start with these settings; fix the problems listed above';

  const lines = [
    ...settingLines,
    ...secretLines,
    ...formatSection('warnings', warnings),
    ...formatSection('problems', problems),
    '',
    conclusion,
  ];
  return lines.join('\n');
}

/** Returns the lines of a list of problems or warnings with its title, or no lines if the list is empty. */
function formatSection(title: string, findings: readonly ConfigProblem[]): readonly string[] {
  if (findings.length === 0) return [];

  const findingLines = findings.map((finding) => `  ${formatConfigProblem(finding)}`);
  return ['', `${title}:`, ...findingLines];
}

/** Returns a problem if the log file is not writable. Loading the settings does not check that. */
function listLogFileProblems(inspection: ConfigInspection): readonly ConfigProblem[] {
  const logFile = inspection.config?.log.file ?? null;
  if (logFile === null) return [];

  const problem = checkLogFile(logFile);
  return problem === null ? [] : [{ name: 'AETHEL_LOG_FILE', problem }];
}

function formatValue(value: ConfigInspection['settings'][number]['value']): string {
  if (value === null) return 'not set';

  const isList = typeof value === 'object';
  if (!isList) return String(value);
  return value.length === 0 ? 'not set' : value.join(' ');
}
