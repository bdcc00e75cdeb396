/** Audience may use the HTTP API, for the log at the start. */
import type { Config } from './config.ts';

export type Audience = 'everybody' | 'clients with a token' | 'clients on this machine';

/** Who may read, scrape the metrics and write, in words for the log. */
export function accessOf({
  api,
}: Pick<Config, 'api'>): Readonly<Record<'reads' | 'metrics' | 'writes', Audience>> {
  const hasTokens = api.token !== null || api.tokens !== null;
  const readers = (isClosed: boolean): Audience =>
    isClosed && hasTokens ? 'clients with a token' : 'everybody';
  return {
    reads: readers(api.closedReads),
    metrics: readers(api.closedMetrics),
    writes: hasTokens ? 'clients with a token' : api.insecure ? 'everybody' : 'clients on this machine',
  };
}
