/** Works out from the settings who may use the HTTP API. A node logs the result when it starts. */
import type { Config } from './config.ts';

export type Audience = 'everybody' | 'clients with a token';

/** Returns whether the settings give a single token, a file of tokens, or both. */
export function hasConfiguredToken({ api }: Pick<Config, 'api'>): boolean {
  return api.token !== null || api.tokens !== null;
}

/** Describes who may read data, who may scrape the metrics, and who may write data. */
export function describeApiAccess(
  config: Pick<Config, 'api'>,
): Readonly<Record<'reads' | 'metrics' | 'writes', Audience>> {
  const { api } = config;
  return {
    reads: toAudience(api.closedReads),
    metrics: toAudience(api.closedMetrics),
    writes: toAudience(hasConfiguredToken(config) || !api.insecure),
  };
}

function toAudience(needsToken: boolean): Audience {
  return needsToken ? 'clients with a token' : 'everybody';
}
