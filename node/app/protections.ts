/**
 * Detects when a node runs without a security feature, called a protection, that it used to have. This can happen when
 * somebody restarts the node and forgets one of its settings files. The node is then open to anybody, yet looks
 * healthy.
 *
 * The file `protections` in the state directory lists every protection that the node has ever had. The health check
 * `lost_protection` in conditions.ts reports those that are now missing.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { hasConfiguredToken } from '../config/access.ts';
import type { Config } from '../config/config.ts';
import { getErrorMessage } from '../errors.ts';
import type { Logger } from '../ports.ts';
import { createFile, replaceFile } from '../system/files.ts';

/**
 * Maps the name of each protection to a function that returns whether it is enabled. The names are stored in the file,
 * so they must not change.
 */
const PROTECTIONS: Readonly<Record<string, (config: Config) => boolean>> = {
  'a token for writes': hasConfiguredToken,
  'a tokens file': ({ api }) => api.tokens !== null,
  // "Closed" means that access needs credentials.
  'closed reads': ({ api }) => api.closedReads,
  'closed metrics': ({ api }) => api.closedMetrics,
  TLS: ({ tls }) => tls.cert !== null,
  'client certificates': ({ tls }) => tls.clientCa !== null,
  // With an operator, only the holder of the operator's key can admit members.
  'an operator': ({ operator }) => operator !== null,
};
const PROTECTION_NAMES = Object.keys(PROTECTIONS);

/**
 * Compares the node's protections with the file, and returns a function that lists the lost protections. That function
 * repeats the comparison whenever a reload has replaced the configuration.
 */
export function watchProtections(
  stateDir: string,
  settings: { readonly config: Config },
  logger: Logger,
): () => readonly string[] {
  const file = join(stateDir, 'protections');
  let comparedConfig = settings.config;
  let lostNames = compareAndUpdateFile(file, comparedConfig, logger);

  return () => {
    if (comparedConfig !== settings.config) {
      comparedConfig = settings.config;
      lostNames = compareAndUpdateFile(file, comparedConfig, logger);
    }
    return lostNames;
  };
}

/** Adds any new protections to the file, and returns the protections in the file that the configuration lacks. */
function compareAndUpdateFile(file: string, config: Config, logger: Logger): readonly string[] {
  const enabledNames = PROTECTION_NAMES.filter((name) => PROTECTIONS[name]?.(config));
  let recordedNames: readonly string[] = [];

  try {
    if (existsSync(file)) recordedNames = readFileSync(file, 'utf8').split('\n');

    const hasNewProtection = enabledNames.some((name) => !recordedNames.includes(name));
    if (hasNewProtection) {
      const allNames = PROTECTION_NAMES.filter(
        (name) => recordedNames.includes(name) || enabledNames.includes(name),
      );
      writeProtectionsFile(file, allNames);
    }
  } catch (error) {
    logger.warn(
      'the file `protections` could not be read or written, so the node may not warn if a security feature is ' +
        'turned off; check the free space and permissions of the state directory',
      { tag: 'HEALTH', error: getErrorMessage(error) },
    );
  }

  return PROTECTION_NAMES.filter((name) => recordedNames.includes(name) && !enabledNames.includes(name));
}

function writeProtectionsFile(file: string, names: readonly string[]): void {
  const content = `${names.join('\n')}\n`;
  const wasCreated = createFile(file, content);
  if (!wasCreated) replaceFile(file, content);
}
