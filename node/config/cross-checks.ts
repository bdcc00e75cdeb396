/**
 * Finds the mistakes in a node's settings that the parser of a single value cannot see: misspelt names, quotes or other
 * settings that became part of a value, and settings that contradict each other. config.ts runs these checks.
 */
import { closest, distance } from 'fastest-levenshtein';
import { getMemoryLimitBytes, computeDefaultMaxStateBytes, computeStateCapacityBytes } from './memory.ts';
import { isPathSetting, normalizeSettingName, describeJoinedSetting } from './env-file.ts';
import { PROXY_VARIABLES } from '../system/network/proxy-variables.ts';
import { SECRET_NAMES } from './secrets.ts';
import { redactValue, SETTING_ASSIGNMENT_PATTERN, type ProblemReporter } from './values.ts';
import type { Env } from '../system/env.ts';
import { SETTING_NAMES, TOOLING_VARIABLE_PATTERN, VariablesSchema } from './variables.ts';

/** For an unknown name, a known name is suggested if it lies within this Levenshtein distance. */
const MAX_TYPO_DISTANCE = 3;

/** Matches a value that begins and ends with the same kind of quote. */
const QUOTED_VALUE_PATTERN = /^\s*(['"`]).*\1\s*$/s;

/** Matches a value that begins or ends with a quote that word processors and phones substitute for a plain one. */
const TYPOGRAPHIC_QUOTE_PATTERN = /^(?!['"])[\p{Quotation_Mark}´′″]|(?!['"])[\p{Quotation_Mark}´′″]$/u;

/** What a path must not contain, because the node would use another file than the user means. */
const PATH_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [
    /^~/,
    'begins with ~, which only a shell replaces with the home directory; write the full path, or ./~ for a ' +
      'directory that is named ~',
  ],
  [
    /\$\{|^\$\w|\/\$[A-Z_]|%[A-Za-z_]\w{2,}%/,
    'contains a variable, such as $HOME or %USERPROFILE%, which the node does not replace; write the full path',
  ],
  [
    /\p{Cc}/u,
    'contains a line break or another control character, as happens to a backslash in double quotes; use single ' +
      'quotes or forward slashes',
  ],
];

/** Reports unknown names that start with `AETHEL_`, and known names in a wrong spelling, such as lower case. */
export function checkNames(env: Env, reportProblem: ProblemReporter): void {
  for (const name of Object.keys(env)) {
    if (SETTING_NAMES.includes(name) || TOOLING_VARIABLE_PATTERN.test(name)) continue;

    const normalizedName = normalizeSettingName(name);
    if (name.startsWith('AETHEL_')) {
      const closestName = closest(name, SETTING_NAMES);
      const hint = distance(name, closestName) > MAX_TYPO_DISTANCE ? '' : `; did you mean ${closestName}?`;
      reportProblem(redactVariableName(name), `is not a setting of the node${hint}`);
    } else if (SETTING_NAMES.includes(normalizedName)) {
      reportProblem(
        normalizedName,
        `is misspelled as ${name}; rename the variable, using capitals and underscores`,
      );
    }
  }
}

/**
 * Makes the name of a variable safe to print. If a line in an env file lacks its `=`, the value becomes part of the
 * name. An unknown name that starts with the name of a secret is therefore cut off after that prefix.
 */
export function redactVariableName(name: string): string {
  if (SETTING_NAMES.includes(name)) return redactValue(name);

  const secretName = SECRET_NAMES.find((candidate) => name.startsWith(candidate));
  return secretName === undefined ? redactValue(name) : `${secretName}…`;
}

/**
 * Reports each value that contains another setting, as happens when a line break is missing. Returns the variables with
 * those other settings cut off, because they may be secrets that a later message would print.
 */
export function removeJoinedSettings(env: Env, reportProblem: ProblemReporter): Env {
  const entries = Object.entries(env).map(([name, value]): [string, string | undefined] => {
    const isNodeSetting =
      name.startsWith('AETHEL_') || PROXY_VARIABLES.some((proxyName) => proxyName === name);
    if (!isNodeSetting || value === undefined) return [name, value];

    // The pattern finds `NAME=` for any setting of the node, and captures the name.
    const match = SETTING_ASSIGNMENT_PATTERN.exec(value);
    if (match === null) return [name, value];

    const joinedName = match[1] ?? '';
    reportProblem(redactVariableName(name), describeJoinedSetting(joinedName));
    return [name, value.slice(0, match.index).trimEnd()];
  });
  return Object.fromEntries(entries);
}

/** Reports quotes that have become part of a value. `docker run --env-file` keeps even plain quotes. */
export function checkQuotes(env: Env, reportProblem: ProblemReporter): void {
  for (const name of [...SETTING_NAMES, ...PROXY_VARIABLES]) {
    const value = env[name]?.trim() ?? '';
    if (TYPOGRAPHIC_QUOTE_PATTERN.test(value)) {
      reportProblem(
        name,
        'has typographic (curly) quotes as part of its value; remove them, or type plain quotes',
      );
    } else if (name.startsWith('AETHEL_') && QUOTED_VALUE_PATTERN.test(value)) {
      reportProblem(
        name,
        'has quotes as part of its value (docker run --env-file keeps them); remove the quotes',
      );
    }
  }
}

/** Reports paths that were written for a shell, or that a shell or Docker Compose has changed. */
export function checkPaths(env: Env, reportProblem: ProblemReporter): void {
  for (const name of SETTING_NAMES.filter(isPathSetting)) {
    const problem = findPathProblem(env[name] ?? '');
    if (problem !== null) reportProblem(name, problem);
  }
}

/** Returns why the value of a setting cannot be used as a path, or null if it can. */
export function findPathProblem(path: string): string | null {
  return PATH_MISTAKES.find(([pattern]) => pattern.test(path.trim()))?.[1] ?? null;
}

/**
 * Returns the warning about variables that a container engine has injected, such as the addresses of other services.
 * The caller prints the first name before this text, as in "NAME and 2 more like it are set by …".
 */
export function describeInjectedVariables(names: readonly string[]): string {
  const sentenceStart = names.length === 1 ? 'is' : `and ${names.length - 1} more like it are`;
  return (
    `${sentenceStart} set by the container engine for other services, and ignored; ` +
    'in Kubernetes, enableServiceLinks: false avoids this'
  );
}

/**
 * Reports a heartbeat interval that is too long for the timeout after which a silent peer is suspected. The two values
 * are parsed here, so that the check also works when other settings are invalid.
 */
export function checkHeartbeat(env: Env, reportProblem: ProblemReporter): void {
  const schemas = VariablesSchema.shape;
  const heartbeat = schemas.AETHEL_HEARTBEAT_INTERVAL_MS.safeParse(env['AETHEL_HEARTBEAT_INTERVAL_MS']);
  const suspicion = schemas.AETHEL_SUSPICION_MS.safeParse(env['AETHEL_SUSPICION_MS']);
  if (!heartbeat.success || !suspicion.success) return;
  if (heartbeat.data < suspicion.data / 2) return;

  reportProblem(
    'AETHEL_HEARTBEAT_INTERVAL_MS',
    `must be below half of AETHEL_SUSPICION_MS (the values are ${heartbeat.data} and ${suspicion.data}), or one ` +
      'lost heartbeat makes a healthy peer look offline; lower the interval, or raise AETHEL_SUSPICION_MS',
  );
}

/** Reports each setting that requires a token for reads. Call this function only if the node will have no token. */
export function reportSettingsThatNeedToken(env: Env, reportProblem: ProblemReporter): void {
  for (const name of ['AETHEL_API_READS', 'AETHEL_API_METRICS']) {
    const requiresToken = env[name]?.trim().toLowerCase() === 'token';
    if (!requiresToken) continue;
    reportProblem(
      name,
      'is set to "token", but no token is configured, and AETHEL_API_INSECURE keeps the node from creating one; ' +
        'unset one of the two variables',
    );
  }
}

/**
 * Reports a conflict between two alternative settings. AETHEL_STATE_DIR is the node's own state directory, and
 * AETHEL_STATE_SLOTS is a shared directory in which each replica gets a subdirectory. The container image always sets
 * AETHEL_STATE_DIR, so both may be set if they name the same directory.
 */
export function checkStateDirectories(env: Env, reportProblem: ProblemReporter): void {
  const stateDirectory = env['AETHEL_STATE_DIR'];
  const slotsDirectory = env['AETHEL_STATE_SLOTS'];
  if (stateDirectory === undefined || slotsDirectory === undefined) return;
  if (stateDirectory.trim() === slotsDirectory.trim()) return;

  reportProblem(
    'AETHEL_STATE_SLOTS',
    'is set, but AETHEL_STATE_DIR names another directory; unset one of the two variables',
  );
}

/**
 * Warns if the memory limit for records is higher than the available memory allows. The operating system would then
 * kill the node before the node starts to refuse writes with status 507.
 */
export function checkStateLimit(
  variables: ReturnType<typeof VariablesSchema.parse>,
  reportWarning: ProblemReporter,
): void {
  const memoryBytes = getMemoryLimitBytes(variables.AETHEL_MEMORY_MAX);
  // An unset limit counts as 0, so it never causes the warning.
  const configuredLimitBytes = variables.AETHEL_STATE_BYTES_MAX ?? 0;
  if (configuredLimitBytes <= computeStateCapacityBytes(memoryBytes)) return;

  reportWarning(
    'AETHEL_STATE_BYTES_MAX',
    `does not fit into the ${memoryBytes} bytes of memory that this node has, so it may run out of memory ` +
      'before it refuses writes. Lower the value, or give the node more memory. The default here is ' +
      `${computeDefaultMaxStateBytes(memoryBytes)}`,
  );
}
