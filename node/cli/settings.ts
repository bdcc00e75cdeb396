/**
 * Lets a command read single settings of the node on this machine, from the environment and the `.env` file. Unlike a
 * node, a command does not need all settings to be valid.
 */
import { existsSync } from 'node:fs';
import { realFileSystem } from '../config/exposure.ts';
import { inspectConfig } from '../config/config.ts';
import { getOwnTokenFile, readOwnToken } from '../config/own-token.ts';
import { CommandError, getErrorMessage, formatConfigProblem, type ConfigProblem } from '../errors.ts';

/** Returns the value that a node would use if it started here, or null if that value is unset or is not a string. */
export function readLocalSetting(name: `AETHEL_${string}`): string | null {
  const { settings } = inspectConfig(process.env, realFileSystem);
  const value = settings.find((setting) => setting.name === name)?.value;
  return typeof value === 'string' ? value : null;
}

/**
 * Returns the token that the node on this machine has created for itself. Returns null if there is none, or if this
 * user cannot open the state directory.
 *
 * @throws CommandError if the token's file cannot be used.
 */
export function findOwnToken(): string | null {
  const stateDir = readLocalSetting('AETHEL_STATE_DIR');
  // A node with a file of tokens no longer accepts the token of its earlier starts.
  if (stateDir === null || readLocalSetting('AETHEL_API_TOKENS_FILE') !== null) return null;

  const file = getOwnTokenFile({ stateDir, stateSlots: readLocalSetting('AETHEL_STATE_SLOTS') });
  try {
    return existsSync(file) ? readOwnToken(file) : null;
  } catch (error) {
    throw new CommandError(getErrorMessage(error));
  }
}

/**
 * Checks the settings that select the node or the directory on which a command works. If such a setting is wrong, the
 * command must not fall back on the default, because the default may belong to another cluster.
 *
 * @throws CommandError if one of these settings is invalid or misspelt, or if the `.env` file cannot be read.
 */
export function assertValidSettings(...names: readonly `AETHEL_${string}`[]): void {
  const { problems } = inspectConfig(process.env, realFileSystem);
  const relevantProblem = problems.find(
    (problem) => isAboutEnvFile(problem) || names.some((name) => isAboutSetting(problem, name)),
  );
  if (relevantProblem !== undefined) throw new CommandError(formatConfigProblem(relevantProblem));
}

/**
 * Returns whether the problem concerns the `.env` file as a whole. Such a problem is named either after the setting
 * that selects the file, or after the file's path.
 */
function isAboutEnvFile(problem: ConfigProblem): boolean {
  return problem.name === 'AETHEL_ENV_FILE' || problem.name === problem.at?.file;
}

/**
 * Returns whether the problem concerns this setting. If the setting is misspelt, its correct name appears only in the
 * message ("did you mean …?"), so the message is searched too.
 */
function isAboutSetting({ name, problem: message }: ConfigProblem, settingName: string): boolean {
  return name === settingName || message.includes(settingName);
}
