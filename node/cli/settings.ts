import { disk } from '../config/exposure.ts';
import { inspectConfig } from '../config/config.ts';
import { CommandError, lineOf } from '../errors.ts';

/** The value that a node started here would use. @returns null when it is not set, or is not a string */
export function settingOf(name: `AETHEL_${string}`): string | null {
  const { settings } = inspectConfig(process.env, disk);
  const value = settings.find((setting) => setting.name === name)?.value;
  return typeof value === 'string' ? value : null;
}

/**
 * For settings that say which node or directory a command works on. Their defaults may belong to another cluster.
 *
 * @throws CommandError if one of them is wrong or misspelt, or the file of settings cannot be read
 */
export function checkSettings(...names: readonly `AETHEL_${string}`[]): void {
  const found = inspectConfig(process.env, disk).problems.find(
    ({ name, problem, at }) =>
      name === 'AETHEL_ENV_FILE' ||
      name === at?.file ||
      names.some((needed) => name === needed || problem.includes(needed)),
  );
  if (found !== undefined) throw new CommandError(lineOf(found));
}
