/** Works out from the settings who may use the HTTP API. A node logs the result when it starts. */
import type { Config } from './config.ts';

export type Audience = 'everybody' | 'clients with a token' | 'clients on this machine';

/** Describes who may read data, who may scrape the metrics, and who may write data. */
export function describeApiAccess(
  config: Pick<Config, 'api'>,
): Readonly<Record<'reads' | 'metrics' | 'writes', Audience>> {
  const { api } = config;
  // The settings may give a single token, a set of tokens, or both.
  const hasAnyToken = api.token !== null || api.tokens !== null;

  const describeReaders = (isTokenRequired: boolean): Audience =>
    isTokenRequired && hasAnyToken ? 'clients with a token' : 'everybody';
  const describeWriters = (): Audience => {
    if (hasAnyToken) return 'clients with a token';
    return api.insecure ? 'everybody' : 'clients on this machine';
  };

  return {
    // A "closed" resource requires a token.
    reads: describeReaders(api.closedReads),
    metrics: describeReaders(api.closedMetrics),
    writes: describeWriters(),
  };
}
