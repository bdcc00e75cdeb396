/** Reads the steps of CI from .ci/steps.sh, for the tests that compare other files with them. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The condition of a job that runs only at night, in a workflow that pull requests start too. */
export const ONLY_AT_NIGHT = "github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'";

export interface CiStep {
  readonly name: string;
  readonly group: string;
  /** The command on one line, with `;` between its statements. */
  readonly command: string;
}

export function readCiSteps(): readonly CiStep[] {
  const script = String.raw`step() { printf '%s\t%s\t%s\0' "$1" "$2" "$5"; }; source .ci/steps.sh`;
  const rows = execFileSync('bash', ['-c', script], { cwd: ROOT, encoding: 'utf8' }).split('\0');
  return rows.slice(0, -1).map((row) => {
    const [name = '', group = '', lines = ''] = row.split('\t');
    const command = lines.replaceAll(/ \\\n */g, ' ').replaceAll('\n', ';');
    return { name, group, command };
  });
}
