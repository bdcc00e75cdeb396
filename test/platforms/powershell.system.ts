/** PowerShell for Linux parses commands as the one for Windows does. On Windows, it starts npm through npm.ps1. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { PORTABLE_PAGES, readCommands } from '../documents/portable-commands.ts';
import { condaFile } from '../../chaos/test/support/conda.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { checkProgram, needs } from '../../chaos/test/support/requirements.ts';

/** Runs the commands with stand-ins for npm and docker. @returns the arguments that each call has received */
function runInPowerShell(commands: readonly string[]): readonly string[] {
  const directory = newDirectory();
  for (const name of ['npm', 'docker']) writeFileSync(path.join(directory, `${name}.ps1`), `"${name} $args"`);

  const env = {
    HOME: directory,
    PATH: directory,
    POWERSHELL_TELEMETRY_OPTOUT: '1',
    POWERSHELL_UPDATECHECK: 'Off',
  };
  const powerShell = condaFile('powershell=7.5.4', 'powershell/pwsh');
  const output = execFileSync(powerShell, ['-NoProfile', '-Command', commands.join('\n')], {
    env,
    encoding: 'utf8',
  });
  return output.trimEnd().split('\n');
}

needs(checkProgram('micromamba')).describe('PowerShell', () => {
  it('drops a -- that has no quotes', () => {
    expect(runInPowerShell(['npm run chaos -- --full'])).toEqual(['npm run chaos --full']);
  });

  it.each(PORTABLE_PAGES)('passes on every argument of the commands in %s', (page) => {
    const commands = readCommands(page);
    expect(runInPowerShell(commands)).toEqual(commands.map((command) => command.replaceAll('"', '')));
  });
});
