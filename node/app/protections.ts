/**
 * Remembers in the state directory how a node has been protected. A start with a forgotten file of settings opens the
 * node, and everything else looks healthy.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { messageOf } from '../errors.ts';
import type { Logger } from '../ports.ts';
import { createFile, replaceFile } from '../system/files.ts';

/** The file has one of these names on each line, so they must not change. */
const PROTECTIONS: Readonly<Record<string, (config: Config) => boolean>> = {
  'a token for writes': ({ api }) => api.token !== null || api.tokens !== null,
  'a tokens file': ({ api }) => api.tokens !== null,
  'closed reads': ({ api }) => api.closedReads,
  'closed metrics': ({ api }) => api.closedMetrics,
  TLS: ({ tls }) => tls.cert !== null,
  'client certificates': ({ tls }) => tls.clientCa !== null,
  'an operator': ({ operator }) => operator !== null,
};
const NAMES = Object.keys(PROTECTIONS);

/** @returns a function that names the lost protections. It reads and updates the file now, and after each reload */
export function watchProtections(
  stateDir: string,
  settings: { readonly config: Config },
  logger: Logger,
): () => readonly string[] {
  const file = join(stateDir, 'protections');
  const compare = (config: Config) => {
    const has = NAMES.filter((name) => PROTECTIONS[name]?.(config));
    let had: readonly string[] = [];
    try {
      if (existsSync(file)) had = readFileSync(file, 'utf8').split('\n');
      const lines = `${NAMES.filter((name) => had.includes(name) || has.includes(name)).join('\n')}\n`;
      if (has.some((name) => !had.includes(name)) && !createFile(file, lines)) replaceFile(file, lines);
    } catch (error) {
      logger.warn('a loss of protections may go unnoticed', { tag: 'HEALTH', error: messageOf(error) });
    }
    return { config, lost: NAMES.filter((name) => had.includes(name) && !has.includes(name)) };
  };
  let last = compare(settings.config);
  return () => {
    if (last.config !== settings.config) last = compare(settings.config);
    return last.lost;
  };
}
